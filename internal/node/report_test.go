package node

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/muster-dev/muster/internal/node/hosts"
)

func TestAStaleLineAboveTheHostsBlockIsAProblem(t *testing.T) {
	const name = "api.internal.home.example"
	const block = hosts.GuardBegin + "\n10.0.0.2\t" + name + "\n" + hosts.GuardEnd + "\n"
	a := newAwaiting(t)
	n, err := New(a.load(), Options{})
	if err != nil {
		t.Fatal(err)
	}
	n.hosts = hosts.NewKeeper(hosts.Config{Path: n.cfg.Hosts.Path, StateDir: n.cfg.StateDir}, func() ([]hosts.Entry, <-chan struct{}) {
		return []hosts.Entry{{Addr: netip.MustParseAddr("10.0.0.2"), Names: []string{name}}}, nil
	})
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { n.hosts.Run(ctx) })
	eventually(t, "the block is written", func() bool { return n.hosts.Status().State == "ok" })
	stop() // the files below are the test's alone
	running.Wait()

	for content, want := range map[string]string{
		"127.0.0.1 localhost\n10.9.9.77 " + name + "\n" + block:   "hosts:2 resolves " + name + " to 10.9.9.77",
		"10.9.9.77 old API.internal.home.example # x\r\n" + block: "hosts:1 resolves " + name + " to 10.9.9.77",
		block + "10.9.9.77 " + name + "\n":                        "",
		"10.0.0.2 " + name + "\n" + block:                         "",
		"127.0.0.1 " + name + "\n" + block:                        "",
		"# 10.9.9.77 " + name + "\n" + block:                      "",
		"10.9.9.77 other." + name + "\n" + block:                  "",
	} {
		a.write("hosts", content, 0o644)
		problems := slices.DeleteFunc(n.Report().Problems, func(p string) bool { return !strings.Contains(p, "hosts block") })
		if got := strings.Join(problems, "\n"); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%q: problems %q, want %q", content, got, want)
		}
	}
}
