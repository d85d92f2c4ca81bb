package kopshook

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/node/hosts"
	"github.com/muster-dev/muster/internal/testing/porttest"
)

const localhostLine = "127.0.0.1 localhost\n"

// scriptFor returns the boothook for addresses that spaces separate.
func scriptFor(list string) string {
	c := Config{Cluster: testConfig.Cluster}
	for text := range strings.FieldsSeq(list) {
		c.Servers = append(c.Servers, netip.MustParseAddr(text))
	}
	return c.bootScript()
}

// hostsFile returns a hosts file whose block has addresses that spaces separate.
func hostsFile(list string) string {
	text := localhostLine + hosts.GuardBegin + "\n"
	for addr := range strings.FieldsSeq(list) {
		text += addr + "\tapi.internal.atlas.k8s.local kops-controller.internal.atlas.k8s.local\n"
	}
	return text + hosts.GuardEnd + "\n"
}

// checkBoot runs a boothook on a hosts file and on a template of cloud-init, which both have to end up as wanted.
func checkBoot(t *testing.T, shell, script, before, want string) {
	t.Helper()
	dir := t.TempDir()
	files := []string{filepath.Join(dir, "hosts"), filepath.Join(dir, "hosts.debian.tmpl")}
	for _, file := range files {
		if err := os.WriteFile(file, []byte(before), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	script = strings.NewReplacer("/etc/hosts", files[0], "/etc/cloud/templates", dir).Replace(script)
	if out, err := exec.Command(shell, "-eu", "-c", script).CombinedOutput(); err != nil || len(out) > 0 {
		t.Fatalf("%s: %v, output %q", shell, err, out)
	}
	for _, file := range files {
		if got, err := os.ReadFile(file); err != nil || string(got) != want {
			t.Errorf("%s: %s is\n%s(%v), want\n%s", shell, filepath.Base(file), got, err, want)
		}
	}
}

func TestTheBoothookPutsAddressesThatAnswerFirst(t *testing.T) {
	const three = "10.0.0.1 10.0.0.11 10.0.0.3"
	for _, tt := range []struct {
		name, list string
		answers    string // a shell pattern for SECONDS/ADDRESS
		block      string // before the boot; "" for none
		want       string
	}{
		{"all answer", three, "*", "", three},
		{"none answers", three, "none", "", three},
		{"the first is silent", three, "*/10.0.0.11|*/10.0.0.3", "", "10.0.0.11 10.0.0.3 10.0.0.1"},
		{"one answers late", three, "3/10.0.0.3", "", "10.0.0.3 10.0.0.1 10.0.0.11"},
		{"slow addresses follow a fast one", three, "*/10.0.0.3|3/*", "", "10.0.0.3 10.0.0.1 10.0.0.11"},
		{"a single address is silent", "10.0.0.1", "none", "", "10.0.0.1"},
		{"both families", "fd00::1 10.0.0.1 fd00::2", "*/fd00::2", "", "fd00::2 fd00::1 10.0.0.1"},
		{"a reboot keeps the agent's block", three, "*/10.0.0.11", "10.0.0.3 10.0.0.9", "10.0.0.3 10.0.0.9"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			before := localhostLine
			if tt.block != "" {
				before = hostsFile(tt.block)
			}
			fakeTimeout := fmt.Sprintf("timeout() { case $1/$5 in %s) ;; *) return 124 ;; esac; }\n", tt.answers)
			for _, shell := range []string{"/bin/sh", "bash"} { // dash on Debian and Ubuntu, bash on Amazon Linux and RHEL
				checkBoot(t, shell, fakeTimeout+scriptFor(tt.list), before, hostsFile(tt.want))
			}
		})
	}
}

func TestTheBoothookWritesTheWholeListIfItCannotProbe(t *testing.T) {
	const list = "127.0.0.2 127.0.0.3"
	for _, tool := range []string{"timeout", "bash"} {
		script := strings.Replace(scriptFor(list), " "+tool+" ", " no-such-"+tool+" ", 1)
		if !strings.Contains(script, "no-such-") {
			t.Fatalf("the boothook does not run %s", tool)
		}
		checkBoot(t, "/bin/sh", script, localhostLine, hostsFile(list))
	}
}

func TestTheBoothookProbesRealSockets(t *testing.T) {
	const silent, refusing, answering = "127.0.0.2", "127.0.0.3", "127.0.0.4"
	port := porttest.Reserve(t)
	listenSilently(t, netip.AddrPortFrom(netip.MustParseAddr(silent), port))
	l, err := net.Listen("tcp", fmt.Sprint(answering, ":", port))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	// Only a loaded machine gets as far as the added probes.
	script := strings.NewReplacer("/3988", fmt.Sprint("/", port), " 3; do", " 3 10 30; do").Replace(scriptFor(silent + " " + refusing + " " + answering))
	checkBoot(t, "/bin/sh", script, localhostLine, hostsFile(answering+" "+silent+" "+refusing))
}

// listenSilently fills the accept queue of a socket, so that the kernel drops further SYNs.
func listenSilently(t *testing.T, addr netip.AddrPort) {
	t.Helper()
	l, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(addr))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	raw, err := l.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	if failed := raw.Control(func(fd uintptr) { err = syscall.Listen(int(fd), 0) }); failed != nil || err != nil {
		t.Fatal(failed, err)
	}
	conn, err := net.DialTimeout("tcp", addr.String(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
}

func TestReleasedBoothooksAreReadUpgradedAndUninstalled(t *testing.T) {
	const group = "kind: InstanceGroup\nspec:\n  role: Node\n"
	current, _, err := Boothook([]byte(group), testConfig)
	if err != nil {
		t.Fatal(err)
	}
	checkAuditReads(t, testConfig.bootScript(), true)
	for _, release := range []string{"4a151cb", "6817821"} {
		script, err := os.ReadFile("testdata/boothook-" + release + ".sh")
		if err != nil {
			t.Fatal(err)
		}
		checkAuditReads(t, string(script), false)
		old, err := spec.Edit([]byte(group), spec.Set(appendPath(userData), map[string]any{"name": bootName, "type": bootType, "content": string(script)}))
		if err != nil {
			t.Fatal(err)
		}
		if got, kept, err := Boothook(old, testConfig); err != nil || kept != "" || !slices.Equal(got, current) {
			t.Errorf("%s is upgraded to\n%s(kept %q, %v)", release, got, kept, err)
		}
		if got, err := Uninstall(old); err != nil || string(got) != group {
			t.Errorf("%s is uninstalled to\n%s(%v)", release, got, err)
		}
	}
}

// checkAuditReads checks that the list of testConfig is read back from user-data with a boothook.
func checkAuditReads(t *testing.T, script string, probes bool) {
	t.Helper()
	const part = "--B\r\nContent-Disposition: attachment; filename=%q\r\nContent-Type: %s\r\n\r\n%s\r\n"
	const nodeup = `#!/bin/bash
cat > conf/kube_env.yaml << '__EOF'
ClusterName: atlas.k8s.local
ConfigServer:
  servers:
  - https://kops-controller.internal.atlas.k8s.local:3988/
InstanceGroupName: nodes
InstanceGroupRole: Node
__EOF
`
	b, err := bootconfig.Parse(fmt.Appendf(nil, "Content-Type: multipart/mixed; boundary=B\r\n\r\n"+part+part+"--B--\r\n",
		"nodeup.sh", "text/x-shellscript", nodeup, bootName, bootType, script))
	if err != nil || !b.Listed || b.ProbesList != probes || fmt.Sprint(b.APIServerIPs) != fmt.Sprint(testConfig.Servers) {
		t.Errorf("read %+v (%v), want the list %v, and that it is probed: %t", b, err, testConfig.Servers, probes)
	}
}
