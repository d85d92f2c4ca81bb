//go:build !linux

package proc

import (
	"errors"
	"fmt"
	"os/exec"
	"syscall"
)

func sysProcAttr(Spec) *syscall.SysProcAttr { return nil }

// startCommand fails: without PR_SET_PDEATHSIG a lab that is killed would leave its processes behind.
func startCommand(*exec.Cmd, Spec) error {
	return fmt.Errorf("the lab's processes need Linux: %w", errors.ErrUnsupported)
}

func killGroup(int) error { return errors.ErrUnsupported }

// awaitExit does nothing: no process can be started on this system.
func awaitExit(int) {}

// awaitGroup does nothing: no process group can be started on this system.
func awaitGroup(int) {}
