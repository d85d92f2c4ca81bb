// Package problem derives the planner's input from a cluster: from its spec alone, or from what was observed in its cloud.
// What could not be observed becomes several start states. The package is pure.
package problem
