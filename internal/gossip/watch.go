package gossip

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/gossip/legacy"
)

// peerPollInterval is how often the peers are compared: there is no notification of their changes.
const peerPollInterval = time.Second

// Watch reports changes in the meshes until ctx ends, and then returns nil. The records found at the start come first.
// It is an error if a mesh's state is not received within the given time; a connection lost later is reported and
// reopened. emit is never called concurrently.
func Watch(ctx context.Context, connectors []Connector, within time.Duration, emit func(Event)) error {
	events := make(chan Event)
	err := withLeaves(ctx, connectors, within, func(ctx context.Context, leaves []Leaf) error {
		group, ctx := errgroup.WithContext(ctx)
		for i, leaf := range leaves {
			group.Go(func() error { return watchLeaf(ctx, connectors[i].Mesh, leaf, events) })
		}
		for {
			select {
			case e := <-events:
				emit(e)
			case <-ctx.Done():
				return group.Wait()
			}
		}
	})
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// reconnectGracePeriod is how long a leaf may take to reconnect and learn of all peers before peer events are reported.
// A weave leaf reconnects every minute by itself.
const reconnectGracePeriod = 5 * time.Second

// watchLeaf compares a leaf's state with the previous one at every change, and sends the differences to events.
func watchLeaf(ctx context.Context, o Mesh, leaf Leaf, events chan<- Event) error {
	var state []legacy.Entry
	var peers []Peer
	first, connected, since := true, true, time.Time{} // when connected last changed
	timer := time.NewTicker(peerPollInterval)
	defer timer.Stop()
	for {
		changed := leaf.Changed()
		now, after, then := time.Now(), leaf.State(), leaf.Peers()
		found := recordEvents(state, after, first)
		out := make([]Event, 0, len(found))
		for _, e := range found {
			e.Source = leaf.Source(e.key)
			out = append(out, e.Event)
		}
		if is := hasConnectedPeer(then); is != connected {
			connected, since = is, now
		}
		switch {
		case first:
		case now.Sub(since) < reconnectGracePeriod:
			then = peers
		default:
			out = append(out, peerEvents(peers, then)...)
		}
		state, peers, first = after, then, false
		for _, e := range out {
			e.Time, e.Mesh = now, o
			select {
			case events <- e:
			case <-ctx.Done():
				return nil
			}
		}
		select {
		case <-changed:
		case <-timer.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// keyedEvent is an event with the key of the record that it is about.
type keyedEvent struct {
	Event
	key string
}

// recordEvents returns events for the differences between two states.
func recordEvents(before, after []legacy.Entry, first bool) (found []keyedEvent) {
	current := make(map[string]legacy.Record, len(before))
	for _, e := range before {
		current[e.Key] = e.Record
	}
	for _, e := range after {
		old, known := current[e.Key]
		if known && old == e.Record {
			continue
		}
		ev := Event{Kind: RecordChanged, From: "nothing", To: valueText(e.Record), Version: e.Version}
		switch {
		case first:
			ev.Kind, ev.From = RecordFound, ""
		case known:
			ev.From = valueText(old)
			if ev.From == ev.To {
				ev.Note = "rewritten with the same value"
			}
		}
		found = append(found, keyedEvent{ev.withKey(e.Key), e.Key})
	}
	return found
}

func hasConnectedPeer(peers []Peer) bool {
	return slices.ContainsFunc(peers, func(p Peer) bool { return p.State == Connected || p.State == Alive })
}

// peerEvents returns events for the cluster's peers that joined or went, and for losing and regaining all connections.
func peerEvents(before, after []Peer) (found []Event) {
	present := func(p Peer) bool { return !p.State.Gone() && p.State != Left && !isCommand(p.NickName) }
	old := make(map[string]Peer, len(before))
	for _, p := range before {
		old[p.ID] = p
	}
	switch was, is := hasConnectedPeer(before), hasConnectedPeer(after); {
	case was && !is:
		// All peers seem gone from here; that says nothing about them.
		return []Event{{Kind: LinkLost, Note: "no peer is connected; retrying"}}
	case !is:
		return nil
	case !was:
		found = append(found, Event{Kind: LinkRestored})
	}
	for _, p := range after {
		q, known := old[p.ID]
		delete(old, p.ID)
		switch {
		case present(p) && (!known || !present(q)):
			found = append(found, Event{Kind: PeerJoined, Name: p.Label()})
		case !present(p) && known && present(q):
			found = append(found, Event{Kind: PeerGone, Name: p.Label(), To: string(p.State)})
		}
	}
	for _, p := range before {
		if _, forgotten := old[p.ID]; forgotten && present(p) {
			found = append(found, Event{Kind: PeerGone, Name: p.Label(), To: fmt.Sprintf("forgotten, was %s", p.State)})
		}
	}
	return found
}
