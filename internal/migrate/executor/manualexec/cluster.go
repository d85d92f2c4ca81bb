package manualexec

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/check/controllerprobe"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
)

// Cluster is a cluster in a cloud, and the plan that its operator applies.
type Cluster struct {
	// Env has no Kube without the cluster's API. Then only kOps validates that a new node is Ready, and etcd's data is not compared.
	*step.Env
	Plan plan.Plan
	Spec *cluster.Cluster
	// Migrating and Previous are the kOps binaries that preview a step. Either is nil if this machine lacks it.
	Migrating, Previous *kopsbin.Kops
	// OldKopsVersion is the version of the kOps with which the operator would roll back.
	OldKopsVersion string
	// Workspace has the directories and binaries for the printed commands. The executor adds what it observes.
	Workspace plan.Workspace
	// These are as in [Config].
	Confirmed     []plan.StepID
	Accepts       func(findingID, subject string) bool
	Within, Every time.Duration
}

// ForCluster returns the executor of a cluster in a cloud.
func ForCluster(c Cluster) *Executor {
	w := &observer{Cluster: c, controllers: &controllerprobe.Cache{Prober: c.Controllers}}
	cfg := Config{
		Problem: c.Plan.Problem, Steps: plan.IDs(c.Plan.Steps), Observe: w.observe, Workspace: w.workspace, NodesJoin: w.joinProblem,
		Prepare: c.prepare, Advise: c.advise, Env: c.Env,
		Etcd: c.Etcd(), Confirmed: c.Confirmed, Accepts: c.Accepts, Within: c.Within, Every: c.Every,
	}
	if c.Kube != nil {
		cfg.NodesReady, cfg.NeedUpdate = w.readinessProblem, w.needUpdate
	}
	if proof := c.Plan.Certificate; proof != nil && len(proof.Excused) == 0 { // otherwise it is a later step that repairs the cluster
		cfg.StillWorks = func(ctx context.Context) string {
			if verdict, reason := w.last.CheckNoLinkBroken(ctx); verdict != journal.Pass {
				return reason
			}
			if c.Kube != nil {
				return w.readinessProblem(ctx)
			}
			return ""
		}
	}
	return New(cfg)
}

// An observer observes a cluster that the operator changes. Like an executor's, its methods are not called
// concurrently.
type observer struct {
	Cluster
	controllers *controllerprobe.Cache
	last        *observe.Cluster // nil before the first observation
}

// observe reads the cluster as muster plan cluster does. Its caller sets the deadline.
func (w *observer) observe(ctx context.Context) (reconcile.Snapshot, error) {
	seen, err := w.read(ctx)
	if err != nil {
		return reconcile.Snapshot{}, err
	}
	if err := w.controllers.MarkAnswering(ctx, seen.Cloud); err != nil {
		return reconcile.Snapshot{}, fmt.Errorf("the load balancer cannot tell whether a kops-controller older than kOps 1.36 is healthy, "+
			"and kops-controller cannot be reached through the API server (check --kubeconfig): %w", err)
	}
	now, facts, err := seen.Problem(w.Plan.Problem.Options())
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
func (w *observer) joinProblem(ctx context.Context) (whyNot string) {
	check := w.last.CheckNoLinkBroken
	if w.Spec.Cloud == cluster.AWS {
		check = w.last.CheckNewNodesJoin
	}
	if verdict, reason := check(ctx); verdict != journal.Pass {
		return reason
	}
	return ""
}

// needUpdate returns the instances of the last observation that kops rolling-update cluster would replace.
func (w *observer) needUpdate(ctx context.Context) ([]string, error) {
	return step.NeedUpdate(ctx, w.Kube, w.last.Cloud.Groups, w.Spec.Cloud == cluster.AWS)
}

// readinessProblem says which up-to-date instance of the last observation has no Ready node; empty if all have.
func (w *observer) readinessProblem(ctx context.Context) (whyNot string) {
	nodes, err := w.Kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{ResourceVersion: "0"})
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
func (w *observer) workspace() plan.Workspace {
	ws := w.Workspace
	if w.Migrating != nil {
		ws.KopsVersion = w.Migrating.Version
	}

	if w.last == nil {
		return ws
	}
	if lb, ok := w.last.Cloud.APIBalancer(); ok && w.Plan.Problem.Endpoints == plan.Balancer {
		ws.Addresses = slices.DeleteFunc(slices.Clone(lb.Addresses), func(a netip.Addr) bool {
			return !a.IsPrivate() && !slices.ContainsFunc(w.Spec.NetworkCIDRs, func(n netip.Prefix) bool { return n.Contains(a) })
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

// read reads the cluster from the state store and the cloud.
func (c Cluster) read(ctx context.Context) (*observe.Cluster, error) {
	seen, err := observe.ReadStore(ctx, c.Store, c.Spec.Name)
	if err != nil {
		return nil, err
	}
	return seen, seen.Observe(ctx, c.Provider)
}
