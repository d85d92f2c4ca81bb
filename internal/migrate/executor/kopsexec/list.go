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
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// Reserver reserves an address for a group, in the subnet of one of its instances. It is idempotent.
type Reserver interface {
	Reserve(ctx context.Context, group, instance string) (cloud.Reservation, error)
}

// List is what a plan needs that [plan.Problem.HoldsAddresses].
type List struct {
	// Subnets reserves the addresses. Required.
	Subnets Reserver
	// Agent is the program that new nodes fetch; Cluster and Servers are filled in. Without it no leg begins that adds it.
	Agent kopshook.Config
	// Image has muster-agent as its entry point, for the control-plane nodes that there are. Without it no leg begins
	// that starts it.
	Image string
}

// inTurn joins the actions of two layouts.
func inTurn(first, second layout) layout {
	return func(ctx context.Context, w world, s plan.Planned) ([]reconcile.Action, error) {
		actions, err := first(ctx, w, s)
		if err != nil {
			return nil, err
		}
		more, err := second(ctx, w, s)
		return append(actions, more...), err
	}
}

// titled is a step's layout as part of another step.
func titled(title string, l layout) layout {
	return func(ctx context.Context, w world, s plan.Planned) ([]reconcile.Action, error) {
		s.Title = title
		return l(ctx, w, s)
	}
}

// reservations are those of the control-plane groups, by name.
type reservations map[string]cloud.Reservation

func (r reservations) addrs() (all []netip.Addr) {
	for _, group := range slices.Sorted(maps.Keys(r)) {
		all = append(all, r[group].Addr)
	}
	return all
}

func (e *Executor) reservationsKey() string {
	return store.Layout(e.Problem.Cluster).Muster("kops", "addresses.json")
}

// reserved returns none for a plan that holds no addresses.
func (e *Executor) reserved(ctx context.Context) (r reservations, err error) {
	if e.Problem.HoldsAddresses() {
		err = e.readState(ctx, e.reservationsKey(), &r)
	}
	return r, err
}

// endpoints returns the addresses that workers are to use; none while there are none.
func (e *Executor) endpoints(ctx context.Context, w world) ([]netip.Addr, error) {
	if lb, ok := w.balancer(); ok {
		return reachableAddresses(w, lb), nil
	}
	r, err := e.reserved(ctx)
	return r.addrs(), err
}

// requireEndpoints is [Executor.endpoints] for who needs some.
func (e *Executor) requireEndpoints(ctx context.Context, w world) ([]netip.Addr, error) {
	addrs, err := e.endpoints(ctx, w)
	if err == nil && len(addrs) == 0 {
		err = fmt.Errorf("found no address of %s that nodes can reach", e.front())
	}
	return addrs, err
}

// front names whose addresses workers are to use.
func (e *Executor) front() string {
	if e.Problem.HoldsAddresses() {
		return "the control plane"
	}
	return "the load balancer"
}

// holdPolicy is the name of the policy by which the control plane takes its addresses.
func (e *Executor) holdPolicy() string { return "muster-address." + e.Problem.Cluster }

// reserve returns the reservation of an address for each control-plane group, and the permission to take it. What would
// stop a later step is found here, before anything is changed.
func (e *Executor) reserve(ctx context.Context, w world, s plan.Planned) ([]reconcile.Action, error) {
	if s.Back {
		return e.unhold(ctx, w, s)
	}
	if err := e.canList(ctx, w); err != nil {
		return nil, err
	}
	r, err := e.reserved(ctx)
	if err != nil {
		return nil, err
	}
	groups, policy := w.groups(cluster.RoleControlPlane), e.holdPolicy()
	permitted := func(w world) (bool, string) {
		for _, g := range groups {
			has := func(r cloud.Role) bool { return r.Name == g.Template.Permissions && r.Policies[policy] != "" }
			if !slices.ContainsFunc(w.Cloud.Roles, has) {
				return false, "the IAM role of " + g.Name + " has no policy " + policy
			}
		}
		return true, "found the policy " + policy
	}
	if ok, _ := permitted(w); ok && len(r) == len(groups) && !w.begun {
		return nil, nil
	}
	return []reconcile.Action{{
		ID: "reserve", What: s.Title,
		Do:    func(ctx context.Context, say func(string)) error { return e.reserveFor(ctx, groups, policy, say) },
		Gates: []reconcile.Gate{e.boolGate("the control plane's IAM role has the policy for floating IPs", time.Minute, permitted)},
	}}, nil
}

func (e *Executor) reserveFor(ctx context.Context, groups []cloud.Group, policy string, say func(string)) error {
	all, terms := reservations{}, iam.Terms{Cluster: e.Problem.Cluster}
	roles := map[string]bool{}
	for _, g := range groups {
		living := g.Living()
		if len(living) == 0 {
			return fmt.Errorf("%s has no running instance, so its subnet is unknown; resume when it has one", g.Name)
		}
		r, err := e.List.Subnets.Reserve(ctx, g.Name, living[0].ID)
		if err != nil {
			return err
		}
		say(fmt.Sprintf("reserved the floating IP %s in %s for %s", r.Addr, r.Subnet, g.Name))
		all[g.Name], roles[g.Template.Permissions] = r, true
		terms.Partition, terms.Region, terms.Subnets = r.Partition, r.Region, append(terms.Subnets, r.Subnet)
	}
	document, err := iam.JSON(iam.PolicyOf([]iam.Need{iam.HoldNeed(terms)}))
	if err != nil {
		return err
	}
	for role := range roles {
		say("adding the policy " + policy + " to IAM role " + role)
		if err := e.Infrastructure.PutPolicy(ctx, role, policy, string(document)); err != nil {
			return err
		}
	}
	return e.writeState(ctx, e.reservationsKey(), all)
}

// canList repeats the checks of the plan, which an earlier release may have made, and tries the edit of the instance groups.
func (e *Executor) canList(ctx context.Context, w world) error {
	if blockers := plan.ListBlockers(w.Spec, w.Cloud); len(blockers) > 0 {
		return errors.New(strings.Join(append(blockers, plan.ListAdvice), "; "))
	}
	if err := e.refuseClusterConflicts(ctx); err != nil {
		return err
	}
	if !e.List.Agent.HasBinary() {
		return nil // a dry run may do without
	}
	_, err := e.unedited(ctx, w, groupEdit(e.withAgent).with([]netip.Addr{netip.MustParseAddr("192.0.2.1")})) // any address will do
	return err
}

// reachableAddresses returns a load balancer's addresses that nodes can reach: private
// ones, those in the cluster's networks, and public ones where kOps sends nodes there.
func reachableAddresses(w world, lb cloud.LoadBalancer) (all []netip.Addr) {
	for _, a := range lb.Addresses {
		if a.IsPrivate() || a.Is4() && kops.On(w.Spec.Cloud).Public || slices.ContainsFunc(w.Spec.NetworkCIDRs, func(n netip.Prefix) bool { return n.Contains(a) }) {
			all = append(all, a)
		}
	}
	return all
}
