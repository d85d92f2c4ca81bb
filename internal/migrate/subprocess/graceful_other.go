//go:build !unix

package subprocess

import (
	"os"
	"syscall"
)

func survivingGroup() *syscall.SysProcAttr { return nil }

// watch does nothing: without process groups the command gets the console's Ctrl-C itself.
func watch(*os.Process) (interrupt, dismiss func()) { return func() {}, func() {} }
