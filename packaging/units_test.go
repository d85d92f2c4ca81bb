package packaging_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// unit is a systemd unit: values by "Section.Key", in order.
type unit map[string][]string

// words are all words of a key's values.
func (u unit) words(key string) []string { return strings.Fields(strings.Join(u[key], " ")) }

func readUnit(t *testing.T, name string) unit {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("systemd", name))
	if err != nil {
		t.Fatal(err)
	}
	u, section := make(unit), ""
	for line := range strings.Lines(string(data)) {
		line = strings.TrimSpace(line)
		switch {
		case line == "" || strings.HasPrefix(line, "#"):
		case strings.HasPrefix(line, "["):
			section = strings.Trim(line, "[]")
		default:
			key, value, ok := strings.Cut(line, "=")
			if !ok {
				t.Fatalf("%s: %q is no KEY=VALUE", name, line)
			}
			u[section+"."+key] = append(u[section+"."+key], value)
		}
	}
	return u
}

var units = map[string]struct{ exec, capabilities, needs string }{
	"muster-agent.service": {"/usr/bin/muster-agent --config /etc/muster/node.yaml", "CAP_NET_BIND_SERVICE", "/etc/muster/node.yaml"},
	"muster-peer.service":  {"/usr/bin/muster-peer --config /etc/muster/node.yaml", "CAP_NET_BIND_SERVICE", "/etc/muster/node.yaml"},
}

const dropIn = "protokube.service.d/muster.conf"

// sandboxed are the files that define a daemon's sandbox.
var sandboxed = []string{"muster-agent.service", "muster-peer.service", dropIn}

func TestEveryUnitIsTested(t *testing.T) {
	files, err := filepath.Glob("systemd/*.service")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if _, ok := units[filepath.Base(f)]; !ok && filepath.Base(f) != "muster-protokube.service" {
			t.Errorf("%s is not in the test's table", f)
		}
	}
	if len(files) != len(units)+1 {
		t.Errorf("%d files, %d in the table", len(files), len(units))
	}
}

