package cluster

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/kops"
)

func TestTheNoticeDependsOnTheKopsInTheStore(t *testing.T) {
	gossip := &Cluster{Name: "atlas.k8s.local", DNSType: DNSPrivate}
	for r, want := range map[kops.Release]string{
		0:               "Its kOps version is unknown",
		kops.Release134: "It is on kOps 1.34, and a plain kops update with 1.36",
		kops.Release135: "It is on kOps 1.35, and a plain kops update with 1.36",
		kops.Release136: "before you use a newer kOps",
		kops.Release137: "go back to kOps 1.36",
	} {
		got := gossip.GossipNotice(r)
		if !strings.Contains(got, want) || !strings.Contains(got, "not supported by kOps 1.37") || !strings.Contains(got, "muster plan") || strings.Contains(got, "\n") {
			t.Errorf("%s: %q, want %q in it", r, got, want)
		}
	}
	for _, c := range []*Cluster{{Name: "atlas.k8s.local", DNSType: DNSNone}, {Name: "atlas.example.com"}} {
		if got := c.GossipNotice(kops.Release136); got != "" {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
