//go:build unix

package subprocess

import (
	"os"
	"os/exec"
	"strconv"
	"syscall"
)

// survivingGroup puts a command in its own process group, and lets it outlive this process.
func survivingGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// watch starts a shell that interrupts the process group of p when its standard input is closed: by interrupt, or by the death
// of this process. dismiss ends it without that.
//
// PR_SET_PDEATHSIG would not do: Linux sends that signal again whenever the command is passed on to another thread of its dying
// parent, and it would add to an interrupt already sent. Where there is no shell, p runs to its end if this process dies.
func watch(p *os.Process) (interrupt, dismiss func()) {
	watcher := exec.Command("/bin/sh", "-c", `read -r line; kill -s INT -- "-$0"`, strconv.Itoa(p.Pid))
	watcher.SysProcAttr = survivingGroup()
	input, err := watcher.StdinPipe()
	if err != nil || watcher.Start() != nil {
		return func() { interruptGroup(p) }, func() {}
	}
	return func() { input.Close() }, func() {
		_ = watcher.Process.Kill()
		watcher.Wait()
	}
}
