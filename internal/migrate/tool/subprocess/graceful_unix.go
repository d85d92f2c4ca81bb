//go:build unix

package subprocess

import (
	"os"
	"os/exec"
	"strconv"
	"syscall"
)

// detachedProcessGroup puts a command in its own process group, and lets it outlive this process.
func detachedProcessGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// startInterrupter starts a shell that interrupts the process group of p when its standard input is closed: by interrupt, or by the death
// of this process. dismiss ends it without that.
//
// PR_SET_PDEATHSIG would not do: Linux sends that signal again whenever the command is passed on to another thread of its dying
// parent, and it would add to an interrupt already sent. Where there is no shell, p runs to its end if this process dies.
func startInterrupter(p *os.Process) (interrupt, dismiss func()) {
	watcher := exec.Command("/bin/sh", "-c", `read -r line; kill -s INT -- "-$0"`, strconv.Itoa(p.Pid))
	watcher.SysProcAttr = detachedProcessGroup()
	input, err := watcher.StdinPipe()
	if err != nil || watcher.Start() != nil {
		return func() { interruptGroup(p) }, func() {}
	}
	return func() { input.Close() }, func() {
		_ = watcher.Process.Kill()
		watcher.Wait()
	}
}
