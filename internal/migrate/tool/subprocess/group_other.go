//go:build !unix

package subprocess

import (
	"os"
	"syscall"
)

// processGroup returns nil on systems without process groups. Only the command itself is killed there, and it outlives
// a killed parent; meanwhile the lease of the cluster's lock keeps other runs out.
func processGroup() *syscall.SysProcAttr { return nil }

func interruptGroup(*os.Process) {}
func killGroup(p *os.Process)    { _ = p.Kill() }
