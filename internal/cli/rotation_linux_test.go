package cli_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	mathrand "math/rand/v2"

	"github.com/muster-dev/muster/internal/node/enrol"
)

// What stands for the tools that the manual uses: each machine is a directory, and the
// paths that the manual names are below it.
const (
	sshScript = `#!/bin/sh
host=$1; shift
cd "$ROOT/$host"
MACHINE=$host exec sh -c "$(printf '%s ' "$@" | sed "s|/etc/muster|$ROOT/$host/etc/muster|g")"
`
	scpScript = `#!/bin/sh
at() { case $1 in *:*) echo "$ROOT/${1%%:*}/${1#*:}";; *) echo "$1";; esac; }
exec cp "$(at "$1")" "$(at "$2")"
`
	systemctlScript = `#!/bin/sh
cd "$ROOT/$MACHINE"
if [ -e pid ]; then
  kill "$(cat pid)"
  while kill -0 "$(cat pid)" 2>/dev/null; do sleep 0.05; done
fi
"$2" --config etc/muster/node.yaml >>log 2>&1 </dev/null &
echo $! >pid
`
)

// machines are directories below root, and commands that reach them as the manual does.
type machines struct {
	t    *testing.T
	root string
}

func newMachines(t *testing.T, names ...string) machines {
	t.Helper()
	root, err := os.MkdirTemp("/tmp", "m") // short, for the sockets in it
	if err != nil {
		t.Fatal(err)
	}
	m := machines{t, root}
	t.Cleanup(func() {
		for _, name := range names {
			m.end(name)
		}
		os.RemoveAll(root)
	})
	for name, text := range map[string]string{"ssh": sshScript, "scp": scpScript, "systemctl": systemctlScript} {
		m.write(filepath.Join("bin", name), text, 0o755)
	}
	for _, name := range names {
		m.write(filepath.Join(name, "hosts"), "127.0.0.1 localhost\n", 0o644)
		if err := os.MkdirAll(filepath.Join(root, name, "root"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return m
}

func (m machines) write(name, text string, mode os.FileMode) {
	m.t.Helper()
	path := filepath.Join(m.root, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		m.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), mode); err != nil {
		m.t.Fatal(err)
	}
}

// end ends a machine's daemon, and shows its log if the test has failed.
func (m machines) end(name string) {
	text, err := os.ReadFile(filepath.Join(m.root, name, "pid"))
	if err != nil {
		return
	}
	if pid, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
		_ = syscall.Kill(pid, syscall.SIGTERM)
		for end := time.Now().Add(3 * time.Second); syscall.Kill(pid, 0) == nil && time.Now().Before(end); {
			time.Sleep(10 * time.Millisecond)
		}
	}
	if m.t.Failed() {
		log, _ := os.ReadFile(filepath.Join(m.root, name, "log"))
		m.t.Logf("%s:\n%s", name, log)
	}
}

// sh runs a script in the root directory.
func (m machines) sh(script string) {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", script)
	cmd.Dir = m.root
	cmd.Env = append(os.Environ(), "ROOT="+m.root, "PATH="+filepath.Join(m.root, "bin")+":"+os.Getenv("PATH"))
	if out, err := cmd.CombinedOutput(); err != nil {
		m.t.Fatalf("%v in\n%s\n%s", err, script, out)
	}
}

func (m machines) config(name string) string {
	return filepath.Join(m.root, name, "etc/muster/node.yaml")
}

// A lifeline continuously calls the API through a worker's balancer, on new connections and on a long-lived one, and
// checks the worker's hosts file. However soon it is stopped, it makes a hundred calls, or stops at the first failure.
type lifeline struct {
	stop func() (asked int, failures []string)
}

func watchWorker(t *testing.T, roots *x509.CertPool, balancer, hosts, name string) lifeline {
	t.Helper()
	client := func(lasting bool) *http.Client {
		return &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{
			DisableKeepAlives: !lasting, TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: name},
		}}
	}
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	var failures []string
	asked := 0
	running.Go(func() {
		clients := []*http.Client{client(true), client(false)}
		for ctx.Err() == nil || asked < 100 && len(failures) == 0 {
			for _, c := range clients {
				asked++
				resp, err := c.Get("https://" + balancer + "/readyz")
				if err != nil {
					failures = append(failures, err.Error())
					continue
				}
				_, _ = io.Copy(io.Discard, resp.Body)
				resp.Body.Close()
			}
			if content, err := os.ReadFile(hosts); err != nil || !bytes.Contains(content, []byte(name)) {
				failures = append(failures, fmt.Sprintf("the hosts file has no %s: %v", name, err))
			}
			time.Sleep(20 * time.Millisecond)
		}
	})
	t.Cleanup(func() { stop(); running.Wait() })
	return lifeline{func() (int, []string) {
		stop()
		running.Wait()
		return asked, failures
	}}
}

