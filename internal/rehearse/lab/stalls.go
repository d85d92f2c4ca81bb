package lab

import (
	"context"
	"os"
	"sync"

	"github.com/muster-dev/muster/internal/rehearse/lab/stall"
)

// Stalls returns the periods in which this machine did not run the lab's processes.
func (l *Lab) Stalls() stall.History { return l.stalls.History() }

// monitorStalls records stalls until stop is called.
func (l *Lab) monitorStalls(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var monitor sync.WaitGroup
	monitor.Go(func() { l.stalls.Run(ctx, l.monitoredProcesses) })
	return func() {
		cancel()
		monitor.Wait()
	}
}

// monitoredProcesses returns the lab's processes and this one, which runs the checks.
func (l *Lab) monitoredProcesses() []stall.Process {
	all := []stall.Process{{PID: os.Getpid()}}
	for _, p := range l.sup.Processes() {
		all = append(all, stall.Process{PID: p.PID(), UnderTest: p.Path() == l.cfg.Binaries.Peer || p.Path() == l.cfg.Binaries.Agent})
	}
	return all
}
