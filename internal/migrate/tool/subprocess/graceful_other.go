//go:build !unix

package subprocess

import (
	"os"
	"syscall"
)

func detachedProcessGroup() *syscall.SysProcAttr { return nil }

// startInterrupter does nothing: without process groups the command gets the console's Ctrl-C itself.
func startInterrupter(*os.Process) (interrupt, dismiss func()) { return func() {}, func() {} }
