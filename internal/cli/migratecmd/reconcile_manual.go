package migratecmd

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"path"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/executor/controllerprobe"
	"github.com/muster-dev/muster/internal/migrate/executor/etcdguard"
	"github.com/muster-dev/muster/internal/migrate/executor/manualexec"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/roll/health"
)

// newManualExecutor returns the executor that prints each step's commands and waits for the operator. Without the cluster's API it
// cannot see whether a new node is Ready; then only kOps validates that.
func (r liveCluster) newManualExecutor(p plan.Plan, hasAPI bool) *manualexec.Executor {
	w := &manualObserver{liveCluster: r, controllers: &controllerprobe.Cache{Prober: r.controllerProber()}}
	cfg := manualexec.Config{
		Problem: r.problem, Steps: plan.IDs(p.Steps), Observe: w.observe, Workspace: w.workspace, NodesJoin: w.joinProblem,
		Prepare: r.prepareManualStep(hasAPI), Etcd: etcdguard.Guard{Store: r.store, Cluster: r.spec.Name},
		Within: r.flags.apply, Every: r.flags.interval,
	}
	for _, id := range r.flags.confirmed {
		cfg.Confirmed = append(cfg.Confirmed, plan.StepID(id))
	}
	if hasAPI {
		cfg.NodesReady, cfg.NeedUpdate = w.readinessProblem, w.needUpdate
	}
	if p.Certificate != nil && len(p.Certificate.Excused) == 0 { // otherwise it is a later step that repairs the cluster
		cfg.StillWorks = func(ctx context.Context) string {
			if verdict, reason := w.last.CheckNoLinkBroken(ctx); verdict != journal.Pass {
				return reason
			}
			if hasAPI {
				return w.readinessProblem(ctx)
			}
			return ""
		}
	}
	return manualexec.New(cfg)
}

// A manualObserver observes a cluster that the operator changes. Like an executor's, its methods are not called
// concurrently.
type manualObserver struct {
	liveCluster
	// controllers queries kops-controller directly where the load balancer's health checks are not enough.
	controllers *controllerprobe.Cache
	last        *observe.Cluster // nil before the first observation
}

// observe reads the cluster as muster plan cluster does. Its caller sets the deadline.
func (w *manualObserver) observe(ctx context.Context) (reconcile.Snapshot, error) {
	seen, err := observe.ReadStore(ctx, w.store, w.spec.Name)
	if err != nil {
		return reconcile.Snapshot{}, err
	}
	if err := seen.Observe(ctx, w.provider); err != nil {
		return reconcile.Snapshot{}, err
	}
	if err := w.controllers.MarkAnswering(ctx, seen.Cloud); err != nil {
		return reconcile.Snapshot{}, fmt.Errorf("the load balancer cannot tell whether a kops-controller older than kOps 1.36 is healthy, "+
			"and kops-controller cannot be reached through the API server (check --kubeconfig): %w", err)
	}
	now, facts, err := seen.Problem(w.problem.Options())
	if err != nil {
		return reconcile.Snapshot{}, err
	}
	w.last = seen
	snapshot := reconcile.Snapshot{Facts: facts, ControlPlane: problem.ControlPlaneHealth(seen.Spec, seen.Cloud), Nodes: reconcile.RunningMachines(seen.Cloud.Groups)}
	for _, s := range now.Starts {
		snapshot.States = append(snapshot.States, s.State)
	}
	return snapshot, nil
}

// joinProblem says why a new node might not join, by the last observation; empty if all would.
func (w *manualObserver) joinProblem(ctx context.Context) (whyNot string) {
	check := w.last.CheckNoLinkBroken
	if w.spec.Cloud == cluster.AWS {
		check = w.last.CheckNewNodesJoin
	}
	if verdict, reason := check(ctx); verdict != journal.Pass {
		return reason
	}
	return ""
}

// needUpdate returns the instances of the last observation that kops rolling-update cluster would replace.
func (w *manualObserver) needUpdate(ctx context.Context) ([]string, error) {
	client, err := w.kubeClient()
	if err != nil {
		return nil, err
	}
	return step.NeedUpdate(ctx, client, w.last.Cloud.Groups, w.spec.Cloud == cluster.AWS)
}

// readinessProblem says which up-to-date instance of the last observation has no Ready node; empty if all have.
func (w *manualObserver) readinessProblem(ctx context.Context) (whyNot string) {
	client, err := w.kubeClient()
	if err != nil {
		return humanize.Line(err.Error())
	}
	nodes, err := client.CoreV1().Nodes().List(ctx, metav1.ListOptions{ResourceVersion: "0"})
	if err != nil {
		return humanize.Line(err.Error())
	}
	return describeUnreadyUpdatedInstance(w.last.Cloud.Groups, nodes.Items)
}

func describeUnreadyUpdatedInstance(groups []cloud.Group, nodes []corev1.Node) (problemOrEmpty string) {
	byName := map[string]*corev1.Node{}
	for at, n := range nodes {
		byName[n.Name], byName[path.Base(n.Spec.ProviderID)] = &nodes[at], &nodes[at]
	}
	for _, g := range groups {
		for _, i := range g.Living() {
			if g.Role == cluster.RoleBastion || i.Generation != cloud.GenerationNew {
				continue
			}
			n := cmp.Or(byName[path.Base(i.ID)], byName[i.Name])
			if n == nil || !i.RunsNode(n.Name, n.Spec.ProviderID) {
				return i.ID + " of " + g.Name + " has not joined"
			}
			if problem := health.NodeProblem(n); problem != "" {
				return i.ID + " of " + g.Name + ": " + problem
			}
		}
	}
	return ""
}

// workspace returns the directories, binaries, addresses and worker names to fill into the commands printed for a step.
func (w *manualObserver) workspace() plan.Workspace {
	f := w.flags
	ws := plan.Workspace{Target: w.shell.WithKops(f.kops), KopsBefore: f.kopsBefore, Dir: f.targetDir, Root: f.terraform.root, Module: f.terraform.module}
	if w.last == nil {
		return ws
	}
	if lb, ok := w.last.Cloud.APIBalancer(); ok && w.problem.Endpoints == plan.Balancer {
		ws.Addresses = slices.DeleteFunc(slices.Clone(lb.Addresses), func(a netip.Addr) bool {
			return !a.IsPrivate() && !slices.ContainsFunc(w.spec.NetworkCIDRs, func(n netip.Prefix) bool { return n.Contains(a) })
		})
		for _, l := range lb.Listeners {
			ws.Ports = append(ws.Ports, l.Port)
		}
	}
	for _, g := range w.last.Cloud.Groups {
		if living := g.Living(); g.Role == cluster.RoleNode && len(living) > 0 {
			i := living[max(0, slices.IndexFunc(living, func(i cloud.Instance) bool { return i.Generation != cloud.GenerationNew }))]
			ws.Workers = append(ws.Workers, plan.Worker{Instance: i.ID, Node: cmp.Or(i.Name, i.ID)})
		}
	}
	return ws
}
