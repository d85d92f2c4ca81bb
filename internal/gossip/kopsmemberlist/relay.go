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
	"github.com/muster-dev/muster/internal/timing"
)

// relayDelay is how long changes are batched, on average, before they are relayed. Muster's members relay because
// kOps's do not, and send their own changes to only a few members: the last member gets a change in an exchange of full
// states, more than a minute later.
const relayDelay = 200 * time.Millisecond

// requestRelay asks relayLoop to pass on the state.
func (n *Node) requestRelay() { notify.Send(n.relayRequested) }

// relayLoop passes on received changes until ctx ends.
func (n *Node) relayLoop(ctx context.Context, ml *hashicorp.Memberlist) {
	var sends sync.WaitGroup
	defer sends.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.relayRequested:
		}
		if timing.Sleep(ctx, rand.N(2*relayDelay)) != nil {
			return
		}
		n.mu.Lock()
		message, others := n.shared.encodeBroadcast(), n.otherMembersLocked()
		n.mu.Unlock()
		if len(message) <= maxPacket {
			n.queue.QueueBroadcast(broadcast(message))
		}
		for _, m := range relayTargets(n.cfg.NodeName, others) {
			if len(message) <= maxPacket {
				n.countSendResult(m, ml.SendBestEffort(&m.node, message))
				continue
			}
			sends.Go(func() {
				select {
				case n.slots <- struct{}{}:
					n.countSendResult(m, ml.SendReliable(&m.node, message))
					<-n.slots
				case <-ctx.Done():
				}
			})
		}
	}
}

// relayTargets returns the members to relay to. In the ring of all members ordered by name, those are the kOps members
// between self and the next Muster member, and the Muster members at distances 1, 2, 4 ... If every Muster member does
// the same, a change reaches all members, and each kOps member once.
func relayTargets(self string, others []member) (to []member) {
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
