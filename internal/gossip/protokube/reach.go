package protokube

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/timing"
)

// ProblemIsolated is the problem in the status of a node that reaches no peer on another node, although the cluster may
// have one. A peer on the node itself, such as dns-controller, does not count.
const ProblemIsolated = "no peer on another node is reachable; keeping the last good addresses"

const (
	// The time between two checks that the control plane is within reach. A longer one while it is keeps an idle peer asleep.
	reachInterval = 10 * time.Second
	lostInterval  = 2 * time.Second

	lookupTimeout = 2 * time.Minute

	// The time between two lookups of the control plane while it is out of reach; see lookupDelay.
	minLookupDelay     = 4 * time.Second
	lookupDelayPerNode = 2 * time.Second
	maxLookupDelay     = time.Hour
	assumedNodes       = 15 // until this node has reached the control plane and could count them
	countInterval      = time.Minute

	maxProbes    = 16 // workers whose gossip port is probed in one lookup
	probeTimeout = 3 * time.Second
)

// isIsolated reports whether this node reaches no other gossip peer although there may be one.
func (d *daemon) isIsolated() bool {
	own := d.cfg.ownAddrs()
	return !d.mesh.Reaches(own.lacks) && d.expectsPeers(own)
}

// expectsPeers reports whether another node of the cluster may gossip. It does not query the cloud, and is true until the cloud has
// answered.
func (d *daemon) expectsPeers(own addrSet) bool {
	if d.cfg.instances == nil {
		return !d.cfg.isOnlySeed(context.Background())
	}
	controlPlane, ok := d.cfg.instances.controlPlane.last()
	if !ok || slices.ContainsFunc(controlPlane, own.lacks) {
		return true
	}
	workers, ok := d.cfg.instances.workers.last()
	return !ok || len(workers) > 0 && !d.noWorkerGossips.Load()
}

// followControlPlane asks the cloud for seeds again whenever the control plane is out of reach, until ctx ends. The
// meshes themselves do that once an hour, as long as they have any peer.
func (d *daemon) followControlPlane(ctx context.Context) {
	seeds := d.lookUpSeeds(ctx, nil)
	own := d.cfg.ownAddrs()
	nodes := assumedNodes
	var counted, lost, next time.Time
	for {
		wait := lostInterval
		switch now := time.Now(); {
		case d.reachesControlPlane(own) && d.cfg.instances.problems() == nil:
			lost, wait = time.Time{}, reachInterval
			if now.Sub(counted) >= countInterval {
				nodes, counted = d.countReachableNodes(), now
			}
		case lost.IsZero():
			// All workers notice at the same time.
			lost, next = now, now.Add(rand.N(lookupDelay(nodes, 0)))
		case !now.Before(next):
			seeds, own = d.lookUpSeeds(ctx, seeds), d.cfg.ownAddrs()
			delay := lookupDelay(max(nodes, d.countReachableNodes()), now.Sub(lost))
			next = time.Now().Add(delay/2 + rand.N(delay))
		}
		if timing.Sleep(ctx, wait) != nil {
			return
		}
	}
}

func (d *daemon) countReachableNodes() int { return len(d.mesh.View().Members) + 1 }

// lookupDelay returns the average time between the lookups of one of this many nodes, which has not reached the control plane for
// this long. The first worker that finds the control plane connects all, so together they make one lookup every two seconds, whatever their
// number: the new control-plane node needs the account's API quota too.
func lookupDelay(nodes int, outage time.Duration) time.Duration {
	return min(max(minLookupDelay, time.Duration(nodes)*lookupDelayPerNode, outage/60), maxLookupDelay)
}

// reachesControlPlane reports whether a worker reaches a control-plane node, or a control-plane node any other node, if there is one.
func (d *daemon) reachesControlPlane(own addrSet) bool {
	controlPlane, _ := d.cfg.instances.controlPlane.last()
	if slices.ContainsFunc(controlPlane, own.has) {
		return d.mesh.Reaches(own.lacks) || !d.expectsPeers(own)
	}
	return d.mesh.Reaches(func(a netip.Addr) bool { return slices.Contains(controlPlane, a) })
}

// lookUpSeeds returns the current seeds, and passes them to the meshes if they differ from before.
func (d *daemon) lookUpSeeds(ctx context.Context, before []netip.AddrPort) []netip.AddrPort {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	seeds, err := d.cfg.querySeeds(ctx)
	if err != nil {
		return before // the status reports it
	}
	if !slices.Equal(seeds, before) {
		d.mesh.Reseed()
	}
	// kOps 1.36 runs no protokube on workers that have the API's address in their configuration (v1.36.2:nodeup/pkg/model/protokube.go:48).
	if workers, _ := d.cfg.instances.workers.last(); !d.cfg.allGossip && len(workers) > 0 {
		d.noWorkerGossips.Store(!d.mesh.Reaches(d.cfg.ownAddrs().lacks) && allRefuse(ctx, workers, d.cfg.Primary.Listen.Port(), d.dial))
	}
	return seeds
}

// allRefuse reports whether a sample of the addresses all refuse TCP connections to a port. A timeout is no refusal: a firewall may hide a
// peer.
func allRefuse(ctx context.Context, addrs []netip.Addr, port uint16, dial dialFunc) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var probes errgroup.Group
	for _, i := range rand.Perm(len(addrs))[:min(len(addrs), maxProbes)] {
		probes.Go(func() error {
			conn, err := dial(ctx, "tcp", netip.AddrPortFrom(addrs[i], port).String())
			switch {
			case err == nil:
				return errors.Join(errPortOpen, conn.Close())
			case errors.Is(err, syscall.ECONNREFUSED):
				return nil
			}
			return err
		})
	}
	return probes.Wait() == nil
}

type dialFunc func(ctx context.Context, network, addr string) (net.Conn, error)

var errPortOpen = errors.New("the port is open")