func TestUnits(t *testing.T) {
	for name, tt := range units {
		t.Run(name, func(t *testing.T) {
			u := readUnit(t, name)
			want := map[string]string{
				"Unit.Before":                     "kubelet.service",
				"Unit.ConditionPathExists":        tt.needs,
				"Unit.StartLimitIntervalSec":      "0",
				"Service.Type":                    "notify",
				"Service.ExecStart":               tt.exec,
				"Service.TimeoutStartSec":         "60",
				"Service.WatchdogSec":             "30",
				"Service.Restart":                 "always",
				"Service.CapabilityBoundingSet":   tt.capabilities,
				"Service.NoNewPrivileges":         "yes",
				"Service.ProtectSystem":           "strict",
				"Service.UMask":                   "0077",
				"Service.PrivateTmp":              "yes",
				"Service.ProtectHome":             "yes",
				"Service.RestrictAddressFamilies": "AF_INET AF_INET6 AF_UNIX AF_NETLINK",
				"Install.WantedBy":                "multi-user.target",
			}
			got := make(map[string]string)
			for key := range want {
				got[key] = strings.Join(u[key], " | ")
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
			if !slices.Contains(u.words("Service.SystemCallFilter"), "@system-service") {
				t.Errorf("SystemCallFilter %q allows more than services need", u["Service.SystemCallFilter"])
			}
		})
	}
}

// A real protokube replaces the hosts file, so /etc is writable in its place. A daemon that is taken over could start
// programs outside its sandbox through any of these.
func TestProtokubeDropInMakesPathsThatStartProcessesReadOnly(t *testing.T) {
	protected := readUnit(t, dropIn).words("Service.ReadOnlyPaths")
	for _, path := range []string{
		"/etc/systemd", "/etc/cron.d", "/etc/cron.weekly", "/etc/cron.monthly", "/etc/anacrontab", "/etc/udev", "/etc/modprobe.d", "/etc/ld.so.preload",
		"/etc/sudoers.d", "/etc/pam.d", "/etc/ssh", "/etc/profile.d", "/etc/bash.bashrc", "/etc/environment", "/etc/default", "/etc/sysconfig",
		"/etc/logrotate.d", "/etc/NetworkManager", "/etc/apt", "/etc/kubernetes", "/etc/rancher", "/etc/cni", "/etc/containerd", "/etc/crio", "/run",
	} {
		if !slices.Contains(protected, "-"+path) {
			t.Errorf("%s is writable", path)
		}
	}
	for _, p := range protected {
		if path := strings.TrimPrefix(p, "-"); path == p || path == "/etc" || path == "/etc/hosts" {
			t.Errorf("ReadOnlyPaths has %q; every one is optional, and none is what the daemon writes", p)
		}
	}
}

// The daemon itself gives up its right to write in /etc, which package daemon tests; the unit has to let it.
func TestTheSandboxLetsTheDaemonConfineItself(t *testing.T) {
	for _, name := range sandboxed {
		u := readUnit(t, name)
		for _, call := range []string{"landlock_create_ruleset", "landlock_add_rule", "landlock_restrict_self"} {
			if !slices.Contains(u.words("Service.SystemCallFilter"), call) {
				t.Errorf("%s: %s is not allowed", name, call)
			}
		}
	}
}

func TestServicesThatStartProcessesAreInaccessible(t *testing.T) {
	for _, name := range sandboxed {
		u := readUnit(t, name)
		for _, socket := range []string{"-/run/systemd/private", "-/run/dbus/system_bus_socket", "-/run/containerd", "-/run/crio", "-/run/docker.sock"} {
			if !slices.Contains(u.words("Service.InaccessiblePaths"), socket) {
				t.Errorf("%s: the daemon can have programs run through %s", name, socket)
			}
		}
	}
}

// The command line is kOps's: muster-peer is mounted over protokube's binary. A real protokube, which runs if
// muster-peer is missing or falls back to it, never notifies a watchdog.
func TestProtokubesDropInLeavesTheUnitToKops(t *testing.T) {
	got, want := readUnit(t, dropIn), readUnit(t, "muster-peer.service")
	for key := range want {
		if strings.HasPrefix(key, "Install.") || strings.HasPrefix(key, "Unit.") && key != "Unit.StartLimitIntervalSec" {
			delete(want, key)
		}
	}
	for _, key := range []string{"Type", "ExecStart", "TimeoutStartSec", "WatchdogSec", "Restart", "RestartSec", "StartLimitInterval", "FileDescriptorStoreMax", "StandardInput"} {
		delete(want, "Service."+key)
	}
	want["Unit.Description"] = []string{"muster-peer, replacing kOps's protokube"}
	want["Service.CapabilityBoundingSet"] = []string{""} // no port below 1024
	want["Service.ReadWritePaths"] = []string{"/etc /var/lib/muster"}
	want["Service.ReadOnlyPaths"] = got["Service.ReadOnlyPaths"] // they have a test of their own
	want["Service.BindReadOnlyPaths"] = []string{"-/usr/bin/muster-peer:/opt/kops/bin/protokube", "-/opt/kops/bin:/run/muster-kops:norbind"}
	want["Service.Environment"] = []string{"MUSTER_PROTOKUBE=/run/muster-kops/protokube"}
	want["Service.EnvironmentFile"] = []string{"-/etc/default/muster-protokube"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// Nothing may stop protokube before the new one has shown that it can start.
func TestNoUnitStopsProtokube(t *testing.T) {
	files, err := filepath.Glob("systemd/*.service")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		u := readUnit(t, filepath.Base(f))
		for _, key := range []string{"Unit.Conflicts", "Unit.PartOf", "Unit.BindsTo", "Unit.Requisite"} {
			if u[key] != nil {
				t.Errorf("%s: %s=%s", f, key, u[key])
			}
		}
	}
	u := readUnit(t, "muster-protokube.service")
	if got, want := u["Service.ExecStart"], []string{"/usr/bin/muster-peer takeover --yes --wait 10m"}; !slices.Equal(got, want) {
		t.Errorf("muster-protokube.service starts %q; want %q", got, want)
	}
}

// A unit after kops-configuration.service and before the kubelet, which that service starts, would block the boot
// forever.
func TestNoUnitWaitsForWhatStartsTheKubelet(t *testing.T) {
	for _, name := range append(slices.Clone(sandboxed), "muster-protokube.service") {
		u := readUnit(t, name)
		for _, key := range []string{"Unit.After", "Unit.Requires", "Unit.Wants"} {
			for _, other := range u.words(key) {
				if strings.HasPrefix(other, "kops-") || other == "kubelet.service" {
					t.Errorf("%s: %s=%s", name, key, other)
				}
			}
		}
	}
}

func TestSystemdAcceptsTheUnits(t *testing.T) {
	tool := fixture.Command(t, "systemd-analyze", "systemd")
	dir := t.TempDir()
	args := []string{"verify"}
	for _, name := range []string{"muster-agent.service", "muster-peer.service", "muster-protokube.service"} {
		data, err := os.ReadFile(filepath.Join("systemd", name))
		if err != nil {
			t.Fatal(err)
		}
		// Neither the binary nor its manual page is installed where tests run.
		text := strings.NewReplacer("=/usr/bin/muster-agent ", "=/bin/true ", "=/usr/bin/muster-peer ", "=/bin/true ", "Documentation=", "#").Replace(string(data))
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		args = append(args, path)
	}
	if out, err := exec.Command(tool, args...).CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
}
