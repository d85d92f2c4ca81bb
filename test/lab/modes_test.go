//go:build binaries

package lab

import (
	"testing"
)

func TestLabHybridLeavesGossipToTheControlPlane(t *testing.T) {
	r, code := rehearse(t, "-f", "testdata/three.yaml", "--to", "hybrid", "--via", "lab")
	if code != 0 || r.Gossip != 0 {
		t.Errorf("exit %d, %d workers gossip; want 0, 0\n%s", code, r.Gossip, details(r))
	}
}

func TestLabNoneIsRehearsedAsItStands(t *testing.T) {
	r, code := rehearse(t, "-f", "testdata/done.yaml")
	if code != 0 || r.Gossip != 0 || r.Lost != 0 {
		t.Errorf("exit %d, %d gossip, %d lost; want 0, 0, 0\n%s", code, r.Gossip, r.Lost, details(r))
	}
}
