package proc

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
)

// Usage is what a process uses, according to the kernel.
type Usage struct {
	RSS     int64         // resident memory in bytes
	PeakRSS int64         // maximum of RSS so far, in bytes
	CPU     time.Duration // user and system time since the start, in steps of 10 ms
}

// Usage returns the memory and CPU time of the process. If it has ended, the error is [os.ErrProcessDone].
func (p *Process) Usage() (Usage, error) {
	usage, err := ReadUsage(p.pid)
	if p.State() != nil {
		// The ID may be another process's by now, and so may the usage read.
		return Usage{}, fmt.Errorf("usage of %s: %w", p, os.ErrProcessDone)
	}
	return usage, err
}

// ReadUsage reads the usage of a process from /proc. If there is no such process, or only a zombie, the error is
// [os.ErrProcessDone].
func ReadUsage(pid int) (Usage, error) {
	usage, err := readUsage(pid)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
		err = os.ErrProcessDone // it ended before, or between two files
	}
	if err != nil {
		return Usage{}, fmt.Errorf("usage of process %d: %w", pid, err)
	}
	return usage, nil
}

func readUsage(pid int) (Usage, error) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return Usage{}, err
	}
	stat, err := p.Stat()
	if err != nil {
		return Usage{}, err
	}
	status, err := p.NewStatus()
	if err != nil {
		return Usage{}, err
	}
	if stat.State == "Z" || stat.State == "X" || status.VmHWM == 0 {
		return Usage{}, os.ErrProcessDone // its memory goes first
	}
	return Usage{
		RSS: int64(stat.ResidentMemory()), PeakRSS: int64(status.VmHWM),
		CPU: time.Duration(stat.CPUTime() * float64(time.Second)),
	}, nil
}
