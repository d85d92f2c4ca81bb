package gossip

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/node/notify"
	"github.com/muster-dev/muster/internal/timing"
)

// tieCheckDelays are the waits between checks for ties after a write, which may at first still be spreading. Versions
// count seconds, and of two values written in one second each peer keeps the first that it receives. That causes no
// change notification, so the maintainer has to poll.
var tieCheckDelays = []time.Duration{time.Second, 5 * time.Second, 30 * time.Second}

// noteWrite signals that a record was written, which starts the checks for peers with another value of its version.
func (k *maintainer) noteWrite() {
	notify.Send(k.wrote)
}

// runTieChecks calls resolveTies several times after each write, until ctx ends.
func (k *maintainer) runTieChecks(ctx context.Context) error {
	if k.connector.Reader == nil {
		return nil // peers cannot be read
	}
	for {
		select {
		case <-k.wrote:
		case <-ctx.Done():
			return nil
		}
		for _, wait := range tieCheckDelays {
			if timing.Sleep(ctx, wait) != nil {
				return nil
			}
			if k.alive.isUp() {
				k.resolveTies(ctx)
			}
		}
	}
}

// resolveTies rewrites the records for which a peer has a different value with the same version.
func (k *maintainer) resolveTies(ctx context.Context) {
	current := k.leaf.State()
	for key, label := range k.findTies(ctx, current) {
		if versionOf(k.leaf.State(), key) != versionOf(current, key) {
			continue // rewritten in the meantime
		}
		i := slices.IndexFunc(k.records, func(g *maintainedRecord) bool { return g.change.Key == key })
		write, cancel := context.WithTimeout(ctx, k.timeout)
		err := k.leaf.Renew(write, key)
		cancel()
		note := fmt.Sprintf("%s kept a different value that was written in the same second", label)
		if err != nil {
			note += fmt.Sprintf("; rewritten, but not sent to any peer yet: %v", err)
		}
		if err := k.emitEvent(ctx, k.records[i], Event{Kind: Republished, To: k.records[i].change.To, Version: versionOf(k.leaf.State(), key), Note: note}); err != nil {
			return // ctx has ended
		}
	}
}

// findTies returns the maintained keys for which a peer has a different value with our version, each mapped to such a
// peer.
func (k *maintainer) findTies(ctx context.Context, current []legacy.Entry) map[string]string {
	at := slices.Clone(k.connector.Seeds)
	for _, p := range k.leaf.Peers() {
		if p.Addr.IsValid() && !p.State.Gone() && !slices.Contains(at, p.Addr) && len(at) < maxPolled {
			at = append(at, p.Addr)
		}
	}
	found := make(map[string]string)
	var mu sync.Mutex // guards found
	var group sync.WaitGroup
	slots := make(chan struct{}, maxReads)
	for _, addr := range at {
		slots <- struct{}{}
		group.Go(func() {
			defer func() { <-slots }()
			for _, key := range k.findTiesAt(ctx, addr, current) {
				mu.Lock()
				found[key] = addr.String()
				mu.Unlock()
			}
		})
	}
	group.Wait()
	return found
}

// findTiesAt returns the maintained keys for which the peer at addr has another value with the same version as ours.
func (k *maintainer) findTiesAt(ctx context.Context, addr netip.AddrPort, current []legacy.Entry) (keys []string) {
	ctx, cancel := context.WithTimeout(ctx, visitTimeout)
	defer cancel()
	view, err := k.connector.Reader.Read(ctx, addr)
	if err != nil {
		return nil // the peer gets the next write like the others
	}
	for _, g := range k.records {
		key := g.change.Key
		ours := slices.ContainsFunc(current, func(e legacy.Entry) bool { return e.Key == key && g.change.isAppliedIn(e.Record) })
		theirs := slices.ContainsFunc(view.State, func(e legacy.Entry) bool {
			return e.Key == key && e.Version == versionOf(current, key) && !g.change.isAppliedIn(e.Record)
		})
		if ours && theirs {
			keys = append(keys, key)
		}
	}
	return keys
}

// versionOf returns the version of the gossip record at key, or 0 if there is none.
func versionOf(entries []legacy.Entry, key string) uint64 {
	entry, _ := lists.Find(entries, func(e legacy.Entry) bool { return e.Key == key })
	return entry.Version
}
