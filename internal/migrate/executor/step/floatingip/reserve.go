package floatingip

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
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
)

// reservations maps each control-plane group's name to its floating IP.
type reservations map[string]cloud.Reservation

// Addresses returns the floating IPs, in the order of the instance groups' names; none if the plan uses none, or before they are reserved.
func Addresses(ctx context.Context, env *step.Env) (all []netip.Addr, _ error) {
	r, err := manager{env: env}.readReservations(ctx)
	for _, group := range slices.Sorted(maps.Keys(r)) {
		all = append(all, r[group].Addr)
	}
	return all, err
}

func (f manager) reservationsKey() string {
	return store.Paths(f.env.Problem.Cluster).Muster("kops", "addresses.json")
}

// readReservations returns each control-plane group's floating IP from the state store; none if the plan uses none.
func (f manager) readReservations(ctx context.Context) (r reservations, err error) {
	if f.env.Problem.ManagesFloatingIPs() {
		err = f.env.ReadJSON(ctx, step.Record{Key: f.reservationsKey()}, &r)
	}
	return r, err
}

func (f manager) policyName() string {
	return cluster.FloatingIPPolicyName(f.env.Problem.Cluster)
}

// reserve returns the action that reserves a floating IP for each control-plane group and grants the
// permission to claim it. It first checks for anything that would block a later step.
func (f manager) reserve(ctx context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	if s.Reverts {
		return f.rollBack(ctx, w, s)
	}
	if err := f.checkBlockers(ctx, w); err != nil {
		return nil, err
	}
	r, err := f.readReservations(ctx)
	if err != nil {
		return nil, err
	}
	groups, policy := w.GroupsOf(cluster.RoleControlPlane), f.policyName()
	permitted := func(w step.Snapshot) (bool, string) {
		for _, g := range groups {
			has := func(r cloud.Role) bool { return r.Name == g.Template.Permissions && r.Policies[policy] != "" }
			if !slices.ContainsFunc(w.Cloud.Roles, has) {
				return false, "the IAM role of " + g.Name + " has no policy " + policy
			}
		}
		return true, "found the policy " + policy
	}
	if ok, _ := permitted(w); ok && len(r) == len(groups) && !w.IncludeDone {
		return nil, nil
	}
	return []reconcile.Action{{
		ID: "reserve", What: s.Title,
		Do: func(ctx context.Context, logf func(string)) error {
			return f.reserveAndAddPolicy(ctx, groups, policy, logf)
		},
		Gates: []reconcile.Gate{f.env.BoolGate("the control plane's IAM role has the policy for floating IPs", time.Minute, permitted)},
	}}, nil
}

func (f manager) reserveAndAddPolicy(ctx context.Context, groups []cloud.Group, policy string, logf func(string)) error {
	all, terms := reservations{}, iam.Terms{Cluster: f.env.Problem.Cluster}
	roles := map[string]bool{}
	for _, g := range groups {
		living := g.Living()
		if len(living) == 0 {
			return fmt.Errorf("%s has no running instance, so its subnet is unknown; resume when it has one", g.Name)
		}
		r, err := f.config.Subnets.Reserve(ctx, g.Name, living[0].ID)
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
		if err := f.env.Infrastructure.PutPolicy(ctx, role, policy, string(document)); err != nil {
			return err
		}
	}
	return f.env.WriteJSON(ctx, step.Record{Key: f.reservationsKey()}, all)
}

// checkBlockers repeats the planner's checks, since the plan may have been made without them, and dry-runs
// the edit of the instance groups.
func (f manager) checkBlockers(ctx context.Context, w step.Snapshot) error {
	if blockers := problem.FloatingIPBlockers(w.Spec, w.Cloud, f.env.ShellWithPreviousKops()); len(blockers) > 0 {
		return errors.New(strings.Join(append(blockers, problem.FloatingIPAdvice), "; "))
	}
	if err := f.refuseClusterConflicts(ctx); err != nil {
		return err
	}
	if !f.config.Agent.HasBinary() {
		return nil // a dry run may do without
	}
	_, err := f.env.PendingEdits(ctx, w, groupEdit(f.withAgent).bind([]netip.Addr{netip.MustParseAddr("192.0.2.1")})) // any address will do
	return err
}

// reservationChanges lists, for a dry run, what reserving the floating IPs creates, or what a rollback deletes.
func (f manager) reservationChanges(_ context.Context, w step.Snapshot, s plan.Planned) (all []reconcile.Change, _ error) {
	if s.Reverts {
		return append(daemonSetChanges(reconcile.Delete), step.InlinePolicyChanges(reconcile.Delete, f.policyName(), f.rolesWithPolicy(w.Cloud))...), nil
	}
	var roles []string
	for _, g := range w.GroupsOf(cluster.RoleControlPlane) {
		all = append(all, step.NewChange(reconcile.Create, "subnet CIDR reservation", "for "+g.Name, "one floating IP"))
		roles = append(roles, g.Template.Permissions)
	}
	return append(all, step.InlinePolicyChanges(reconcile.Create, f.policyName(), roles)...), nil
}
