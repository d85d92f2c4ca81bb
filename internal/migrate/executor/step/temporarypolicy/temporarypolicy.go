// Package temporarypolicy has the steps that keep the IAM permissions with which old nodes boot, while a newer kOps has removed them.
package temporarypolicy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

type temporaryPolicy struct{ env *step.Env }

// Steps returns the steps add-policy and remove-policy.
func Steps(env *step.Env) step.Table {
	p := temporaryPolicy{env}
	return step.Table{
		plan.StepAddPolicy:    {Actions: p.add, Changes: p.changes(reconcile.Create)},
		plan.StepRemovePolicy: {Actions: p.remove, Changes: p.changes(reconcile.Delete)},
	}
}

func (p temporaryPolicy) name() string { return cluster.TemporaryPolicyName(p.env.Problem.Cluster) }

func (p temporaryPolicy) rolesWithPolicy(o *cloud.Observation) (names []string) {
	for _, r := range o.Roles {
		if _, has := r.Policies[p.name()]; has {
			names = append(names, r.Name)
		}
	}
	return names
}

// Find reports whether the workers' role, and whether a control-plane role, has the temporary policy.
func Find(env *step.Env, w step.Snapshot) (workers, controlPlane bool) {
	workersRole, _ := w.Cloud.WorkersRole(w.Spec)
	for _, name := range (temporaryPolicy{env}).rolesWithPolicy(w.Cloud) {
		workers, controlPlane = workers || name == workersRole.Name, controlPlane || name != workersRole.Name
	}
	return workers, controlPlane
}

// rolesNeedingPolicy returns the IAM roles from which the new kOps removes a permission that a node needs to boot, with the kind of node.
func (p temporaryPolicy) rolesNeedingPolicy(w step.Snapshot) (map[string]cluster.Role, error) {
	roles := map[string]cluster.Role{}
	noneGossips, _ := p.env.InAllStates(w, func(s plan.State) bool { return !(s.RunningWorkers | s.WorkerTemplates).Has(plan.Gossip) })
	if noneGossips != journal.Pass && !p.env.Problem.OwnRoles {
		r, seen := w.Cloud.WorkersRole(w.Spec)
		if !seen {
			return nil, errors.New("the workers' IAM role could not be read")
		}
		roles[r.Name] = cluster.RoleNode
	}
	for _, g := range problem.OldNodeupGroups(w.Spec, w.Cloud) {
		r, seen := w.Cloud.RoleOf(g)
		if !seen {
			return nil, fmt.Errorf("the IAM role of %s could not be read", g.Name)
		}
		roles[r.Name] = g.Role
	}
	return roles, nil
}

func (p temporaryPolicy) add(_ context.Context, w step.Snapshot, _ plan.Planned) (all []reconcile.Action, err error) {
	if !p.env.OnAWS() {
		return nil, errors.New("only AWS has IAM roles that need a temporary policy")
	}
	roles, err := p.rolesNeedingPolicy(w)
	if err != nil {
		return nil, err
	}
	for _, role := range slices.Sorted(maps.Keys(roles)) {
		hasPolicy := func(w step.Snapshot) (bool, string) {
			if slices.Contains(p.rolesWithPolicy(w.Cloud), role) {
				return true, "found " + p.name()
			}
			return false, p.name() + " was not found"
		}
		if has, _ := hasPolicy(w); has && !w.IncludeDone {
			continue
		}
		document, err := iam.TemporaryPolicy(w.Spec, w.Cloud, roles[role], p.env.Problem.Release())
		if err != nil {
			return nil, err
		}
		id := "policy/" + role
		if roles[role] == cluster.RoleNode {
			id = "policy" // which is the ID that journals have for the workers' role
		}
		all = append(all, reconcile.Action{
			ID: id, What: "add a temporary IAM policy to " + role, Writes: document,
			Do: func(ctx context.Context, logf func(string)) error {
				logf("adding the policy " + p.name() + " to IAM role " + role + ", which allows:")
				for _, line := range iam.DescribeRole(cloud.Role{Kind: cloud.KindPolicy, Policies: map[string]string{p.name(): document}}) {
					logf("  " + line)
				}
				return p.env.Infrastructure.PutPolicy(ctx, role, p.name(), document)
			},
			Gates: []reconcile.Gate{p.env.BoolGate("IAM role "+role+" has the temporary policy", time.Minute, hasPolicy)},
			Abort: func(ctx context.Context) (string, error) {
				return "", p.env.Infrastructure.DeletePolicy(ctx, role, p.name())
			},
		})
	}
	return all, nil
}

func (p temporaryPolicy) remove(_ context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	if len(p.rolesWithPolicy(w.Cloud)) == 0 && !w.IncludeDone {
		return nil, nil
	}
	return []reconcile.Action{{
		ID: "policy", What: s.Title,
		Do: func(ctx context.Context, logf func(string)) error {
			for _, role := range p.rolesWithPolicy(w.Cloud) {
				logf("deleting the policy " + p.name() + " from IAM role " + role)
				if err := p.env.Infrastructure.DeletePolicy(ctx, role, p.name()); err != nil {
					return err
				}
			}
			return nil
		},
		Gates: []reconcile.Gate{p.env.VerdictGate("no IAM role of the cluster has the temporary policy", time.Minute, p.checkRemoved)},
	}}, nil
}

func (p temporaryPolicy) checkRemoved(_ context.Context, w step.Snapshot) (journal.Verdict, string) {
	if roles := p.rolesWithPolicy(w.Cloud); len(roles) > 0 {
		return journal.Fail, p.name() + " is still in " + strings.Join(roles, ", ")
	}
	for _, gap := range w.Cloud.Gaps {
		unlisted := func(r cloud.Role) bool { return r.Name == gap.Subject && r.Policies == nil }
		if gap.What == cloud.GapPermissions && slices.ContainsFunc(w.Cloud.Roles, unlisted) {
			return journal.Unknown, gap.String()
		}
	}
	return journal.Pass, p.name() + " was not found"
}

func (p temporaryPolicy) changes(verb reconcile.Verb) step.ChangesFunc {
	return func(_ context.Context, w step.Snapshot, _ plan.Planned) ([]reconcile.Change, error) {
		if roles := p.rolesWithPolicy(w.Cloud); verb == reconcile.Delete && len(roles) > 0 {
			return step.InlinePolicyChanges(verb, p.name(), roles), nil
		}
		roles, err := p.rolesNeedingPolicy(w)
		return step.InlinePolicyChanges(verb, p.name(), slices.Collect(maps.Keys(roles))), err
	}
}
