package karpenterexec

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/karpenter"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/replace"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
)

// To a roll, a Karpenter group is like an Auto Scaling group that surges. An instance counts as detached while a NodeClaim for
// its replacement exists, and the group's desired size is whatever Karpenter has made it. Static NodePools delete a node that
// exceeds their replicas, so they form a group of their own that does not surge.

// amendSnapshot divides Karpenter's groups in a roll of workers, and stops the roll if somebody has reverted their objects.
func (k adapter) amendSnapshot(ctx context.Context, w step.Snapshot, p plan.Planned, s *roll.Snapshot) error {
	if p.ID.Replaces() != cluster.RoleNode || !hasKarpenterGroup(w) {
		return nil
	}
	groups, err := k.groups(ctx, w)
	if err != nil {
		return err
	}
	policies, err := limit.Policies(w.Spec)
	if err != nil {
		return err
	}
	reverted := ""
	for _, g := range groups {
		reverted = cmp.Or(reverted, g.describeReverted())
		if at := slices.IndexFunc(s.Groups, func(whole roll.Group) bool { return whole.Name == g.Name }); at >= 0 {
			s.Groups = slices.Replace(s.Groups, at, at+1, g.divide(s.Groups[at], policies[g.Name])...)
		}
	}
	s.Fatal = cmp.Or(reverted, s.Fatal)
	return nil
}

// describeReverted names an object that has lost Muster's change; "" if none has.
func (g group) describeReverted() string {
	const advice = "; suspend whatever reverts it, such as a GitOps sync, and resume"
	if stale := g.staleClasses(); len(stale) > 0 {
		return "EC2NodeClass " + stale[0].Name + " does not have the current nodeup script" + advice
	}
	if pool, ok := g.unpausedPool(); ok {
		return "NodePool " + pool.Name + " has lost the disruption budget that keeps Karpenter from replacing its nodes" + advice
	}
	return ""
}

// divide returns the roll's groups for the group: one each for its dynamic and its static NodePools.
func (g group) divide(whole roll.Group, p limit.Policy) []roll.Group {
	dynamic, static := roll.Group{Name: g.Name}, roll.Group{Name: g.Name + " (static NodePools)"}
	for _, i := range whole.Instances {
		claim, _ := g.ClaimOf(i.ID)
		if pool, _ := g.PoolOf(claim); pool.Static() {
			static.Instances = append(static.Instances, i)
			continue
		}
		replacement, surged := g.Claim(karpenter.ReplacementName(i.ID))
		i.Detached = surged && i.Outdated
		listed := slices.ContainsFunc(whole.Instances, func(i roll.Instance) bool { return i.ID == replacement.Instance() })
		if !i.Detached || !listed {
			dynamic.Desired++ // the instance itself, or a replacement that is yet to appear
		}
		dynamic.LaunchFailure = cmp.Or(dynamic.LaunchFailure, humanize.Line(replacement.LaunchFailure()))
		dynamic.Instances = append(dynamic.Instances, i)
	}
	dynamic.Budget = limit.Budget{Surge: p.Budget(dynamic.Desired, true).Total()}
	for _, pool := range g.Pools {
		if pool.Static() {
			static.Desired += *pool.Spec.Replicas
		}
	}
	if static.Budget = p.Budget(static.Desired, false); static.Desired+len(static.Instances) == 0 {
		return []roll.Group{dynamic}
	}
	return []roll.Group{dynamic, static}
}

// karpenterCloud is the [roll.Cloud] for Karpenter's groups. It delegates all other groups.
type karpenterCloud struct {
	roll.Cloud
	adapter adapter
	run     replace.Run
}

// manages reports whether the instance belonged to a Karpenter group in the last observation.
func (k karpenterCloud) manages(id string) bool {
	return slices.ContainsFunc(k.run.Last().Cloud.Groups, func(g cloud.Group) bool {
		return g.Karpenter && slices.ContainsFunc(g.Instances, func(i cloud.Instance) bool { return i.ID == id })
	})
}

func (k karpenterCloud) readObjects(ctx context.Context) (karpenter.Objects, error) {
	return karpenter.ReadWithClaims(ctx, k.adapter.get)
}

// Detach has Karpenter launch a replacement.
func (k karpenterCloud) Detach(ctx context.Context, i roll.Instance) error {
	if !k.manages(i.ID) {
		return k.Cloud.Detach(ctx, i)
	}
	objects, err := k.readObjects(ctx)
	if err != nil {
		return err
	}
	old, _ := objects.ClaimOf(i.ID)
	pool, ok := objects.PoolOf(old)
	if !ok {
		return fmt.Errorf("instance %s has no NodeClaim of a NodePool, so Karpenter cannot replace it; drain and terminate it, then resume", i.ID)
	}
	replacement, err := pool.Replacement(old)
	if err != nil {
		return err
	}
	return k.adapter.createClaim(ctx, replacement)
}

// Attach deletes the replacements that have not registered.
func (k karpenterCloud) Attach(ctx context.Context, group string, detached, surplus []string, confirm func(context.Context, string) (bool, error)) error {
	if !slices.ContainsFunc(detached, k.manages) {
		return k.Cloud.Attach(ctx, group, detached, surplus, confirm)
	}
	objects, err := k.readObjects(ctx)
	if err != nil {
		return err
	}
	for _, old := range detached {
		replacement, unwanted := objects.Claim(karpenter.ReplacementName(old))
		if id := replacement.Instance(); id != "" {
			if unwanted = slices.Contains(surplus, id); unwanted {
				unwanted, err = confirm(ctx, id)
			}
		}
		if err == nil && unwanted {
			err = k.adapter.delete(ctx, karpenter.NodeClaimsPath, replacement.Name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Terminate deletes the instance's NodeClaim. Karpenter then waits for its volumes to detach, terminates it, and deletes its
// Node (karpenter:pkg/controllers/node/termination/controller.go).
func (k karpenterCloud) Terminate(ctx context.Context, i roll.Instance, log func(string)) error {
	if k.manages(i.ID) {
		objects, err := k.readObjects(ctx)
		if err != nil {
			return err
		}
		if claim, ok := objects.ClaimOf(i.ID); ok {
			return k.adapter.delete(ctx, karpenter.NodeClaimsPath, claim.Name)
		}
	}
	return k.Cloud.Terminate(ctx, i, log)
}
