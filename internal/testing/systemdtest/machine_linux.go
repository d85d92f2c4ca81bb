package systemdtest

import (
	"bytes"
	"context"
	"crypto/rand"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/sandbox"
)

//go:embed boot.sh
var bootScript string

// A Machine runs Debian's systemd in namespaces, on a copy of this machine's files.
type Machine struct {
	dir, cgroup string
	boot        *exec.Cmd
	pid         int // of systemd
}

// New returns a machine that is off, and that ends with the test.
func New(t *testing.T) *Machine {
	t.Helper()
	if os.Getuid() != 0 {
		fixture.Missing(t, "only root can boot a systemd in namespaces")
	}
	for _, tool := range []string{"/lib/systemd/systemd", "systemctl", "unshare", "nsenter"} {
		if _, err := exec.LookPath(tool); err != nil {
			fixture.Missing(t, "%v", err)
		}
	}
	m := &Machine{dir: t.TempDir()}
	root, err := sandbox.CgroupRoot()
	if err != nil {
		fixture.Missing(t, "systemd: %v", err)
	}
	m.cgroup = filepath.Join(root, "muster-test-"+rand.Text())
	if err := os.Mkdir(m.cgroup, 0o755); err != nil {
		fixture.Missing(t, "%v", err)
	}
	t.Cleanup(func() {
		m.Halt()
		if err := sandbox.RemoveCgroup(m.cgroup); err != nil {
			t.Error(err)
		}
	})
	return m
}

// Start boots it, again with the files that it had.
func (m *Machine) Start(t *testing.T) {
	t.Helper()
	var output bytes.Buffer
	m.boot = exec.Command("sh", "-c", `echo $$ > "$0/cgroup.procs" && exec unshare -m -p -f -n -u -i -C --kill-child --propagation private sh -c "$1" boot "$2"`, m.cgroup, bootScript, m.dir)
	m.boot.Stdout, m.boot.Stderr = &output, &output
	if err := m.boot.Start(); err != nil {
		t.Fatal(err)
	}
	for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); {
		time.Sleep(100 * time.Millisecond)
		children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", m.boot.Process.Pid, m.boot.Process.Pid))
		var err error
		if m.pid, err = strconv.Atoi(strings.TrimSpace(string(children))); err != nil {
			continue
		}
		// Until it is systemd, its root may still be that of this machine.
		if name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", m.pid)); string(name) != "systemd\n" {
			continue
		}
		state, _ := m.Run("systemctl", "is-system-running")
		if state = strings.TrimSpace(state); state == "running" || state == "degraded" {
			return
		}
	}
	m.Halt()
	fixture.Missing(t, "systemd does not boot in namespaces here: %s", output.String())
}

// Halt switches it off.
func (m *Machine) Halt() {
	if m.boot == nil {
		return
	}
	if m.pid > 0 {
		_ = syscall.Kill(m.pid, syscall.SIGKILL) // and with it all others of its namespace
	}
	_ = m.boot.Process.Kill()
	_ = m.boot.Wait()
	m.boot, m.pid = nil, 0
}

// Run runs a program on the machine and returns what it says.
func (m *Machine) Run(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	enter := append([]string{"-t", strconv.Itoa(m.pid), "-m", "-p", "-n", "-u", "-i", "-C", "-r", "-w", "env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin"}, args...)
	out, err := exec.CommandContext(ctx, "nsenter", enter...).CombinedOutput()
	return string(out), err
}

// Must is Run for what has to succeed.
func (m *Machine) Must(t *testing.T, args ...string) string {
	t.Helper()
	out, err := m.Run(args...)
	if err != nil {
		log, _ := m.Run("journalctl", "--no-pager", "-n", "30")
		t.Fatalf("%s: %v\n%s\n%s", strings.Join(args, " "), err, out, log)
	}
	return out
}

// Path is where a file of the machine is from here.
func (m *Machine) Path(name string) string { return fmt.Sprintf("/proc/%d/root%s", m.pid, name) }

// Write writes a file of the machine.
func (m *Machine) Write(t *testing.T, name, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(m.Path(name)), 0o755), os.WriteFile(m.Path(name), []byte(text), 0o644)); err != nil {
		t.Fatal(err)
	}
}

// Install copies a program of this machine.
func (m *Machine) Install(t *testing.T, from, to string) {
	t.Helper()
	data, err := os.ReadFile(from)
	if err == nil {
		err = errors.Join(os.MkdirAll(filepath.Dir(m.Path(to)), 0o755), os.WriteFile(m.Path(to), data, 0o755))
	}
	if err != nil {
		t.Fatal(err)
	}
}
