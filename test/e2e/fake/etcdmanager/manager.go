//go:build linux

// Package etcdmanager is a fake of etcd-manager, which is not available as a Go module. It takes the flags that kOps renders, attaches a
// volume of its etcd cluster, and runs the real etcd on it as the member that the volume's tag names.
//
// Paths in comments are those of kubernetes-sigs/etcd-manager at v3.0.20260707. The fake's backups have no data. It never changes the
// membership, and changes the version only in place, as the real one does within a minor release (pkg/etcdversions/mappings.go:55). Peers talk without TLS.
package etcdmanager

import (
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

// cycle is how often etcd-manager starts an etcd that does not run (pkg/etcd/etcdserver.go:123), and how often its leader sends out the
// members' addresses and compares their versions (pkg/controller/controller.go:51).
const cycle = 10 * time.Second

// flags are those of the command line, by name. The values of a repeated flag are separated by spaces.
type flags map[string]string

func (f flags) host(member string) string { return f["cluster-name"] + "-" + member + f["dns-suffix"] }

// url returns a flag's URL for a host.
func (f flags) url(name, host string) string { return strings.Replace(f[name], "__name__", host, 1) }

// Run runs until the process is killed. Like the real one (cmd/etcd-manager), the caller does not handle SIGTERM, so etcd gets no time to
// hand over its leadership.
func Run(ctx context.Context, args []string) error {
	f := flags{}
	for _, arg := range args {
		name, value, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
		f[name] = strings.TrimSpace(f[name] + " " + value)
	}
	c, err := newCloud(ctx, f)
	if err != nil {
		return err
	}
	v, err := c.waitForVolume(ctx)
	if err != nil {
		return err
	}
	m := &member{flags: f, volume: v}
	if err := m.initialize(ctx, c); err != nil {
		return err
	}

	var loops sync.WaitGroup
	defer loops.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	l := &leader{flags: f, cloud: c, self: v.member}
	loops.Go(func() { repeat(ctx, func() error { return errors.Join(publishPeers(ctx, f, c), m.ensureRunning()) }) })
	loops.Go(func() { repeat(ctx, func() error { return l.reconcile(ctx, v.members) }) })
	server := &http.Server{Addr: net.JoinHostPort("", f["grpc-port"]), Handler: m, ReadHeaderTimeout: cycle}
	return server.ListenAndServe()
}

// repeat calls do once in each cycle, and logs its errors.
func repeat(ctx context.Context, do func() error) {
	for {
		if err := do(); err != nil {
			log.Print(err)
		}
		if sleep(ctx, cycle) != nil {
			return
		}
	}
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// publishPeers writes into the container's hosts file where the members' volumes are attached.
func publishPeers(ctx context.Context, f flags, c *cloud) error {
	addrs, err := c.memberAddresses(ctx)
	if err != nil {
		return err
	}
	hosts := "127.0.0.1 localhost\n"
	for _, member := range slices.Sorted(maps.Keys(addrs)) {
		hosts += fmt.Sprintln(addrs[member], f.host(member))
	}
	if old, err := os.ReadFile("/etc/hosts"); err != nil || string(old) == hosts {
		return err
	}
	return os.WriteFile("/etc/hosts", []byte(hosts), 0o644)
}
