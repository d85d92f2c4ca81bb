package realpeer

import (
	"io"
	"log"
	"net/netip"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/muster-dev/muster/internal/gossip/kopsmemberlist/wire"
	"github.com/muster-dev/muster/internal/gossip/legacy"
)

// tellMembers is how many members a writer tells of a small state.
const tellMembers = 3

// Member is a member of the kops-memberlist gossip mesh.
type Member struct {
	records
	list *memberlist.Memberlist
}

// StartMember starts a member that takes part until the test ends. Without an answer from a seed it ends at once, and the test with it.
func StartMember(t testing.TB, name string, addr netip.AddrPort, seeds ...netip.AddrPort) *Member {
	t.Helper()
	m := &Member{t: t}
	cfg := memberlist.DefaultLANConfig()
	cfg.Name = name
	cfg.BindAddr, cfg.BindPort, cfg.AdvertiseAddr, cfg.AdvertisePort = addr.Addr().String(), int(addr.Port()), addr.Addr().String(), int(addr.Port())
	cfg.PushPullInterval = time.Minute
	cfg.Delegate = delegate{m}
	cfg.Logger = log.New(io.Discard, "", 0)
	var err error
	if m.list, err = memberlist.Create(cfg); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := m.list.Shutdown(); err != nil {
			t.Error(err)
		}
	})
	if len(seeds) > 0 {
		var texts []string
		for _, s := range seeds {
			texts = append(texts, s.String())
		}
		if _, err := m.list.Join(texts); err != nil {
			t.Fatalf("%s ends: %v", name, err)
		}
	}
	return m
}

// Members returns how many members it knows, itself included.
func (m *Member) Members() int { return m.list.NumMembers() }

// Addrs returns where they say that they are.
func (m *Member) Addrs() (all []string) {
	for _, n := range m.list.Members() {
		all = append(all, n.Address())
	}
	return all
}

// Put writes as kOps's programs do: with the clock for a version, to a few members.
func (m *Member) Put(key, value string) {
	m.t.Helper()
	m.overwrite(key, legacy.Record{Value: value})
	message := wire.AppendPart(nil, wire.Part{Key: legacy.Channel, Data: m.encoded()})
	notified := 0
	for _, n := range m.list.Members() {
		if n.Name == m.list.LocalNode().Name || notified == tellMembers {
			continue
		}
		notified++
		if err := m.list.SendBestEffort(n, message); err != nil {
			m.t.Error(err)
		}
	}
}

type delegate struct{ m *Member }

func (d delegate) NodeMeta(int) []byte             { return []byte{} }
func (d delegate) GetBroadcasts(_, _ int) [][]byte { return nil }

func (d delegate) merge(p wire.Part) error {
	if p.Key == legacy.Channel {
		d.m.merge(p.Data)
	}
	return nil
}

func (d delegate) NotifyMsg(b []byte) {
	p, err := wire.ParsePart(b)
	if err == nil {
		err = d.merge(p)
	}
	if err != nil {
		d.m.t.Errorf("a member sends nonsense: %v", err)
	}
}

func (d delegate) LocalState(bool) []byte {
	return wire.AppendFullState(nil, wire.Part{Key: legacy.Channel, Data: d.m.encoded()})
}

func (d delegate) MergeRemoteState(b []byte, _ bool) {
	if err := wire.ScanFullState(b, d.merge); err != nil {
		d.m.t.Errorf("a member sends nonsense: %v", err)
	}
}
