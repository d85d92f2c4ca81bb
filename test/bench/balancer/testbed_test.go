//go:build bench

package balancer

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/rehearse/lab/proc"
	"github.com/muster-dev/muster/internal/testing/porttest"
	"github.com/muster-dev/muster/internal/testing/testca"
)

// testbed runs servers and proxies until the test ends.
type testbed struct {
	t   *testing.T
	dir string
	sup *proc.Supervisor
}

func newTestbed(t *testing.T) *testbed {
	t.Helper()
	b := &testbed{t: t, dir: t.TempDir(), sup: proc.New(nil)}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- b.sup.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	testca.Write(t, b.dir, "kubernetes")
	return b
}

func (b *testbed) start(name, path string, args ...string) *proc.Process {
	b.t.Helper()
	p, err := b.sup.Start(b.t.Context(), proc.Spec{Name: name, Path: path, Args: args, LogFile: filepath.Join(b.dir, name+".log")})
	if err != nil {
		b.t.Fatal(err)
	}
	return p
}

func (b *testbed) write(name, content string) string {
	b.t.Helper()
	path := filepath.Join(b.dir, name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		b.t.Fatal(err)
	}
	return path
}

// servers starts n servers in one process and returns their addresses.
func (b *testbed) servers(n int) []string {
	b.t.Helper()
	self, err := os.Executable()
	if err != nil {
		b.t.Fatal(err)
	}
	var addrs []string
	for i := range n {
		addrs = append(addrs, fmt.Sprintf("127.0.7.%d:%d", i+11, porttest.Reserve(b.t)))
	}
	b.start("servers", self, "servers", strings.Join(addrs, ","), b.dir)
	for _, a := range addrs {
		b.waitServing(a)
	}
	return addrs
}

// waitServing waits until an address responds.
func (b *testbed) waitServing(addr string) {
	b.t.Helper()
	var err error
	for range 500 {
		if err = exchange(addr, make([]byte, len(serverHello))); err == nil {
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
	b.t.Fatalf("%s: %v", addr, err)
}

func (b *testbed) haproxy(path string, servers []string) route {
	addr := fmt.Sprintf("127.0.7.9:%d", porttest.Reserve(b.t))
	config := fmt.Sprintf(`global
  maxconn 4000
defaults
  mode tcp
  timeout connect 2s
  timeout client 60s
  timeout server 60s
listen api
  bind %s
  balance leastconn
`, addr)
	for i, s := range servers {
		config += fmt.Sprintf("  server s%d %s check inter 1s\n", i, s)
	}
	p := b.start("haproxy", path, "-db", "-f", b.write("haproxy.cfg", config))
	b.waitServing(addr)
	return route{"haproxy", addr, p}
}

func (b *testbed) agent(name, path string, servers []string) route {
	addr := fmt.Sprintf("127.0.7.10:%d", porttest.Reserve(b.t))
	config := fmt.Sprintf(`cluster: bench.test
node: worker
role: worker
stateDir: %[1]s-state
ca: ca.crt
services:
- {name: api.internal, serverName: kubernetes, addresses: ["%[2]s"], balance: "%[3]s"}
hosts: {disabled: true}
status: {socket: %[1]s.sock}
`, name, strings.Join(servers, `", "`), addr)
	p := b.start(name, path, "--config", b.write(name+".yaml", config))
	b.waitServing(addr)
	return route{name, addr, p}
}
