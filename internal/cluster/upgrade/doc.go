// Package upgrade finds the releases of kOps through which an old cluster has to go, and what to do before each one.
// The facts are in package kops.
package upgrade
