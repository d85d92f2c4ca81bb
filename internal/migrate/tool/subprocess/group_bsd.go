//go:build unix && !linux

package subprocess

import "syscall"

// processGroup puts a command in its own process group. Without a parent-death signal it outlives a killed parent;
// meanwhile the lease of the cluster's lock keeps other runs out.
func processGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