// manual returns the commands of the manual's one script, for other addresses.
func manual(t *testing.T, addrs ...string) string {
	t.Helper()
	text, err := os.ReadFile("../../docs/daemons/identity.md")
	if err != nil {
		t.Fatal(err)
	}
	_, script, found := strings.Cut(string(text), "```sh\n")
	script, _, closed := strings.Cut(script, "```")
	if !found || !closed {
		t.Fatal("the manual has no script")
	}
	for i, addr := range addrs {
		was := fmt.Sprintf("=10.0.0.%d ", i+1)
		if !strings.Contains(script, was) {
			t.Fatalf("the manual's script has no %q", was)
		}
		script = strings.ReplaceAll(script, was, "="+addr+" ")
	}
	return script
}

// The manual's way to another CA, command by command, while a worker uses the API.
func TestAnotherCACutsNoWorkerOff(t *testing.T) {
	m := newMachines(t, "cp-1", "cp-2", "worker-1")
	net := fmt.Sprintf("127.%d.%d.", 70+mathrand.IntN(50), mathrand.IntN(250))
	apiCA, err := enrol.NewCA(home, time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	m.write("api.crt", string(apiCA.PEM()), 0o644)
	for i := 1; i <= 2; i++ {
		serveAPI(t, apiCA, fmt.Sprintf("%s%d:6443", net, i))
	}
	m.sh(fmt.Sprintf(`set -e
muster init --name %[1]s --control-plane cp-1=%[2]s1 --control-plane cp-2=%[2]s2 --out old --api-ca $ROOT/api.crt --hosts ../../hosts
for node in cp-1 cp-2; do mkdir $node/etc; cp -r old/nodes/$node $node/etc/muster; ssh $node systemctl restart muster-peer; done
mkdir worker-1/etc
muster token create --dir cp-1/etc/muster --node worker-1 --out worker-1/etc/muster --balance %[2]s9:6443
printf 'status: {listen: "%[2]s9:7948"}\n' >> worker-1/etc/muster/node.yaml
ssh worker-1 systemctl restart muster-agent`, home, net))
	before := awaitWell(t, "muster-agent", m.config("worker-1"))

	roots := x509.NewCertPool()
	roots.AddCert(apiCA.Certificate)
	line := watchWorker(t, roots, net+"9:6443", filepath.Join(m.root, "worker-1/hosts"), "api.internal."+home)
	steps := strings.SplitAfter(manual(t, net+"1", net+"2"), "# Wait until muster-agent status shows this on every worker.")
	if len(steps) != 2 {
		t.Fatalf("the manual's script has %d parts, want 2", len(steps))
	}
	m.sh(steps[0])
	awaitIssuer(t, m, filepath.Join(m.root, "new/ca.crt"))
	m.sh("set -e\n#" + steps[1])
	for _, node := range []string{"cp-1", "cp-2"} {
		awaitWell(t, "muster-peer", m.config(node))
	}
	after := awaitWell(t, "muster-agent", m.config("worker-1"))
	asked, failures := line.stop()
	if len(failures) > 0 {
		t.Errorf("%d of %d requests failed, such as %q", len(failures), asked, failures[:min(3, len(failures))])
	}
	if after.Uptime < before.Uptime {
		t.Error("the worker's daemon was restarted")
	}
	if len(after.Services[0].Serving) != 2 {
		t.Errorf("the worker knows %v, want both servers", after.Services[0].Serving)
	}
}

// awaitIssuer waits until the worker's certificate is one of the CA.
func awaitIssuer(t *testing.T, m machines, ca string) {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); ; time.Sleep(100 * time.Millisecond) {
		got, gotErr := os.ReadFile(filepath.Join(m.root, "worker-1/etc/muster/state/ca.crt"))
		want, wantErr := os.ReadFile(ca)
		if gotErr == nil && wantErr == nil && bytes.Equal(got, want) {
			break
		}
		if time.Now().After(end) {
			t.Fatalf("the worker has not enrolled with the new CA: %v, %v", gotErr, wantErr)
		}
	}
	awaitWell(t, "muster-agent", m.config("worker-1"))
}
