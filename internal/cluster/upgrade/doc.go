// Package upgrade finds the releases of kOps through which an old cluster has to go, what to do before each one, and the commands
// for all of it. The facts are in package kops.
package upgrade
