//go:build unix

package subprocess

import (
	"os"
	"syscall"
)

// interruptGroup sends SIGINT to the process group of p, which has the PID of its leader, the command.
func interruptGroup(p *os.Process) { _ = syscall.Kill(-p.Pid, syscall.SIGINT) }
func killGroup(p *os.Process)      { _ = syscall.Kill(-p.Pid, syscall.SIGKILL) }
