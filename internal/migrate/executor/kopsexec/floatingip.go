package kopsexec

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/kopshook"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// Reserver reserves an address for a group, in the subnet of one of its instances. It is idempotent.
type Reserver interface {
	Reserve(ctx context.Context, group, instance string) (cloud.Reservation, error)
}

// FloatingIPConfig configures a plan that uses floating IPs instead of a load balancer.
type FloatingIPConfig struct {
	// Subnets reserves the addresses. Required.
	Subnets Reserver
	// Agent is the binary that new nodes download; the executor sets Cluster and Servers. Without it, a pass that
	// installs the agent does not start.
	Agent kopshook.Config
	// Image has muster-agent as its entry point, and runs on the existing control-plane nodes. Without it, a pass that
	// needs the DaemonSet does not start.
	Image string
}

func concatActions(first, second actionsFunc) actionsFunc {
	return func(ctx context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
		actions, err := first(ctx, w, s)
		if err != nil {
			return nil, err
		}
		more, err := second(ctx, w, s)
		return append(actions, more...), err
	}
}

// withTitle overrides the title, for actions that run as part of another step.
func withTitle(title string, l actionsFunc) actionsFunc {
	return func(ctx context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
		s.Title = title
		return l(ctx, w, s)
	}
}

// reservations maps each control-plane group's name to its floating IP.
type reservations map[string]cloud.Reservation

func (r reservations) floatingIPsInGroupOrder() (all []netip.Addr) {
	for _, group := range slices.Sorted(maps.Keys(r)) {
		all = append(all, r[group].Addr)
	}
	return all
}

func (e *Executor) floatingIPReservationsStoreKey() string {
	return store.Paths(e.Problem.Cluster).Muster("kops", "addresses.json")
}

// readReservations returns each control-plane group's floating IP from the state store; none if the plan uses none.
func (e *Executor) readReservations(ctx context.Context) (r reservations, err error) {
	if e.Problem.ManagesFloatingIPs() {
		err = e.readJSONFromStateStore(ctx, e.floatingIPReservationsStoreKey(), &r)
	}
	return r, err
}

// endpoints returns the addresses at which workers will reach the API, or none if they do not exist yet.
func (e *Executor) endpoints(ctx context.Context, w snapshot) ([]netip.Addr, error) {
	if lb, ok := w.balancer(); ok {
		return reachableAddresses(w, lb), nil
	}
	r, err := e.readReservations(ctx)
	return r.floatingIPsInGroupOrder(), err
}

// requireEndpoints is like [Executor.endpoints], but fails if there are none.
func (e *Executor) requireEndpoints(ctx context.Context, w snapshot) ([]netip.Addr, error) {
	addrs, err := e.endpoints(ctx, w)
	if err == nil && len(addrs) == 0 {
		err = fmt.Errorf("found no address of %s that nodes can reach", e.endpointsOwner())
	}
	return addrs, err
}

// endpointsOwner names what the endpoints belong to, for messages.
func (e *Executor) endpointsOwner() string {
	if e.Problem.ManagesFloatingIPs() {
		return "the control plane"
	}
	return "the load balancer"
}

func (e *Executor) floatingIPIAMPolicyName() string {
	return "muster-address." + e.Problem.Cluster
}

// reserveFloatingIPs returns the action that reserves a floating IP for each control-plane group and grants the
// permission to claim it. It first checks for anything that would block a later step.
func (e *Executor) reserveFloatingIPs(ctx context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
	if s.Reverts {
		return e.rollBackFloatingIPs(ctx, w, s)
	}
	if err := e.checkFloatingIPBlockers(ctx, w); err != nil {
		return nil, err
	}
	r, err := e.readReservations(ctx)
	if err != nil {
		return nil, err
	}
	groups, policy := w.groups(cluster.RoleControlPlane), e.floatingIPIAMPolicyName()
	permitted := func(w snapshot) (bool, string) {
		for _, g := range groups {
			has := func(r cloud.Role) bool { return r.Name == g.Template.Permissions && r.Policies[policy] != "" }
			if !slices.ContainsFunc(w.Cloud.Roles, has) {
				return false, "the IAM role of " + g.Name + " has no policy " + policy
			}
		}
		return true, "found the policy " + policy
	}
	if ok, _ := permitted(w); ok && len(r) == len(groups) && !w.includeDone {
		return nil, nil
	}
	return []reconcile.Action{{
		ID: "reserve", What: s.Title,
		Do: func(ctx context.Context, logf func(string)) error {
			return e.reserveIPsAndAddIAMPolicy(ctx, groups, policy, logf)
		},
		Gates: []reconcile.Gate{e.boolGate("the control plane's IAM role has the policy for floating IPs", time.Minute, permitted)},
	}}, nil
}

func (e *Executor) reserveIPsAndAddIAMPolicy(ctx context.Context, groups []cloud.Group, policy string, logf func(string)) error {
	all, terms := reservations{}, iam.Terms{Cluster: e.Problem.Cluster}
	roles := map[string]bool{}
	for _, g := range groups {
		living := g.Living()
		if len(living) == 0 {
			return fmt.Errorf("%s has no running instance, so its subnet is unknown; resume when it has one", g.Name)
		}
		r, err := e.FloatingIPs.Subnets.Reserve(ctx, g.Name, living[0].ID)
		if err != nil {
			return err
		}
		logf(fmt.Sprintf("reserved the floating IP %s in %s for %s", r.Addr, r.Subnet, g.Name))
		all[g.Name], roles[g.Template.Permissions] = r, true
		terms.Partition, terms.Region, terms.Subnets = r.Partition, r.Region, append(terms.Subnets, r.Subnet)
	}
	document, err := iam.JSON(iam.PolicyOf([]iam.Need{iam.FloatingIPNeed(terms)}))
	if err != nil {
		return err
	}
	for role := range roles {
		logf("adding the policy " + policy + " to IAM role " + role)
		if err := e.Infrastructure.PutPolicy(ctx, role, policy, string(document)); err != nil {
			return err
		}
	}
	return e.writeJSONToStateStore(ctx, e.floatingIPReservationsStoreKey(), all)
}

// checkFloatingIPBlockers repeats the planner's checks, since an earlier release may have made the plan, and dry-runs
// the edit of the instance groups.
func (e *Executor) checkFloatingIPBlockers(ctx context.Context, w snapshot) error {
	if blockers := problem.FloatingIPBlockers(w.Spec, w.Cloud); len(blockers) > 0 {
		return errors.New(strings.Join(append(blockers, problem.FloatingIPAdvice), "; "))
	}
	if err := e.refuseClusterConflicts(ctx); err != nil {
		return err
	}
	if !e.FloatingIPs.Agent.HasBinary() {
		return nil // a dry run may do without
	}
	_, err := e.pendingEdits(ctx, w, groupEdit(e.withAgent).bind([]netip.Addr{netip.MustParseAddr("192.0.2.1")})) // any address will do
	return err
}

// reachableAddresses returns a load balancer's addresses that nodes can reach: private
// ones, those in the cluster's networks, and public ones where kOps sends nodes there.
func reachableAddresses(w snapshot, lb cloud.LoadBalancer) (all []netip.Addr) {
	for _, a := range lb.Addresses {
		if a.IsPrivate() || a.Is4() && kops.On(w.Spec.Cloud).WorkersGetPublicIPs || slices.ContainsFunc(w.Spec.NetworkCIDRs, func(n netip.Prefix) bool { return n.Contains(a) }) {
			all = append(all, a)
		}
	}
	return all
}
