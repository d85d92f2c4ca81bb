//go:build binaries

package packaging_test

import (
	"fmt"
	"io/fs"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-dev/muster/internal/node/daemon"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/systemdtest"
	"github.com/muster-dev/muster/internal/testing/testca"
)

// findings is where the daemon of this test lists what it can write.
const findings = "/run/muster/writable"

// TestMain makes the test binary act as a node daemon when it has the name of one, so that the units run it unchanged.
// On SIGUSR1 it lists what it can write.
func TestMain(m *testing.M) {
	name := filepath.Base(os.Args[0])
	if _, ok := units[name+".service"]; !ok {
		os.Exit(m.Run())
	}
	asked := make(chan os.Signal, 1)
	signal.Notify(asked, syscall.SIGUSR1)
	go func() {
		<-asked
		os.WriteFile(findings+".new", []byte(strings.Join(append(writable(), waysOut()...), "\n")), 0o600)
		os.Rename(findings+".new", findings)
	}()
	os.Exit(daemon.Main(name, nil, os.Args[1:], os.Stdout, os.Stderr))
}

// writable returns the files that open for writing, and the topmost directories that take a new file: in all of /etc, and
// three levels deep where else a system has its programs and their data. The configuration counts by itself, since it
// says what the next daemon may write.
func writable() (paths []string) {
	for _, top := range []string{"/boot", "/etc", "/etc/muster/node.yaml", "/home", "/opt", "/root", "/run", "/srv", "/usr", "/var"} {
		filepath.WalkDir(top, func(path string, e fs.DirEntry, err error) error {
			switch {
			case err != nil:
			case e.IsDir():
				if takesFile(path) {
					paths = append(paths, path)
					return fs.SkipDir
				}
				if top != "/etc" && strings.Count(path, "/") == 3 {
					return fs.SkipDir
				}
			case e.Type().IsRegular():
				if f, err := os.OpenFile(path, os.O_WRONLY, 0); err == nil {
					f.Close()
					paths = append(paths, path)
				}
			}
			return nil
		})
	}
	return paths
}

// waysOut returns the descriptors and directories of any process that lead to an /etc which takes a new file.
func waysOut() (paths []string) {
	for _, pattern := range []string{"/proc/*/fd/*", "/proc/*/cwd", "/proc/*/root"} {
		links, _ := filepath.Glob(pattern)
		for _, link := range links {
			if takesFile(link + "/../../../../etc") {
				paths = append(paths, link)
			}
		}
	}
	return paths
}

func takesFile(dir string) bool {
	f, err := os.CreateTemp(dir, "")
	if err == nil {
		f.Close()
		os.Remove(f.Name())
	}
	return err == nil
}

const firstBoot = `cluster: home.example
node: worker-1
role: worker
stateDir: %s
ca: ca.crt
services:
- {name: api.internal, addresses: ["127.0.0.2:6443"], balance: "127.0.0.1:443"}
hosts: {disabled: %t}
`

// withoutLandlock is a drop-in under which a daemon fares as on a kernel that has none.
const withoutLandlock = "[Service]\nSystemCallFilter=~landlock_create_ruleset\n"

// boot starts a systemd, and returns it with the test binary.
func boot(t *testing.T) (m *systemdtest.Machine, self string) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	m = systemdtest.New(t)
	m.Start(t)
	t.Log(m.Must(t, "systemctl", "show", "--property=Version"))
	return m, self
}

func TestOnSystemdADaemonWritesNothingButItsOwn(t *testing.T) {
	m, self := boot(t)
	m.Write(t, "/etc/muster/ca.crt", string(testca.New(t).PEM()))
	tests := []struct {
		name, stateDir string
		sandbox
	}{
		{"with Landlock", "state", sandbox{want: "/etc/muster/state"}},
		{"without a hosts block", "state", sandbox{noBlock: true, want: "/etc/muster/state"}},
		{"without Landlock", "state", sandbox{dropIn: withoutLandlock, want: "/etc/muster"}},
		{"without either", "state", sandbox{dropIn: withoutLandlock, noBlock: true, want: "/etc/hosts /etc/muster"}},
		{"with state elsewhere that the unit names", "/etc/elsewhere", sandbox{dropIn: "[Service]\nReadWritePaths=/etc/elsewhere\n", want: "/etc/elsewhere"}},
	}
	m.Must(t, "mkdir", "/etc/elsewhere")
	for name := range units {
		m.Install(t, self, "/usr/bin/"+strings.TrimSuffix(name, ".service"))
		m.Install(t, filepath.Join("systemd", name), "/lib/systemd/system/"+name)
		for _, tt := range tests {
			t.Run(name+" "+tt.name, func(t *testing.T) {
				m.Write(t, "/etc/muster/node.yaml", fmt.Sprintf(firstBoot, tt.stateDir, tt.noBlock))
				tt.try(t, m, name)
			})
		}
		t.Run(name+" with state elsewhere and a linked hosts file", func(t *testing.T) { tryUnusualPlaces(t, m, name) })
		t.Run(name+" as systemd 219 reads it", func(t *testing.T) { tryAs219(t, m, name) })
	}
}

