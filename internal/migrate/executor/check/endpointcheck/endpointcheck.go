// Package endpointcheck tests from workers that they reach the API's endpoints, before any of them depends on those.
package endpointcheck

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// Checker checks the endpoints of one cluster.
type Checker struct {
	env         *step.Env
	floatingIPs func(context.Context) ([]netip.Addr, error)
}

// New returns a checker. floatingIPs returns the endpoints of a cluster without a load balancer; none if they do not exist yet.
func New(env *step.Env, floatingIPs func(context.Context) ([]netip.Addr, error)) Checker {
	return Checker{env, floatingIPs}
}

// Steps returns the step prove. Its pods are gone when it ends.
func (c Checker) Steps() step.Table {
	return step.Table{plan.StepProve: {Actions: c.verifyEndpoints}}
}

// Addresses returns the addresses at which workers will reach the API, or none if they do not exist yet.
func (c Checker) Addresses(ctx context.Context, w step.Snapshot) ([]netip.Addr, error) {
	if lb, ok := w.Balancer(); ok {
		return reachableAddresses(w, lb), nil
	}
	return c.floatingIPs(ctx)
}

// RequireAddresses is like [Checker.Addresses], but fails if there are none.
func (c Checker) RequireAddresses(ctx context.Context, w step.Snapshot) ([]netip.Addr, error) {
	addrs, err := c.Addresses(ctx, w)
	if err == nil && len(addrs) == 0 {
		err = fmt.Errorf("found no address of %s that nodes can reach", c.owner())
	}
	return addrs, err
}

// owner names what the endpoints belong to, for messages.
func (c Checker) owner() string {
	if c.env.Problem.ManagesFloatingIPs() {
		return "the control plane"
	}
	return "the load balancer"
}

// reachableAddresses returns a load balancer's addresses that nodes can reach: private
// ones, those in the cluster's networks, and public ones where kOps sends nodes there.
func reachableAddresses(w step.Snapshot, lb cloud.LoadBalancer) (all []netip.Addr) {
	for _, a := range lb.Addresses {
		if a.IsPrivate() || a.Is4() && kops.On(w.Spec.Cloud).WorkersGetPublicIPs || slices.ContainsFunc(w.Spec.NetworkCIDRs, func(n netip.Prefix) bool { return n.Contains(a) }) {
			all = append(all, a)
		}
	}
	return all
}

// probeRecord records the addresses that workers reached. It is stored so that a resumed run need not probe again, and
// is valid only for those addresses.
type probeRecord struct {
	Addrs []netip.Addr `json:"addresses,omitempty"`
	From  []string     `json:"from,omitempty"` // nodes
	At    time.Time    `json:"at,omitzero"`
}

// recordKey returns the state store key that records which API addresses workers have reached.
func (c Checker) recordKey() string {
	return store.Paths(c.env.Problem.Cluster).Muster("kops", "proof.json")
}

// IsVerified reports whether the current endpoints were reached from
// workers.
func (c Checker) IsVerified(ctx context.Context, w step.Snapshot) (bool, error) {
	var p probeRecord
	if err := c.env.ReadJSON(ctx, step.Record{Key: c.recordKey()}, &p); err != nil {
		return false, err
	}
	addrs, err := c.Addresses(ctx, w)
	return len(p.Addrs) > 0 && slices.Equal(p.Addrs, addrs), err
}

// Forget makes the endpoints unverified.
func (c Checker) Forget(ctx context.Context) error {
	return c.env.WriteJSON(ctx, step.Record{Key: c.recordKey()}, probeRecord{})
}

// verifyEndpoints returns the action that checks from workers that they reach the ports at every address of the load
// balancer, or at every floating IP.
func (c Checker) verifyEndpoints(ctx context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	ok, err := c.IsVerified(ctx, w)
	if err != nil || ok && !w.IncludeDone {
		return nil, err
	}
	addrs, err := c.RequireAddresses(ctx, w)
	if err != nil {
		return nil, err
	}
	lb, _ := w.Balancer()
	want, err := step.ExposureOf(w.Manifest, lb.ID)
	if err != nil {
		return nil, err
	}
	ports := append([]int{443}, step.ExposedPorts(want)...)
	return []reconcile.Action{{
		ID: "prove", What: s.Title, Timeout: Timeout(w),
		Do: func(ctx context.Context, logf func(string)) error {
			return c.ProbeFromEachGroup(ctx, addrs, ports, logf)
		},
		Abort: func(ctx context.Context) (string, error) { return "", c.RemoveProbes(ctx) },
		Gates: []reconcile.Gate{c.env.VerdictGate("workers have reached every address of "+c.owner(), time.Minute, func(ctx context.Context, w step.Snapshot) (journal.Verdict, string) {
			ok, err := c.IsVerified(ctx, w)
			switch {
			case err != nil:
				return reconcile.Undecided(err)
			case !ok:
				return journal.Fail, "no successful probe of the current addresses is recorded"
			}
			return journal.Pass, fmt.Sprintf("%s at %s", step.DescribePorts(ports), lists.Join(addrs, netip.Addr.String))
		})},
	}}, nil
}

// Timeout bounds an action that calls [Checker.ProbeFromEachGroup].
func Timeout(w step.Snapshot) time.Duration {
	return reconcile.DefaultActionTimeout + time.Duration(len(w.GroupsOf(cluster.RoleNode)))*(probeTimeout+replacementTimeout)
}

// ProbeFromEachGroup probes the ports of the addresses from one worker of each group, and stores the result.
func (c Checker) ProbeFromEachGroup(ctx context.Context, addrs []netip.Addr, ports []int, logf func(string)) error {
	w, err := c.env.Observe(ctx)
	if err != nil {
		return err
	}
	p := probeRecord{Addrs: addrs, At: time.Now().UTC().Truncate(time.Second)}
	for _, g := range w.GroupsOf(cluster.RoleNode) {
		if len(g.Living()) == 0 {
			continue // an empty group has no node to lose
		}
		node, err := c.fromWorkerOf(ctx, g, logf, func(n *corev1.Node) error { return c.probeFrom(ctx, n.Name, w.PauseImage(g.Name, n), addrs, ports) })
		if err != nil {
			return err
		}
		logf(fmt.Sprintf("%s of %s reached %s at %s", node, g.Name, step.DescribePorts(ports), lists.Join(addrs, netip.Addr.String)))
		p.From = append(p.From, node)
	}
	return c.env.WriteJSON(ctx, step.Record{Key: c.recordKey()}, p)
}
