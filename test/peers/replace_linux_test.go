//go:build binaries && full

package peers

import (
	"fmt"
	"testing"
	"time"
)

// The workers would not find the new node by themselves: protokube lists its seeds once an hour.
//
// The test compares when the last worker receives the address. When it then writes its hosts file depends only on the
// phase of its own timer, so that time is logged but not compared.
func TestWorkersFollowAReplacedControlPlaneNodeNoLaterThanUnderProtokube(t *testing.T) {
	t.Parallel()
	// jitter is the difference that scheduling causes between two equal clusters on a busy machine.
	const jitter = 500 * time.Millisecond
	for _, p := range []protocol{weave, memberlist} {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			theirs, ours := newCluster(t, p), newCluster(t, p)
			startWithProtokubeWorkers(theirs, ours)
			underProtokube, underMuster := theirs.replaceControlPlane(protokube135), ours.replaceControlPlane(musterPeer)
			awaitChanges(timeout, underMuster)
			awaitChanges(2*kopsInterval, underProtokube) // on memberlist it can take minutes
			t.Logf("under protokube: %s", underProtokube.describe())
			t.Logf("under muster-peer: %s", underMuster.describe())
			if !underMuster.complete() || underMuster.gossipTime() > underProtokube.gossipTime()+jitter {
				t.Error("the workers have the new address later under muster-peer")
			}
		})
	}
}

// gossipTime returns the time from dns-controller's write until the last worker received it.
func (c *change) gossipTime() time.Duration { return c.lastReceived().Sub(c.publishedAt(c.began)) }

func (c *change) describe() string {
	text := fmt.Sprintf("the last worker received the address %.3f s after dns-controller's write, and had it in its hosts file %.1f s after the node's start",
		c.gossipTime().Seconds(), c.lastWritten().Sub(c.began).Seconds())
	if !c.complete() {
		text += fmt.Sprintf(" (lower bounds: %d of %d workers still lack it)", len(c.waiting), len(c.targets))
	}
	return text
}

func startWithProtokubeWorkers(clusters ...*cluster) {
	const workers = 5
	for _, c := range clusters {
		c.startControlPlane(protokube135)
	}
	for range workers {
		next := time.Now().Add(kopsInterval / workers)
		for _, c := range clusters {
			c.launch(worker).start(protokube135)
		}
		time.Sleep(time.Until(next))
	}
	for _, c := range clusters {
		c.awaitAllHosts(c.api, c.nodes[0].addr)
	}
}

// replaceControlPlane terminates the only control-plane node, and starts another with dns-controller on it.
func (c *cluster) replaceControlPlane(k kind) *change {
	old := c.nodes[0]
	old.terminate()
	n := c.launch(controlPlane)
	replaced := c.expectChange(n.addr, c.nodes[:len(c.nodes)-1])
	n.start(k)
	c.movePod(c.api, old.addr, n.addr)
	c.startDNSController(n, "1.35")
	return replaced
}
