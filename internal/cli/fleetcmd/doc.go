// Package fleetcmd has the commands about many clusters at once.
//
// It decides nothing: it reads flags, calls package fleet and its subpackages, and prints.
package fleetcmd
