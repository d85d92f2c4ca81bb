// Package kopsexec runs a plan on a cluster managed with kOps, using the operator's own kops binary, the cloud's API
// and the cluster's API.
//
// Launch templates, node configurations, roles and add-ons change only through `kops update`, with the flags that the
// plan shows. Package roll replaces instances: through Auto Scaling on AWS, and through `kops delete instance`
// elsewhere. For a plan via Terraform, kOps generates files and the operator's Terraform applies them; see [Terraform].
//
// The plan decides the order of steps, and package reconcile follows it.
//
// # Invariants
//
//   - An observation that may lack instances, groups or load balancers is an error, never a result.
//   - What an earlier run left half done (an instance detached, a node cordoned, a temporary IAM policy) is read from
//     the cloud, the cluster or the store, never from memory alone.
package kopsexec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// Executor runs a plan's steps. It implements [reconcile.Executor].
type Executor struct {
	Config
	probes probeCache
	cached atomic.Pointer[cachedSnapshot]

	mu         sync.Mutex           // guards what follows
	completed  map[plan.StepID]bool // steps that succeeded in this process; observation cannot show that
	inRollback bool                 // the last completed step belonged to a rollback
}

var (
	_ reconcile.Executor         = (*Executor)(nil)
	_ reconcile.PreflightChecker = (*Executor)(nil)
)

// New returns an executor that runs a migration plan's steps on a cluster that kOps manages. It makes no API calls.
func New(c Config) (*Executor, error) {
	if err := c.validate(); err != nil {
		return nil, fmt.Errorf("cannot run this plan: %w", err)
	}
	c.ClusterArgs = cmp.Or(c.ClusterArgs, c.Problem.Cluster)
	c.Kubectl = cmp.Or(c.Kubectl, "kubectl")
	c.JoinWithin = cmp.Or(c.JoinWithin, 15*time.Minute)
	c.DrainWithin = cmp.Or(c.DrainWithin, 15*time.Minute)
	c.Poll = cmp.Or(c.Poll, kops.On(c.Problem.Cloud).Poll, 5*time.Second)
	return &Executor{Config: c, completed: map[plan.StepID]bool{}}, nil
}

// observeTimeout bounds one observation of the cluster.
const observeTimeout = 3 * time.Minute

// observe is [Executor.observeCloud], with a probe of each kops-controller whose health check is inconclusive.
func (e *Executor) observe(ctx context.Context) (snapshot, error) {
	w, err := e.observeCloud(ctx)
	if err == nil {
		// A target that cannot be probed keeps the load balancer's health status.
		_ = e.probes.markRespondingKopsControllerTargets(ctx, e.Controllers, w.Cloud)
	}
	return w, err
}

// observeCloud reads the state store and the cloud. An incomplete observation is an error.
func (e *Executor) observeCloud(ctx context.Context) (snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	seen, err := observe.ReadStore(ctx, e.Store, e.Problem.Cluster)
	if err == nil && len(seen.Gaps) > 0 {
		// A read that failed once would be journaled as a fact, and the next step would find the cluster changed.
		seen, err = observe.ReadStore(ctx, e.Store, e.Problem.Cluster)
	}
	if err != nil {
		return snapshot{}, err
	}
	if err = seen.Observe(ctx, e.Provider); err != nil {
		return snapshot{}, err
	}
	if ctx.Err() != nil {
		// An observation cut off by a deadline is incomplete.
		return snapshot{}, fmt.Errorf("observe %s: %w", e.Problem.Cluster, ctx.Err())
	}
	if seen.Cloud == nil {
		return snapshot{}, fmt.Errorf("list the instances of %s: %s", e.Problem.Cluster, seen.CloudError)
	}
	if gap, incomplete := seen.Cloud.Incomplete(); incomplete {
		return snapshot{}, fmt.Errorf("the observation of %s is incomplete: %s", e.Problem.Cluster, gap)
	}
	return snapshot{Cluster: seen, hasTemporaryPolicy: len(e.roleNamesWithTemporaryPolicy(seen.Cloud)) > 0}, nil
}

// ObserveCluster returns the facts that plans rest on, the running machines, and the states that the cluster may be in.
func (e *Executor) ObserveCluster(ctx context.Context) (reconcile.Snapshot, error) {
	recent, err := e.observeOrReuse(ctx)
	if err != nil {
		return reconcile.Snapshot{}, err
	}
	seen := recent.Cluster
	p, facts, err := e.withoutPolicy(seen).Problem(e.Problem.Options())
	if err != nil {
		return reconcile.Snapshot{}, err
	}
	proven, err := e.endpointsVerified(ctx, seen)
	if err != nil {
		return reconcile.Snapshot{}, err
	}
	held, err := e.readTemporaryGossipRecord(ctx)
	if err != nil {
		return reconcile.Snapshot{}, err
	}
	w := reconcile.Snapshot{Facts: facts, ControlPlane: problem.ControlPlaneHealth(seen.Spec, seen.Cloud), Nodes: reconcile.RunningMachines(seen.Cloud.Groups)}
	for _, s := range p.Starts {
		s.State.WorkersTemporaryPolicy, s.State.ControlPlaneTemporaryPolicy = e.whichRolesHavePolicy(seen)
		s.State.EndpointsVerified = proven && (s.State.NLBServesAPI && s.State.NLBServesKopsController || e.Problem.ManagesFloatingIPs())
		s.State.TemporaryRecord = len(held.Names) > 0 && !e.Problem.ManagesFloatingIPs() // left by an earlier release; see withFloatingIPSteps
		w.States = append(w.States, s.State)
	}
	w.States = e.withKeptDNSController(ctx, w.States)
	return w, nil
}

