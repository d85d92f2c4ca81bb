package kopsexec

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/roll/health"
)

// probeRecord records the addresses that workers reached. It is stored so that a resumed run need not probe again, and
// is valid only for those addresses.
type probeRecord struct {
	Addrs []netip.Addr `json:"addresses,omitempty"`
	From  []string     `json:"from,omitempty"` // nodes
	At    time.Time    `json:"at,omitzero"`
}

// verifiedEndpointsStoreKey returns the state store key that records which API addresses workers have reached.
func (e *Executor) verifiedEndpointsStoreKey() string {
	return store.Paths(e.Problem.Cluster).Muster("kops", "proof.json")
}

// endpointsVerified reports whether the current endpoints were reached from
// workers.
func (e *Executor) endpointsVerified(ctx context.Context, seen *observe.Cluster) (bool, error) {
	var p probeRecord
	if err := e.readJSONFromStateStore(ctx, e.verifiedEndpointsStoreKey(), &p); err != nil {
		return false, err
	}
	addrs, err := e.endpoints(ctx, snapshot{Cluster: seen})
	return len(p.Addrs) > 0 && slices.Equal(p.Addrs, addrs), err
}

// verifyEndpoints returns the action that checks from workers that they reach the ports at every address of the load
// balancer, or at every floating IP.
func (e *Executor) verifyEndpoints(ctx context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
	ok, err := e.endpointsVerified(ctx, w.Cluster)
	if err != nil || ok && !w.includeDone {
		return nil, err
	}
	addrs, err := e.requireEndpoints(ctx, w)
	if err != nil {
		return nil, err
	}
	lb, _ := w.balancer()
	want, err := exposureOf(w.Manifest, lb.ID)
	if err != nil {
		return nil, err
	}
	ports := append([]int{443}, exposedPorts(want)...)
	return []reconcile.Action{{
		ID: "prove", What: s.Title, Timeout: 10 * time.Minute,
		Do: func(ctx context.Context, logf func(string)) error {
			return e.probeFromEachGroup(ctx, addrs, ports, logf)
		},
		Abort: func(ctx context.Context) (string, error) { return "", e.removeProbes(ctx) },
		Gates: []reconcile.Gate{e.verdictGate("workers have reached every address of "+e.endpointsOwner(), time.Minute, func(ctx context.Context, w snapshot) (journal.Verdict, string) {
			ok, err := e.endpointsVerified(ctx, w.Cluster)
			switch {
			case err != nil:
				return journal.Unknown, err.Error()
			case !ok:
				return journal.Fail, "no successful probe of the current addresses is recorded"
			}
			return journal.Pass, fmt.Sprintf("%s at %s", portList(ports), lists.Join(addrs, netip.Addr.String))
		})},
	}}, nil
}

// portList returns "port 3988" or "ports 443 and 3988".
func portList(ports []int) string {
	if len(ports) == 1 {
		return "port " + strconv.Itoa(ports[0])
	}
	texts := lists.Map(ports, strconv.Itoa)
	return "ports " + strings.Join(texts[:len(texts)-1], ", ") + " and " + texts[len(texts)-1]
}

// probeFromEachGroup probes the ports of the addresses from one worker of each group, and stores the result.
func (e *Executor) probeFromEachGroup(ctx context.Context, addrs []netip.Addr, ports []int, logf func(string)) error {
	w, err := e.observe(ctx)
	if err != nil {
		return err
	}
	p := probeRecord{Addrs: addrs, At: time.Now().UTC().Truncate(time.Second)}
	nodes, err := e.listNodes(ctx)
	if err != nil {
		return err
	}
	for _, g := range w.groups(cluster.RoleNode) {
		living := g.Living()
		if len(living) == 0 {
			continue // an empty group has no node to lose
		}
		at := slices.IndexFunc(living, func(i cloud.Instance) bool {
			n := nodes.forInstance(i)
			return n != nil && health.NodeProblem(n) == "" && !n.Spec.Unschedulable
		})
		if at < 0 {
			return fmt.Errorf("no worker of %s is Ready and schedulable, so the probe pods cannot run there", g.Name)
		}
		node := nodes.forInstance(living[at])
		if err := e.probeFrom(ctx, node.Name, w.pauseImage(g.Name, node), addrs, ports); err != nil {
			return fmt.Errorf("from %s of %s: %w", node.Name, g.Name, err)
		}
		logf(fmt.Sprintf("%s of %s reached %s at %s", node.Name, g.Name, portList(ports), lists.Join(addrs, netip.Addr.String)))
		p.From = append(p.From, node.Name)
	}
	return e.writeJSONToStateStore(ctx, e.verifiedEndpointsStoreKey(), p)
}
