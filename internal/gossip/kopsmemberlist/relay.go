package kopsmemberlist

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	hashicorp "github.com/hashicorp/memberlist"

	"github.com/muster-dev/muster/internal/node/notify"
)

// The original does not pass on what it hears, and tells a few members of its own changes: the last hears of them in an exchange of full
// states, more than a minute later. So members of this kind pass on what was new to them, a little later: relayDelay is how long news are
// collected, on average.
const relayDelay = 200 * time.Millisecond

// noteNews asks keepRelaying to pass on the state.
func (n *Node) noteNews() { notify.Send(n.news) }

// keepRelaying passes on what was new here, until ctx ends.
func (n *Node) keepRelaying(ctx context.Context, ml *hashicorp.Memberlist) {
	var sends sync.WaitGroup
	defer sends.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.news:
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(rand.N(2 * relayDelay)):
		}
		n.mu.Lock()
		message, others := n.shared.encodeBroadcast(), n.othersLocked()
		n.mu.Unlock()
		if len(message) <= maxPacket {
			n.queue.QueueBroadcast(broadcast(message))
		}
		for _, m := range relays(n.cfg.NodeName, others) {
			if len(message) <= maxPacket {
				n.count(m, ml.SendBestEffort(&m.node, message))
				continue
			}
			sends.Go(func() {
				select {
				case n.slots <- struct{}{}:
					n.count(m, ml.SendReliable(&m.node, message))
					<-n.slots
				case <-ctx.Done():
				}
			})
		}
	}
}

// relays returns the members to tell. In a ring of all, ordered by name, those are the originals between self and the next of this kind, and
// of this kind those that follow at distances of 1, 2, 4 ... If each does the same, news reach all, and each original once.
func relays(self string, others []member) (to []member) {
	first, _ := slices.BinarySearchFunc(others, self, func(m member, name string) int { return strings.Compare(m.node.Name, name) })
	var ours []member
	for _, m := range slices.Concat(others[first:], others[:first]) {
		if strings.HasSuffix(m.node.Name, relaySuffix) {
			ours = append(ours, m)
		} else if len(ours) == 0 {
			to = append(to, m)
		}
	}
	for distance := 1; distance <= len(ours); distance *= 2 {
		to = append(to, ours[distance-1])
	}
	return to
}
