package kopsmemberlist

import (
	"context"
	"sync"
	"time"

	hashicorp "github.com/hashicorp/memberlist"

	"github.com/muster-dev/muster/internal/gossip/legacy"
)

// maxPacket is the largest message sent in packets, in bytes: half of what fits, as in kOps.
const maxPacket = packetSize / 2

// maxSends bounds concurrent sends over TCP.
const maxSends = 16

// newMemberWindow is how long after a write a new member is sent it. It may have fetched the full state just before
// from a member that did not have the write yet and will not pass it on.
const newMemberWindow = 10 * time.Second

// sendLoop sends our writes to every member, until ctx ends.
func (n *Node) sendLoop(ctx context.Context, ml *hashicorp.Memberlist) {
	var sends sync.WaitGroup
	defer sends.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.wake:
		}
		message, to := n.nextBroadcast(time.Now())
		if len(to) == 0 {
			continue
		}
		if len(message) > maxPacket {
			for _, m := range to {
				if n.startSend(m) {
					sends.Go(func() { n.sendUntilCurrent(ctx, ml, m) })
				}
			}
		} else {
			n.queue.QueueBroadcast(broadcast(message))
			for _, m := range to {
				n.countSendResult(m, ml.SendBestEffort(&m.node, message))
			}
		}
		n.mu.Lock()
		n.dispatching = false
		n.flushed.WakeIf(n.isFlushed)
		n.mu.Unlock()
	}
}

// nextBroadcast returns the message to send, and the members to send it to. Without members it stays unsent.
func (n *Node) nextBroadcast(now time.Time) (message []byte, to []member) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.unsent && now.Sub(n.wroteAt) > newMemberWindow {
		return nil, nil
	}
	for _, m := range n.otherMembersLocked() {
		if m.sentRevision < n.revision {
			m.sentRevision = n.revision
			n.members[m.node.Name] = m
			to = append(to, m)
		}
	}
	if len(to) > 0 {
		n.unsent, n.dispatching = false, true
		message = n.shared.encodeBroadcast()
	}
	return message, to
}

// startSend reports whether to send to m. It returns false while a send to it is under way, which will continue with
// the latest state.
func (n *Node) startSend(m member) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.sending[m.node.Name] {
		return false
	}
	n.sending[m.node.Name] = true
	return true
}

// sendUntilCurrent sends the state over TCP until m has the latest, or a send fails.
func (n *Node) sendUntilCurrent(ctx context.Context, ml *hashicorp.Memberlist, m member) {
	for {
		select {
		case n.slots <- struct{}{}:
		case <-ctx.Done():
			n.finishSend(m, 0, true)
			return
		}
		n.mu.Lock()
		revision, message := n.revision, n.shared.encodeBroadcast()
		n.mu.Unlock()
		err := ml.SendReliable(&m.node, message)
		<-n.slots
		n.countSendResult(m, err)
		if n.finishSend(m, revision, ctx.Err() != nil) {
			return
		}
	}
}

// finishSend ends the send to m and returns true if m has been sent the latest revision, or if giveUp is set.
func (n *Node) finishSend(m member, revision uint64, giveUp bool) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !giveUp && revision != n.revision {
		return false
	}
	delete(n.sending, m.node.Name)
	n.flushed.WakeIf(n.isFlushed)
	return true
}

func (n *Node) countSendResult(m member, err error) {
	if err != nil {
		n.mu.Lock()
		n.shared.stats.Unsent++
		n.mu.Unlock()
		n.log.Debug("cannot send a change to a member; the next state exchange will deliver it", "member", m.node.Name, "addr", m.addr, "error", err)
	}
}

// isFlushed reports whether there are other members and no write waits to be sent to them. The caller holds mu.
func (n *Node) isFlushed() bool {
	return len(n.otherMembersLocked()) > 0 && !n.unsent && !n.dispatching && len(n.sending) == 0
}

// broadcast is the state queued for gossip. A later one replaces it, because it contains all of it.
type broadcast []byte

var _ hashicorp.NamedBroadcast = broadcast(nil)

func (b broadcast) Name() string    { return legacy.Channel }
func (b broadcast) Message() []byte { return b }
func (b broadcast) Finished()       {}

func (b broadcast) Invalidates(other hashicorp.Broadcast) bool {
	_, ok := other.(broadcast)
	return ok
}
