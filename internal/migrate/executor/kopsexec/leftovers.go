package kopsexec

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

func (e *Executor) removeWorkerGossipIAMPermissionsActions(ctx context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
	permissionsRemoved := e.stateCheck(func(s plan.State) bool { return !s.WorkersCanListInstances },
		"the role lacks a permission that such a worker needs", "the role still allows listing instances and reading the state store")
	if v, _ := permissionsRemoved(ctx, w); v == journal.Pass && !w.includeDone {
		return nil, nil
	}
	a := e.updateAction(s, e.verdictGate("the workers' IAM role does not allow a gossip worker to boot", time.Minute, permissionsRemoved), e.newNodesJoinGate())
	runKops := a.Do
	a.Do = func(ctx context.Context, logf func(string)) error {
		if err := e.requireReplaced(ctx, cluster.RoleNode); err != nil {
			return err
		}
		return runKops(ctx, logf)
	}
	return []reconcile.Action{a}, nil
}

// terminationTimeout bounds the wait for terminating instances, which kOps's lifecycle hooks delay by up to 300
// seconds.
const terminationTimeout = 6 * time.Minute

// requireReplaced fails if one of the roles still has an outdated node, and waits for outdated nodes that are
// terminating.
func (e *Executor) requireReplaced(ctx context.Context, roles ...cluster.Role) error {
	left := ""
	check := func(ctx context.Context) (pending string, err error) {
		w, err := e.observe(ctx)
		if err != nil {
			return "", err
		}
		if left = w.describeOutdatedInstanceLeft(roles); left != "" {
			return "", nil
		}
		return w.describeTerminating(), nil
	}
	pending, err := check(ctx)
	if err == nil && pending != "" {
		waiting, cancel := context.WithTimeout(ctx, terminationTimeout)
		defer cancel()
		err = e.pollUntilDone(waiting, "wait until the old instances are terminated", check)
	}
	if err == nil && left != "" {
		return fmt.Errorf("this step removes something that old nodes need, and one may still exist: %s", left)
	}
	return err
}

func isManagedClassicLoadBalancer(lb cloud.LoadBalancer) bool {
	return lb.Class == "classic" && !lb.Unmanaged
}

func (e *Executor) deleteClassicLoadBalancersActions(_ context.Context, w snapshot, s plan.Planned) (all []reconcile.Action, err error) {
	for _, lb := range w.Cloud.LoadBalancers {
		if !isManagedClassicLoadBalancer(lb) {
			continue
		}
		if e.Infrastructure == nil {
			return nil, errors.New("only AWS has Classic Load Balancers")
		}
		all = append(all, e.deleteClassicLoadBalancerAction(lb.Name))
	}
	return all, nil
}

func (e *Executor) deleteClassicLoadBalancerAction(name string) reconcile.Action {
	return reconcile.Action{
		ID: "classic/" + name, What: "delete Classic Load Balancer " + name,
		Do: func(ctx context.Context, logf func(string)) error {
			// Only workers matter: the control plane never uses it, and in a plan to hybrid stays outdated by the new
			// load balancer's name.
			if err := e.requireReplaced(ctx, cluster.RoleNode); err != nil {
				return err
			}
			logf("deleting " + name)
			return e.Infrastructure.DeleteClassic(ctx, name)
		},
		Gates: []reconcile.Gate{e.boolGate("Classic Load Balancer "+name+" is deleted", 2*time.Minute, func(w snapshot) (bool, string) {
			if slices.ContainsFunc(w.Cloud.LoadBalancers, func(have cloud.LoadBalancer) bool { return have.Class == "classic" && have.Name == name }) {
				return false, "AWS still lists it"
			}
			return true, "AWS no longer lists it"
		})},
	}
}

// deleteOldTemplateVersions returns the actions that delete old launch template versions, after which there is no
// rollback. They log the names of credentials in the user data, because only the issuer can rotate them.
func (e *Executor) deleteOldTemplateVersions(_ context.Context, w snapshot, _ plan.Planned) (all []reconcile.Action, err error) {
	for _, g := range slices.Concat(w.groups(cluster.RoleControlPlane), w.groups(cluster.RoleNode)) {
		if g.Template.Older == 0 && !w.includeDone || g.Template.ID == "" || g.Karpenter {
			continue
		}
		if e.Infrastructure == nil {
			all = append(all, reconcile.Action{
				ID: "templates/" + g.Name, What: "delete the old launch template versions of " + g.Name, Manual: true,
				Gates: []reconcile.Gate{e.noOldLaunchTemplateVersionsGate(g.Name, 0)},
			})
			continue
		}
		all = append(all, reconcile.Action{
			ID: "templates/" + g.Name, Group: g.Name, What: "delete the old launch template versions of " + g.Name,
			Do: func(ctx context.Context, logf func(string)) error {
				if err := e.requireReplaced(ctx, cluster.RoleNode, cluster.RoleControlPlane); err != nil {
					return err
				}
				n, err := e.Infrastructure.DropVersions(ctx, g.Template.ID, g.Template.Version)
				logf(fmt.Sprintf("deleted %s of launch template %s; version %s remains", humanize.Count(n, "old version"), g.Template.ID, g.Template.Version))
				if boot := g.Template.Boot; err == nil && boot != nil && len(boot.Credentials) > 0 {
					logf("the user data contains credentials that Muster does not rotate; rotate them yourself: " + strings.Join(boot.Credentials, " "))
				}
				return err
			},
			Gates: []reconcile.Gate{e.noOldLaunchTemplateVersionsGate(g.Name, time.Minute)},
		})
	}
	return all, nil
}

func (e *Executor) noOldLaunchTemplateVersionsGate(group string, within time.Duration) reconcile.Gate {
	return e.verdictGate("the launch template of "+group+" has no old versions", within, func(_ context.Context, w snapshot) (journal.Verdict, string) {
		switch g, _ := w.groupByName(group); {
		case g.Template.ID == "":
			return journal.Unknown, "the launch template could not be read"
		case g.Template.Older > 0:
			return journal.Fail, "it has " + humanize.Count(g.Template.Older, "old version")
		}
		return journal.Pass, "only the current version exists"
	})
}