// Actions returns what is left to do of a plan step, given the cluster as it is now; none if the step is done.
func (e *Executor) Actions(ctx context.Context, s plan.Planned) ([]reconcile.Action, error) {
	actionsOf, ok := e.steps()[s.ID]
	if !ok {
		return nil, fmt.Errorf("this version of Muster cannot run the step %s", s.ID)
	}
	w, err := e.observeOrReuse(ctx)
	if err != nil {
		return nil, err
	}
	actions, err := actionsOf(ctx, w, s)
	if len(actions) > 0 {
		e.invalidateCachedSnapshot() // they are about to change the cluster
	}
	if err != nil {
		return actions, fmt.Errorf("step %s: %w", s.ID, err)
	}
	return actions, nil
}

// snapshot is an observation from which a step's actions are derived.
type snapshot struct {
	*observe.Cluster
	hasTemporaryPolicy bool // in at least one IAM role
	includeDone        bool // include actions already done, whose gates are to be checked
}

// suggestKops returns a command of k for the operator to type, with the flags that name the cluster.
func (e *Executor) suggestKops(k *kopsbin.Kops, verb string) string {
	return k.Command([]string{verb, "cluster", "--name"}) + " " + e.ClusterArgs
}

func (e *Executor) noKopsError() error {
	return cmp.Or(e.NoKops, errors.New("no kops binary is set; pass --kops, or set $KOPS"))
}

// errNoOldKops reports that [Config.OldKops] is needed.
var errNoOldKops = errors.New("a rollback needs the kops binary that managed the cluster before the migration; pass it with --kops-before, or pass --download-kops")

func (w snapshot) groupByName(name string) (cloud.Group, bool) {
	return lists.Find(w.Cloud.Groups, func(g cloud.Group) bool { return g.Name == name })
}

// controlPlaneSize returns how many control-plane nodes have to work. One that is missing counts, and so does a surplus one.
func (w snapshot) controlPlaneSize() (n int) {
	for _, g := range w.groups(cluster.RoleControlPlane) {
		n += max(len(g.Living()), w.desiredSize(g))
	}
	return n
}

// groups returns the observed groups of a role sorted by name, as kOps does.
func (w snapshot) groups(role cluster.Role) (all []cloud.Group) {
	for _, g := range w.Cloud.Groups {
		if g.Role == role {
			all = append(all, g)
		}
	}
	slices.SortFunc(all, func(a, b cloud.Group) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// balancer returns the network load balancer in front of the API.
func (w snapshot) balancer() (cloud.LoadBalancer, bool) {
	if kops.On(w.Cloud.Cloud).DirectConfigServer {
		return w.controlPlaneAddresses()
	}
	return w.Cloud.APIBalancer()
}

// pollUntilDone polls until check reports nothing pending, or ctx ends. Errors are retried: API servers are unavailable
// at times, above all while they are replaced.
func (e *Executor) pollUntilDone(ctx context.Context, what string, check func(context.Context) (pending string, err error)) error {
	last := "no check has finished"
	for {
		pending, err := check(ctx)
		switch {
		case err == nil && pending == "":
			return nil
		case err == nil:
			last = pending
		case ctx.Err() == nil:
			last = humanize.Line(err.Error())
		}
		select {
		case <-time.After(e.Poll):
		case <-ctx.Done():
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return fmt.Errorf("%s: timed out: %s", what, last)
			}
			return fmt.Errorf("%s: %w", what, context.Cause(ctx))
		}
	}
}

func (e *Executor) isStepDoneInThisProcess(step plan.StepID) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.completed[step]
}

// markDone records that a step's change succeeded. A step of a rollback invalidates
// those done forward, and vice versa.
func (e *Executor) markDone(s plan.Planned) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if s.Reverts != e.inRollback {
		clear(e.completed)
	}
	e.completed[s.ID], e.inRollback = true, s.Reverts
}

// markDoneOnSuccess records the step as done in this process if err is nil, and returns err.
func (e *Executor) markDoneOnSuccess(s plan.Planned, err error) error {
	if err == nil {
		e.markDone(s)
	}
	return err
}
