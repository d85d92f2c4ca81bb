package peers

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// A process writes its output to a file of its own.
type process struct {
	cmd     *exec.Cmd
	logFile string
	exited  chan struct{}
	killed  bool
}

func startProcess(t *testing.T, cmd *exec.Cmd, dir, name string) *process {
	t.Helper()
	out, err := os.CreateTemp(dir, name+"-*.log")
	check(t, err)
	defer out.Close()
	cmd.Stdout, cmd.Stderr = out, out
	check(t, cmd.Start())
	p := &process{cmd: cmd, logFile: out.Name(), exited: make(chan struct{})}
	go func() {
		defer close(p.exited)
		cmd.Wait()
	}()
	return p
}

func (p *process) running() bool {
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

func (p *process) kill() {
	p.killed = true
	p.cmd.Process.Kill()
	<-p.exited
}

// renice sets the priority of all threads of a node's process, and of its children.
func (p *process) renice(niceness int) error {
	return syscall.Setpriority(syscall.PRIO_PGRP, p.cmd.Process.Pid, niceness)
}

func (p *process) log() string {
	data, _ := os.ReadFile(p.logFile)
	return string(data)
}

// crashLine matches the first line that the Go runtime prints when a process crashes.
var crashLine = regexp.MustCompile(`^(panic|fatal error): `)

// tail returns the last lines of the log. After a crash it returns the cause, which precedes the stack traces.
func (p *process) tail() string {
	const length = 15
	lines := strings.Split(strings.TrimSpace(p.log()), "\n")
	if i := slices.IndexFunc(lines, crashLine.MatchString); i >= 0 {
		lines = lines[:min(i+length, len(lines))]
	}
	var b strings.Builder
	for _, line := range lines[max(0, len(lines)-length):] {
		fmt.Fprintf(&b, "\n%.300s", line)
	}
	return p.logFile + ":" + b.String()
}

// loggedAt returns the klog timestamp of the first line with a message, not before since.
func (p *process) loggedAt(message string, since time.Time) (at time.Time, found bool) {
	const layout = "0102 15:04:05.000000" // after the severity, in UTC: a node has no /etc/localtime
	for line := range strings.Lines(p.log()) {
		if !strings.Contains(line, message) || len(line) <= len(layout) {
			continue
		}
		at, err := time.Parse("2006"+layout, since.UTC().Format("2006")+line[1:1+len(layout)])
		if err == nil && !at.Before(since) {
			return at, true
		}
	}
	return time.Time{}, false
}
