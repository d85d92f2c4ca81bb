package bykops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/report"
)

// gossipPorts are the ports that only gossip uses. 3988 (kops-controller) and the
// etcd ports in this range are not among them.
var gossipPorts = []int{3993, 3998, 3999, 4000}

// narrow returns the update that removes the permissions that only gossip needed from
// the workers' role.
func (e *Executor) narrow(ctx context.Context, w world, s plan.Planned) ([]reconcile.Action, error) {
	narrowed := func(_ context.Context, w world) (report.Verdict, string) {
		return e.inAllStates(w, func(s plan.State) bool { return !s.Lookup })
	}
	if v, _ := narrowed(ctx, w); v == report.Pass && !w.begun {
		return nil, nil
	}
	update := e.update(s)
	return []reconcile.Action{{
		ID: "update", What: s.Title, Limit: updateTimeout,
		Do: func(ctx context.Context, say func(string)) error {
			if err := e.requireReplaced(ctx, cluster.RoleNode); err != nil {
				return err
			}
			return update(ctx, say)
		},
		Gates: []reconcile.Gate{e.verdictGate("the role allows no look-up any more", time.Minute, narrowed), e.everyRoleJoins()},
	}}, nil
}

// endWithin bounds the wait for nodes that their group is ending: kOps's lifecycle hooks delay that by up to 300 seconds.
const endWithin = 6 * time.Minute

// requireReplaced refuses a change while an old node of some roles lives, and waits for those that are ending.
func (e *Executor) requireReplaced(ctx context.Context, roles ...cluster.Role) error {
	left := ""
	look := func(ctx context.Context) (pending string, err error) {
		seen, _, err := e.observe(ctx)
		if err != nil {
			return "", err
		}
		w := world{Cluster: seen}
		if _, left = w.allReplaced(roles); left != "" {
			return "", nil
		}
		return w.ending(), nil
	}
	pending, err := look(ctx)
	if err == nil && pending != "" {
		waiting, cancel := context.WithTimeout(ctx, endWithin)
		defer cancel()
		err = e.wait(waiting, "wait until the nodes of before have ended", look)
	}
	if err == nil && left != "" {
		return fmt.Errorf("not while a node of before lives: %s", left)
	}
	return err
}

// reopenedNotice warns that kOps's rules between nodes are the same for every
// topology, so that its next update recreates those removed. No field of the spec
// prevents it.
const reopenedNotice = "kOps's next update opens them again, whatever the topology; nothing listens there then, and nodes need nothing there"

// portsClosed judges by all rules whether workers can reach none of gossip's ports of the control plane.
func portsClosed(w world) (report.Verdict, string) {
	for _, port := range gossipPorts {
		for _, protocol := range []string{"tcp", "udp"} {
			switch w.Cloud.Network.Allows(cloud.PartyWorkers, cloud.PartyControlPlane, protocol, port) {
			case cloud.Yes:
				return report.Fail, fmt.Sprintf("workers may reach %s port %d of the control plane", protocol, port)
			case cloud.Unknown:
				return report.Unknown, "not all rules were read"
			}
		}
	}
	return report.Pass, "no rule lets workers reach gossip's ports"
}

// ownPortsClosed judges the rules that a run closes, and says what others leave open. Those are no reason to stop: kOps lets
// workers reach every port for Amazon VPC CNI (v1.36.2, pkg/model/awsmodel/firewall.go), and a company's security groups are
// not the cluster's to change.
func (e *Executor) ownPortsClosed(ctx context.Context, w world) (report.Verdict, string) {
	switch open, err := e.Infrastructure.Closable(ctx, gossipPorts); {
	case err != nil:
		return report.Unknown, err.Error()
	case len(open) > 0:
		return report.Fail, "still open: " + strings.Join(open, ", ")
	}
	v, why := portsClosed(w)
	switch v {
	case report.Fail:
		why += " all the same, by a rule for all protocols or of somebody else's, which stays; nothing listens there"
	case report.Unknown:
		why = "whether other rules let some workers through is not known; nothing listens there"
	}
	return report.Pass, why
}

