package gossip_test

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/gossip"
	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/testing/porttest"
)

func TestInspectingARealMemberlist(t *testing.T) {
	t.Parallel()
	lab := newMemberlistLab(t, 3)
	for key, value := range map[string]string{legacy.MarkerKey: legacy.MarkerValue, apiKey: "10.0.0.1"} {
		if err := lab.nodes[1].Publish(key, value); err != nil {
			t.Fatal(err)
		}
	}
	until(t, func() bool {
		return lab.allHave(apiKey, "10.0.0.1") && lab.allHave(legacy.MarkerKey, legacy.MarkerValue)
	})
	var targets []gossip.Target
	for _, a := range lab.at {
		targets = append(targets, gossip.Target{Mesh: gossip.Memberlist, Addr: a, Reader: gossip.MemberlistReader{}})
	}
	views, failed := gossip.ReadAll(t.Context(), targets, testTimeout)
	got := gossip.Inspect(loopback, views, failed, time.Now())
	if diff := cmp.Diff([]string{gossip.CodeNotEncrypted}, codes(got)); diff != "" {
		t.Errorf("findings (-want +got):\n%s\n%v", diff, got.Findings)
	}
	if len(got.Peers) != 3 || slices.ContainsFunc(got.Peers, func(p gossip.SeenPeer) bool { return p.State != gossip.Alive || p.Address == "" }) {
		t.Errorf("peers %+v", got.Peers)
	}
	for _, n := range lab.nodes {
		if n.Stats().Members != 3 {
			t.Error("a visitor has become a member")
		}
	}
}

func TestAWriteReachesAllMembersAndIsReadBack(t *testing.T) {
	t.Parallel()
	lab := newMemberlistLab(t, 4)
	side := lab.side(0)
	changes := mustChanges(t, gossip.Publication{Name: api, Addrs: addrs("10.0.0.9")}, side)
	got, err := gossip.Write(t.Context(), []gossip.Connector{side}, changes, testTimeout)
	if err != nil {
		t.Fatal(err)
	}
	if len(got) != 1 || len(got[0].Have) != 4 || len(got[0].Lack)+len(got[0].Silent) > 0 || got[0].Known != 4 {
		t.Errorf("arrival %+v", got)
	}
	if !lab.allHave(apiKey, "10.0.0.9") {
		t.Error("not all members hold it")
	}
}

func TestMaintainInBothMeshes(t *testing.T) {
	t.Parallel()
	mesh, members := newWeaveLab(t, 2, ""), newMemberlistLab(t, 2)
	connectors := []gossip.Connector{mesh.side("", 0), members.side(0, 1)}
	pub := gossip.Publication{Name: api, Addrs: addrs("10.0.0.9")}
	changes := append(mustChanges(t, pub, connectors[0]), mustChanges(t, pub, connectors[1])...)
	var seen recorder
	stop := running(t, func(ctx context.Context) error {
		return gossip.Maintain(ctx, connectors, gossip.MaintainOptions{Changes: changes, Timeout: testTimeout}, seen.emit)
	})
	both := func() bool { return mesh.allHave(apiKey, "10.0.0.9") && members.allHave(apiKey, "10.0.0.9") }
	until(t, both)
	if err := members.nodes[1].Publish(apiKey, "10.0.0.1"); err != nil {
		t.Fatal(err)
	}
	until(t, seen.saw(gossip.Replaced, "kops-memberlist", "10.0.0.9 -> 10.0.0.1", "first reported by 127.0.0.1:"))
	until(t, both)
	if err := stop(); err != nil {
		t.Error(err)
	}
}

func TestWatchOfARealMemberlist(t *testing.T) {
	t.Parallel()
	lab := newMemberlistLab(t, 2)
	if err := lab.nodes[0].Publish(legacy.MarkerKey, legacy.MarkerValue); err != nil {
		t.Fatal(err)
	}
	var seen recorder
	stop := running(t, func(ctx context.Context) error {
		return gossip.Watch(ctx, []gossip.Connector{lab.side(0)}, testTimeout, seen.emit)
	})
	until(t, seen.saw(gossip.RecordFound, legacy.MarkerValue))
	if err := lab.nodes[1].Publish(apiKey, "10.0.0.1"); err != nil {
		t.Fatal(err)
	}
	until(t, seen.saw(gossip.RecordChanged, "nothing -> 10.0.0.1"))
	if err := lab.nodes[0].Delete(apiKey); err != nil {
		t.Fatal(err)
	}
	until(t, seen.saw(gossip.RecordChanged, "10.0.0.1 -> withdrawn"))
	if err := stop(); err != nil {
		t.Error(err)
	}
}

// A member that restarts has lost the record, and a member that Maintain's last write could not reach never got it: the
// next polls deliver it to both.
func TestAMemberThatLacksAWriteGetsIt(t *testing.T) {
	t.Parallel()
	lab := newMemberlistLab(t, 1)
	side := lab.side(0)
	side.Seeds = append([]netip.AddrPort{porttest.Loopback(t)}, side.Seeds...)
	leaf, err := side.NewLeaf(side.Seeds)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := leaf.Put(ctx, apiKey, "10.0.0.9"); err == nil {
		t.Fatal("a write that reached nobody is no error")
	}
	stop := running(t, leaf.Run)
	until(t, func() bool { return lab.allHave(apiKey, "10.0.0.9") })
	if err := stop(); err != nil {
		t.Error(err)
	}
}

func TestEitherReaderDetectsTheMesh(t *testing.T) {
	t.Parallel()
	mesh, members := newWeaveLab(t, 1, ""), newMemberlistLab(t, 1)
	either := gossip.EitherReader{Weave: mesh.reader(""), Memberlist: gossip.MemberlistReader{}}
	for addr, want := range map[netip.AddrPort]gossip.Mesh{mesh.at[0]: gossip.Weave, members.at[0]: gossip.Memberlist} {
		if got, err := either.Read(t.Context(), addr); err != nil || got.Mesh != want {
			t.Errorf("%s: %v, %v; want %s", addr, got.Mesh, err, want)
		}
	}
	// A reader of the wrong protocol reports that.
	if _, err := (gossip.MemberlistReader{}).Read(t.Context(), mesh.at[0]); err == nil || !strings.Contains(err.Error(), "try --overlay weave") {
		t.Errorf("weave read as kops-memberlist: %v", err)
	}
	if _, err := mesh.reader("").Read(t.Context(), members.at[0]); err == nil || !strings.Contains(err.Error(), "try --overlay kops-memberlist") {
		t.Errorf("kops-memberlist read as weave: %v", err)
	}
}
