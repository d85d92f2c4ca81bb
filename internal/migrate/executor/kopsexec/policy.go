package kopsexec

import (
	"cmp"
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
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

func (e *Executor) temporaryIAMPolicyName() string { return "muster-bridge." + e.Problem.Cluster }

func (e *Executor) roleNamesWithTemporaryPolicy(o *cloud.Observation) (names []string) {
	for _, r := range o.Roles {
		if _, has := r.Policies[e.temporaryIAMPolicyName()]; has {
			names = append(names, r.Name)
		}
	}
	return names
}

// withoutPolicy returns a copy of an observation without the temporary IAM policy, which is not among the facts that a
// plan is made from.
func (e *Executor) withoutPolicy(seen *observe.Cluster) *observe.Cluster {
	c, o := *seen, *seen.Cloud
	c.Cloud, o.Roles = &o, slices.Clone(o.Roles)
	for i := range o.Roles {
		o.Roles[i].Policies = maps.Clone(o.Roles[i].Policies)
		delete(o.Roles[i].Policies, e.temporaryIAMPolicyName())
	}
	return &c
}

// whichRolesHavePolicy reports whether the workers' role, and whether a control-plane role, has the temporary policy.
func (e *Executor) whichRolesHavePolicy(seen *observe.Cluster) (workers, controlPlane bool) {
	workersRole, _ := seen.Cloud.WorkersRole(seen.Spec)
	for _, name := range e.roleNamesWithTemporaryPolicy(seen.Cloud) {
		workers, controlPlane = workers || name == workersRole.Name, controlPlane || name != workersRole.Name
	}
	return workers, controlPlane
}

// rolesNeedingPolicy returns the IAM roles from which kOps 1.36 removes a permission that a node needs to boot, with the kind of node.
func (e *Executor) rolesNeedingPolicy(w snapshot) (map[string]cluster.Role, error) {
	roles := map[string]cluster.Role{}
	noneGossips, _ := e.inAllStates(w, func(s plan.State) bool { return !(s.RunningWorkers | s.WorkerTemplates).Has(plan.Gossip) })
	if noneGossips != journal.Pass && !e.Problem.OwnRoles {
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

// temporaryPolicyDocument returns the permissions that a node of kOps 1.35 in a gossip cluster needs to boot and that
// kOps 1.36 no longer grants.
func (e *Executor) temporaryPolicyDocument(w snapshot, role cluster.Role) (string, error) {
	state := ""
	for _, g := range w.Cloud.Groups {
		boots := []*cloud.BootConfig{g.Template.Boot}
		for _, i := range g.Instances {
			boots = append(boots, i.Boot)
		}
		for _, b := range boots {
			state = cmp.Or(b.StateStore(), state)
		}
	}
	if state == "" {
		return "", errors.New("no launch template contains the location of the state store")
	}
	partition := iam.PartitionOfCluster(w.Spec, w.Cloud.Roles)
	before := iam.Terms{Role: role, DNSMode: cluster.Gossip, Release: kops.LastGossipOnlyRelease, Cluster: e.Problem.Cluster, Partition: partition, State: state}
	after := before
	after.DNSMode, after.Release = cluster.None, kops.MigrationRelease
	kept := iam.Needs(after)
	needs := slices.DeleteFunc(iam.Needs(before), func(n iam.Need) bool {
		return n.Caller != "nodeup" && !n.Boot || slices.ContainsFunc(kept, func(k iam.Need) bool { return k.Name == n.Name })
	})
	document, err := iam.JSON(iam.PolicyOf(needs))
	return string(document), err
}

func (e *Executor) addTemporaryIAMPolicyActions(_ context.Context, w snapshot, _ plan.Planned) (all []reconcile.Action, err error) {
	if e.Infrastructure == nil {
		return nil, errors.New("only AWS has IAM roles that need a temporary policy")
	}
	roles, err := e.rolesNeedingPolicy(w)
	if err != nil {
		return nil, err
	}
	for _, role := range slices.Sorted(maps.Keys(roles)) {
		hasPolicy := func(w snapshot) (bool, string) {
			if slices.Contains(e.roleNamesWithTemporaryPolicy(w.Cloud), role) {
				return true, "found " + e.temporaryIAMPolicyName()
			}
			return false, e.temporaryIAMPolicyName() + " was not found"
		}
		if has, _ := hasPolicy(w); has && !w.includeDone {
			continue
		}
		document, err := e.temporaryPolicyDocument(w, roles[role])
		if err != nil {
			return nil, err
		}
		id := "policy/" + role
		if roles[role] == cluster.RoleNode {
			id = "policy" // as in the journals of earlier releases
		}
		all = append(all, reconcile.Action{
			ID: id, What: "add a temporary IAM policy to " + role, Writes: document,
			Do: func(ctx context.Context, logf func(string)) error {
				logf("adding the policy " + e.temporaryIAMPolicyName() + " to IAM role " + role + ", which allows:")
				for _, line := range iam.DescribeRole(cloud.Role{Kind: cloud.KindPolicy, Policies: map[string]string{e.temporaryIAMPolicyName(): document}}) {
					logf("  " + line)
				}
				return e.Infrastructure.PutPolicy(ctx, role, e.temporaryIAMPolicyName(), document)
			},
			Gates: []reconcile.Gate{e.boolGate("IAM role "+role+" has the temporary policy", time.Minute, hasPolicy)},
			Abort: func(ctx context.Context) (string, error) {
				return "", e.Infrastructure.DeletePolicy(ctx, role, e.temporaryIAMPolicyName())
			},
		})
	}
	return all, nil
}

func (e *Executor) removeTemporaryIAMPolicyActions(_ context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
	if !w.hasTemporaryPolicy && !w.includeDone {
		return nil, nil
	}
	return []reconcile.Action{{
		ID: "policy", What: s.Title,
		Do: func(ctx context.Context, logf func(string)) error {
			for _, role := range e.roleNamesWithTemporaryPolicy(w.Cloud) {
				logf("deleting the policy " + e.temporaryIAMPolicyName() + " from IAM role " + role)
				if err := e.Infrastructure.DeletePolicy(ctx, role, e.temporaryIAMPolicyName()); err != nil {
					return err
				}
			}
			return nil
		},
		Gates: []reconcile.Gate{e.verdictGate("no IAM role of the cluster has the temporary policy", time.Minute, e.checkTemporaryIAMPolicyRemoved)},
	}}, nil
}

func (e *Executor) checkTemporaryIAMPolicyRemoved(_ context.Context, w snapshot) (journal.Verdict, string) {
	if w.hasTemporaryPolicy {
		return journal.Fail, e.temporaryIAMPolicyName() + " is still in " + strings.Join(e.roleNamesWithTemporaryPolicy(w.Cloud), ", ")
	}
	for _, gap := range w.Cloud.Gaps {
		unlisted := func(r cloud.Role) bool { return r.Name == gap.Subject && r.Policies == nil }
		if gap.What == cloud.GapPermissions && slices.ContainsFunc(w.Cloud.Roles, unlisted) {
			return journal.Unknown, gap.String()
		}
	}
	return journal.Pass, e.temporaryIAMPolicyName() + " was not found"
}