func (e *Executor) closePorts(_ context.Context, w world, s plan.Planned) ([]reconcile.Action, error) {
	if v, _ := portsClosed(w); (v == report.Pass || e.done(s.ID)) && !w.begun {
		return nil, nil
	}
	if e.Infrastructure == nil {
		return []reconcile.Action{e.personAction("ports", s.Title, func(w world) (bool, string) {
			v, why := portsClosed(w)
			return v == report.Pass, why
		})}, nil
	}
	return []reconcile.Action{{
		ID: "ports", What: s.Title,
		Do: func(ctx context.Context, say func(string)) error {
			if err := e.requireReplaced(ctx, cluster.RoleNode, cluster.RoleControlPlane); err != nil {
				return err
			}
			rules, err := e.Infrastructure.ClosePorts(ctx, gossipPorts)
			for _, r := range rules {
				say("closed in " + r + "; what else the rule opened stays open")
			}
			if err == nil {
				say(reopenedNotice)
				e.markDone(s)
			}
			return err
		},
		Gates: []reconcile.Gate{e.verdictGate("the cluster's own rules for gossip's ports are closed", time.Minute, e.ownPortsClosed)},
	}}, nil
}

func (e *Executor) dropClassic(_ context.Context, w world, s plan.Planned) (all []reconcile.Action, err error) {
	for _, lb := range w.Cloud.LoadBalancers {
		if lb.Class != "classic" || lb.Aside {
			continue
		}
		if e.Infrastructure == nil {
			return nil, errors.New("only AWS has classic load balancers")
		}
		all = append(all, e.deleteClassic(lb.Name))
	}
	return all, nil
}

func (e *Executor) deleteClassic(name string) reconcile.Action {
	return reconcile.Action{
		ID: "classic/" + name, What: "delete classic load balancer " + name,
		Do: func(ctx context.Context, say func(string)) error {
			// The control plane never goes through it, and a plan to hybrid leaves it outdated by the new one's name.
			if err := e.requireReplaced(ctx, cluster.RoleNode); err != nil {
				return err
			}
			say("deleting " + name)
			return e.Infrastructure.DeleteClassic(ctx, name)
		},
		Gates: []reconcile.Gate{e.boolGate("it is gone", 2*time.Minute, func(w world) (bool, string) {
			still := slices.ContainsFunc(w.Cloud.LoadBalancers, func(have cloud.LoadBalancer) bool { return have.Class == "classic" && have.Name == name })
			return !still, name
		})},
	}
}

// scrub returns the deletion of old template versions, after which there is no
// rollback. The credentials that they carried are named, because only their issuer
// can renew them.
func (e *Executor) scrub(_ context.Context, w world, _ plan.Planned) (all []reconcile.Action, err error) {
	for _, role := range []cluster.Role{cluster.RoleControlPlane, cluster.RoleNode} {
		for _, g := range w.groups(role) {
			if g.Template.Older == 0 && !w.begun || g.Template.ID == "" {
				continue
			}
			if e.Infrastructure == nil {
				all = append(all, e.personAction("templates/"+g.Name, "delete old template versions of "+g.Name, func(w world) (bool, string) {
					g, _ := w.group(g.Name)
					return g.Template.Older == 0, fmt.Sprintf("%d older versions", g.Template.Older)
				}))
				continue
			}
			all = append(all, reconcile.Action{
				ID: "templates/" + g.Name, Group: g.Name, What: fmt.Sprintf("delete %d old template versions of %s", g.Template.Older, g.Name),
				Do: func(ctx context.Context, say func(string)) error {
					if err := e.requireReplaced(ctx, cluster.RoleNode, cluster.RoleControlPlane); err != nil {
						return err
					}
					n, err := e.Infrastructure.DropVersions(ctx, g.Template.ID, g.Template.Version)
					say(fmt.Sprintf("%d versions of %s before %s are gone", n, g.Template.ID, g.Template.Version))
					if boot := g.Template.Boot; err == nil && boot != nil && len(boot.Credentials) > 0 {
						say("renew where they were issued: " + strings.Join(boot.Credentials, " "))
					}
					return err
				},
				Gates: []reconcile.Gate{e.boolGate("no older version is left", time.Minute, func(w world) (bool, string) {
					g, _ := w.group(g.Name)
					return g.Template.Older == 0, fmt.Sprintf("%d older versions", g.Template.Older)
				})},
			})
		}
	}
	return all, nil
}
