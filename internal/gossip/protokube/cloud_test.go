package protokube

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// fakeCloud is a cloud with configurable answers.
type fakeCloud struct {
	self     cloud.Self
	err      error
	asked    []string
	seedsErr error
}

func (s *fakeCloud) Self(context.Context) (cloud.Self, error) {
	s.asked = append(s.asked, "self")
	return s.self, s.err
}

func (s *fakeCloud) Seeds(_ context.Context, cluster string) ([]netip.Addr, error) {
	s.asked = append(s.asked, "seeds of "+cluster)
	return []netip.Addr{netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")}, s.seedsErr
}

func (s *fakeCloud) Workers(_ context.Context, cluster string) ([]netip.Addr, error) {
	s.asked = append(s.asked, "workers of "+cluster)
	return []netip.Addr{netip.MustParseAddr("10.0.1.1")}, s.seedsErr
}

func (s *fakeCloud) all() Clouds { return Clouds{cluster.Hetzner: s} }

func TestACloudIsAskedForWhatFlagsLeaveOpen(t *testing.T) {
	self := cloud.Self{Cluster: "t.k8s.local", Name: "i-7", Addr: netip.MustParseAddr("10.0.0.7")}
	for _, tt := range []struct {
		name          string
		args          []string
		asked         string
		node, cluster string
		seeds         string
	}{
		{"everything", nil, "[self seeds of t.k8s.local]", "i-7", "t.k8s.local", "[10.0.0.1:0 10.0.0.2:0]"},
		{"all but the name", []string{"--node-name=n"}, "[self seeds of t.k8s.local]", "n", "t.k8s.local", "[10.0.0.1:0 10.0.0.2:0]"},
		{"the seeds alone", []string{"--node-name=n", "--cluster=c.k8s.local"}, "[seeds of c.k8s.local]", "n", "c.k8s.local", "[10.0.0.1:0 10.0.0.2:0]"},
		{"a worker of kOps 1.35", []string{"--node-name=n", "--cluster-id=c", "--master=false"}, "[seeds of c workers of c]", "n", "c", "[10.0.0.1:0 10.0.0.2:0 10.0.1.1:0]"},
		{"a control-plane node of kOps 1.36", []string{"--gossip-listen=10.0.0.2:3999"}, "[self seeds of t.k8s.local workers of t.k8s.local]", "i-7", "t.k8s.local", "[10.0.0.1:0 10.0.0.2:0 10.0.1.1:0]"},
		{"all but the seeds", []string{"--seeds=10.0.0.9"}, "[self]", "i-7", "t.k8s.local", "[10.0.0.9:0]"},
		{"nothing", []string{"--node-name=n", "--cluster=c.k8s.local", "--seeds=10.0.0.9"}, "[]", "n", "c.k8s.local", "[10.0.0.9:0]"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := &fakeCloud{self: self}
			cfg, err := parseArgs(t.Context(), append([]string{"--cloud=hetzner"}, tt.args...), s.all())
			if err != nil {
				t.Fatal(err)
			}
			seeds, err := cfg.meshSeeds(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if got := fmt.Sprint(s.asked); got != tt.asked {
				t.Errorf("asked %s, want %s", got, tt.asked)
			}
			if cfg.Node != tt.node || cfg.Cluster != tt.cluster || fmt.Sprint(seeds) != tt.seeds {
				t.Errorf("node %q of %q, seeds %v; want %q of %q, %s", cfg.Node, cfg.Cluster, seeds, tt.node, tt.cluster, tt.seeds)
			}
			if cfg.Names[0] != "api.internal."+tt.cluster {
				t.Errorf("accepts %q", cfg.Names)
			}
		})
	}
}

// A cloud API that fails now may answer later: only errors that need a manual fix count as bad input.
func TestACloudThatDoesNotAnswer(t *testing.T) {
	for _, tt := range []struct {
		err  error
		want int
	}{
		{fmt.Errorf("metadata: %w", cloud.ErrTransient), exitFailed},
		{fmt.Errorf("no token: %w", cloud.ErrDenied), exitFailed},
		{fmt.Errorf("no such region: %w", cloud.ErrUsage), exitUsage},
	} {
		_, err := parseArgs(t.Context(), []string{"--cloud=hetzner"}, (&fakeCloud{err: tt.err}).all())
		if !errors.Is(err, tt.err) || !strings.Contains(err.Error(), "or pass --cluster and --node-name and --seeds") {
			t.Errorf("error %v; want what to give instead", err)
		}
		if got := exitCode(err); got != tt.want {
			t.Errorf("%v: exit %d, want %d", tt.err, got, tt.want)
		}
	}
	s := &fakeCloud{seedsErr: cloud.ErrTransient}
	cfg, err := parseArgs(t.Context(), []string{"--cloud=hetzner", "--cluster=c", "--node-name=n"}, s.all())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := cfg.meshSeeds(t.Context()); !errors.Is(err, cloud.ErrTransient) {
		t.Errorf("seeds: %v", err)
	}
	if cfg.isOnlySeed(t.Context()) {
		t.Error("taken to be alone because the cloud does not answer")
	}
}

func TestTheHostsFileHasSeedsWhereTheCloudDoesNot(t *testing.T) {
	m := newTestNode(t)
	m.write(t, "10.0.0.8\tapi.internal.c.k8s.local", "127.0.0.1\tapi.internal.c.k8s.local")
	s := &fakeCloud{seedsErr: cloud.ErrDenied}
	cfg, err := parseArgs(t.Context(), []string{"--cloud=hetzner", "--cluster=c.k8s.local", "--node-name=n", "--networks=10.0.0.0/8", "--hosts-file=" + m.hosts()}, s.all())
	if err != nil {
		t.Fatal(err)
	}
	seeds, err := cfg.meshSeeds(t.Context())
	if err != nil || fmt.Sprint(seeds) != "[10.0.0.8:0]" {
		t.Errorf("seeds %v, %v", seeds, err)
	}
	if p := fmt.Sprint(cfg.instances.problems()); !strings.Contains(p, "denied") {
		t.Errorf("problem %q", p)
	}
	s.seedsErr = nil
	if seeds, err = cfg.meshSeeds(t.Context()); err != nil || len(seeds) != 2 || cfg.instances.problems() != nil {
		t.Errorf("once the cloud answers: %v, %v, %q", seeds, err, cfg.instances.problems())
	}
}
