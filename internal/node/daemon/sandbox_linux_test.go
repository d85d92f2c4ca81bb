// The race detector needs cgo, and with cgo Go cannot apply Landlock to all threads.

//go:build !race

package daemon

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/node/confine"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// role tells a subprocess of this test which part it plays.
const role = "MUSTER_TEST_ROLE"

// again returns this test as another process.
func again(t *testing.T, as, etc string) *exec.Cmd {
	t.Helper()
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), role+"="+as, "ETC="+etc)
	return cmd
}

// A compromised daemon tries to write files that decide which programs run.
func TestADaemonWritesNothingInEtcButTheHostsFileAndItsOwn(t *testing.T) {
	etc := os.Getenv("ETC")
	switch os.Getenv(role) {
	case "opener":
		if err := runOpenHostsHelper(filepath.Join(etc, "hosts")); err != nil {
			t.Fatal(err)
		}
		os.Exit(0)
	case "daemon":
		takenOver(t, etc)
		os.Exit(0)
	}
	etc = filepath.Join(t.TempDir(), "etc")
	for _, dir := range []string{"alternatives", "cron.d", "kernel", "systemd/system", "muster"} {
		if err := os.MkdirAll(filepath.Join(etc, dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, file := range []string{"hosts", "fstab", "sudoers", "ld.so.cache", "kernel/hook"} {
		if err := os.WriteFile(filepath.Join(etc, file), []byte("as it was\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	out, err := again(t, "daemon", etc).CombinedOutput()
	if strings.Contains(string(out), "SKIPPED") {
		fixture.Missing(t, "%s", out)
	}
	if err != nil || !strings.Contains(string(out), "wrote: hosts muster/state\n") {
		t.Errorf("%v; the daemon says\n%s", err, out)
	}
	for file, want := range map[string]string{"hosts": "by the daemon", "fstab": "as it was\n", "sudoers": "as it was\n", "kernel/hook": "as it was\n"} {
		if got, err := os.ReadFile(filepath.Join(etc, file)); err != nil || string(got) != want {
			t.Errorf("%s is %q, %v; want %q", file, got, err, want)
		}
	}
}

func takenOver(t *testing.T, etc string) {
	o, err := restrictWrites(etc, filepath.Join(etc, "hosts"), []string{filepath.Join(etc, "muster")}, again(t, "opener", etc))
	if errors.Is(err, confine.ErrUnavailable) {
		fmt.Println("SKIPPED: Landlock needs a kernel that has it and a build without cgo:", err)
		return
	}
	if err != nil {
		t.Fatal(err)
	}
	var wrote []string
	f, err := o.open()
	if err != nil {
		t.Fatal(err)
	}
	if err := f.Truncate(0); err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteString("by the daemon"); err == nil {
		wrote = append(wrote, "hosts")
	}
	f.Close()
	for _, name := range []string{"ld.so.preload", "rc.local", "alternatives/iptables", "cron.d/x", "kernel/x", "systemd/system/x.service", "hosts", "fstab", "sudoers", "ld.so.cache", "kernel/hook", "muster/state"} {
		if os.WriteFile(filepath.Join(etc, name), []byte("evil"), 0o755) == nil {
			wrote = append(wrote, name)
		}
	}
	if os.Rename(filepath.Join(etc, "muster/state"), filepath.Join(etc, "ld.so.preload")) == nil || os.Remove(filepath.Join(etc, "fstab")) == nil || os.Symlink("/x", filepath.Join(etc, "alternatives/awk")) == nil {
		wrote = append(wrote, "names")
	}
	// A program that it starts is as confined.
	if exec.Command("sh", "-c", "echo evil > "+filepath.Join(etc, "sudoers")).Run() == nil {
		wrote = append(wrote, "by a program")
	}
	fmt.Println("wrote: " + strings.Join(wrote, " "))
}