// A sandbox is a way to run a unit, and what its daemon can write then.
type sandbox struct {
	dropIn  string
	hosts   string // lines that are there before
	noBlock bool   // the configuration has none
	want    string // beside the directories that systemd makes for it
}

// try starts a unit as on a first boot: the daemon's state and the kubelet's directory come later.
func (s sandbox) try(t *testing.T, m *systemdtest.Machine, unit string) {
	_, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, 0, 0, unix.LANDLOCK_CREATE_RULESET_VERSION)
	if errno != 0 && s.dropIn != withoutLandlock {
		fixture.Missing(t, "this kernel has no Landlock: %v", errno)
	}
	m.Must(t, "rm", "-rf", "/etc/muster/state", "/var/lib/muster", "/etc/kubernetes", findings)
	m.Write(t, "/etc/hosts", "127.0.0.1 localhost\n"+s.hosts)
	start(t, m, unit, s.dropIn)
	m.Write(t, "/etc/kubernetes/manifests/kube-proxy.yaml", "")
	if s.hosts != "" {
		awaitText(t, m, "/var/lib/muster/hosts.last", "") // it has adopted them
	}
	if !s.noBlock {
		wantBlockKept(t, m, "/etc/hosts")
	}
	m.Must(t, "systemctl", "kill", "--kill-who=main", "--signal=USR1", unit)
	got := strings.Fields(awaitText(t, m, findings, ""))
	want := strings.Fields(s.want + " /run/muster /var/lib/muster /var/tmp") // the last by PrivateTmp
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("the daemon can write %q, want %q", got, want)
	}
}

// tryUnusualPlaces starts a unit with files where it has no exception for them.
func tryUnusualPlaces(t *testing.T, m *systemdtest.Machine, unit string) {
	t.Cleanup(func() { m.Must(t, "rm", "-rf", "/etc/hosts", "/etc/unusual") })
	m.Write(t, "/etc/unusual/hosts", "127.0.0.1 localhost\n")
	m.Must(t, "ln", "-sf", "/etc/unusual/hosts", "/etc/hosts")
	m.Write(t, "/etc/muster/node.yaml", fmt.Sprintf(firstBoot, "/etc/unusual/state", false)+"status: {socket: /etc/unusual/run/status}\n")
	start(t, m, unit, "")
	wantBlockKept(t, m, "/etc/unusual/hosts")
	awaitText(t, m, "/etc/unusual/state/hosts.last", "")
	m.Must(t, "test", "-S", "/etc/unusual/run/status")
}

// start runs a unit with a drop-in until the test ends.
func start(t *testing.T, m *systemdtest.Machine, unit, dropIn string) {
	t.Helper()
	m.Write(t, "/etc/systemd/system/"+unit+".d/test.conf", dropIn)
	m.Must(t, "systemctl", "daemon-reload")
	t.Cleanup(func() { m.Must(t, "systemctl", "stop", unit) })
	m.Must(t, "systemctl", "start", unit)
}

// wantBlockKept waits for the block in a hosts file, and in the file that another process replaces it with.
func wantBlockKept(t *testing.T, m *systemdtest.Machine, hosts string) {
	t.Helper()
	awaitText(t, m, hosts, "api.internal.home.example")
	m.Write(t, hosts+".new", "127.0.0.1 localhost\n")
	m.Must(t, "mv", hosts+".new", hosts)
	awaitText(t, m, hosts, "api.internal.home.example")
}

// tryAs219 starts a unit with only the settings that systemd 219 knows. Red Hat builds that without seccomp ("-SECCOMP" in
// systemctl --version), so that it ignores the filters, too.
func tryAs219(t *testing.T, m *systemdtest.Machine, unit string) {
	var text strings.Builder
	for key, values := range readUnit(t, unit) {
		section, setting, _ := strings.Cut(key, ".")
		if slices.Contains(knownTo219, setting) && !strings.HasPrefix(setting, "SystemCall") {
			for _, value := range values {
				fmt.Fprintf(&text, "[%s]\n%s=%s\n", section, setting, value)
			}
		}
	}
	const old = "old.service"
	m.Write(t, "/etc/systemd/system/"+old, text.String())
	m.Write(t, "/etc/hosts", "127.0.0.1 localhost\n")
	m.Write(t, "/etc/muster/node.yaml", fmt.Sprintf(firstBoot, "/var/lib/muster", false))
	m.Must(t, "rm", "-rf", "/var/lib/muster")
	m.Must(t, "systemctl", "daemon-reload")
	defer m.Must(t, "systemctl", "stop", old)
	for range 6 { // one more than systemd allows by default
		m.Must(t, "systemctl", "restart", old)
	}
	awaitText(t, m, "/etc/hosts", "api.internal.home.example")
	m.Must(t, "test", "-d", "/var/lib/muster")
}

// awaitText returns a file of the machine once it has a text.
func awaitText(t *testing.T, m *systemdtest.Machine, name, text string) string {
	t.Helper()
	for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		if data, err := os.ReadFile(m.Path(name)); err == nil && strings.Contains(string(data), text) {
			return string(data)
		}
	}
	t.Fatalf("no %s with %q\n%s", name, text, m.Must(t, "journalctl", "--no-pager", "-n", "30"))
	return ""
}
