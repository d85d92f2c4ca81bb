package kopsexec_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/killtest"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/testing/kubetest"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

const (
	// targetRegistration is the figure of test/e2e/aws/delays.go.
	targetRegistration = 195 * time.Second
	// healthCheckTime is two checks, 10 s apart, as the AWS cloud controller sets them.
	healthCheckTime = 20 * time.Second

	ingressKey      = "shop/ingress"
	ingressNodePort = 30080
	ingressAddress  = "a1b2-c3d4.elb.us-east-1.amazonaws.com"
)

// ingressPods is an ingress controller.
func ingressPods(replicas int) workloadtest.Workload {
	return workloadtest.Workload{
		Name: "ingress", Replicas: replicas, OnePerNode: true, Startup: 20 * time.Second, Budget: &workloadtest.Budget{MaxUnavailable: 1},
	}
}

// frontEnd says how traffic gets to the workload ingress.
type frontEnd struct {
	// ofGroup attaches the load balancer to the workers' group, in front of a Service of type NodePort. Otherwise it is the Service's.
	ofGroup bool
	// local is externalTrafficPolicy: Local.
	local bool
	// allGroups makes the workers of every group targets of the Service's load balancer, and not only those of nodes-a.
	allGroups bool
	// denied keeps Muster from reading the targets.
	denied bool
}

// balancedSetup is a cluster with a simulated load balancer, which counts its healthy targets, and the time in which it has none.
//
// The Service controller registers every Node without the label that excludes it (k8s.io/cloud-provider v0.34.0,
// controllers/service/controller.go). Auto Scaling registers the instances that it launches, and deregisters those that it detaches.
type balancedSetup struct {
	*appSetup
	frontEnd

	mu sync.Mutex // guards what follows
	// registered and passing are when each target was registered, and since when it has passed its health check.
	registered, passing map[string]time.Time
	// byHand has the instances that were registered after they had left their group.
	byHand map[string]bool
	// failsNewTargets lets only the instances from the start pass.
	failsNewTargets bool
	original        []string
	gap             time.Duration
	// had is how many healthy targets it had at the start, and fewest the lowest number since, first at fewestAt.
	had, fewest int
	fewestAt    time.Time
	// reads counts how often Muster has asked for the targets.
	reads int
}

// setupWithBalancer returns a cluster whose load balancer has had its targets for an hour. Call it in a synctest bubble.
func setupWithBalancer(t *testing.T, c appCluster, f frontEnd) *balancedSetup {
	t.Helper()

	c.bootTime = 150 * time.Second
	return addBalancer(setupWithApps(t, c), f)
}

// addBalancer puts a load balancer in front of a cluster's workload ingress.
func addBalancer(a *appSetup, f frontEnd) *balancedSetup {
	t := a.t
	b := &balancedSetup{
		appSetup: a, frontEnd: f,
		registered: map[string]time.Time{}, passing: map[string]time.Time{}, byHand: map[string]bool{},
	}
	b.operator = balancedMachines{b.operator, b}
	b.original = b.kube.Nodes()

	if f.ofGroup {
		err := b.aws.Change(t.Context(), func(s *kopstest.FakeState) error {
			s.Groups[1].Balancers = []string{"shop"}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	b.had = b.checkTargets(t.Context(), time.Now().Add(-time.Hour))
	b.fewest = b.had

	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { b.sendRequests(ctx) })
	t.Cleanup(func() { stop(); running.Wait() })

	return b
}

func (b *balancedSetup) sendRequests(ctx context.Context) {
	const every = 5 * time.Second

	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(every):
		}

		healthy := b.checkTargets(ctx, time.Now())
		if ctx.Err() != nil {
			return
		}

		b.mu.Lock()
		if healthy == 0 {
			b.gap += every
		}
		if healthy < b.fewest {
			b.fewest, b.fewestAt = healthy, time.Now()
		}
		b.mu.Unlock()
	}
}

// checkTargets brings the targets up to date as of a time, and returns how many are healthy.
func (b *balancedSetup) checkTargets(ctx context.Context, now time.Time) (healthy int) {
	state, _ := b.aws.Read(ctx) // it fails only when the test ends

	hasPod := map[string]bool{}
	for _, p := range b.apps.Pods(ingressKey) {
		isReady := func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue }
		if p.DeletionTimestamp == nil && slices.ContainsFunc(p.Status.Conditions, isReady) {
			hasPod[p.Spec.NodeName] = true
		}
	}

	b.mu.Lock()
	defer b.mu.Unlock()

	registered, passing := map[string]time.Time{}, map[string]time.Time{}
	keep := func(now, before map[string]time.Time, id string, since time.Time) {
		now[id] = before[id]
		if now[id].IsZero() {
			now[id] = since
		}
	}

	for _, i := range state.Instances {
		node := b.kube.Node(i.ID)
		if !b.isTarget(i, node) {
			continue
		}
		keep(registered, b.registered, i.ID, now)

		answers := node != nil && (!b.local || hasPod[i.ID])
		if answers && (!b.failsNewTargets || slices.Contains(b.original, i.ID)) {
			keep(passing, b.passing, i.ID, now)
		}
	}
	b.registered, b.passing = registered, passing

	return len(slices.DeleteFunc(b.targets(), func(t cloud.Target) bool { return t.Health != cloud.TargetHealthy }))
}

func (b *balancedSetup) isTarget(i kopstest.FakeInstance, node *corev1.Node) bool {
	isWorker := strings.HasPrefix(i.Group, "nodes-")

	switch {
	case i.Group != "nodes-a" && !(b.allGroups && isWorker):
		return false
	case b.ofGroup:
		return !i.Out && (!i.Detached || b.byHand[i.ID])
	case node == nil:
		return false
	}

	_, isExcluded := node.Labels[corev1.LabelNodeExcludeBalancers]
	return !isExcluded
}

// targets returns the targets as DescribeTargetHealth does. The caller holds the mutex.
func (b *balancedSetup) targets() (all []cloud.Target) {
	for id, since := range b.registered {
		t := cloud.Target{ID: id, Port: ingressNodePort, Health: cloud.TargetUnhealthy}
		switch {
		case time.Since(since) < targetRegistration:
			t.Health = cloud.TargetInitial
		case !b.passing[id].IsZero() && time.Since(b.passing[id]) >= healthCheckTime:
			t.Health = cloud.TargetHealthy
		}
		all = append(all, t)
	}

	return all
}

func (b *balancedSetup) failNewTargets(fails bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failsNewTargets = fails
}

// balancedMachines are those of a cloud with the simulated load balancer.
type balancedMachines struct {
	cloudOperator
	b *balancedSetup
}

func (m balancedMachines) TargetsOfGroup(ctx context.Context, _ string) ([]cloud.TargetGroup, error) {
	return m.TargetsBehind(ctx, ingressAddress)
}

func (m balancedMachines) TargetsBehind(context.Context, string) ([]cloud.TargetGroup, error) {
	if m.b.denied {
		return nil, fmt.Errorf("elasticloadbalancing:DescribeTargetHealth: %w", cloud.ErrDenied)
	}

	m.b.mu.Lock()
	defer m.b.mu.Unlock()
	m.b.reads++

	return []cloud.TargetGroup{{Name: "shop", Targets: m.b.targets()}}, nil
}

func (m balancedMachines) Register(ctx context.Context, id string) error {
	m.b.mu.Lock()
	m.b.byHand[id] = true
	m.b.mu.Unlock()

	return m.cloudOperator.Register(ctx, id)
}

func (m balancedMachines) Detach(ctx context.Context, id string) error {
	m.b.leaveGroup(id)
	return m.cloudOperator.Detach(ctx, id)
}

func (m balancedMachines) RemoveSurplus(ctx context.Context, group, old, surplus string) error {
	state, err := m.b.aws.Read(ctx)
	if err == nil && slices.Contains(state.Groups[1].Replacing, old) {
		m.b.leaveGroup(surplus)
	}

	return m.cloudOperator.RemoveSurplus(ctx, group, old, surplus)
}

// leaveGroup deregisters an instance from its group's load balancer, so that its next registration takes the full time.
func (b *balancedSetup) leaveGroup(id string) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.ofGroup {
		delete(b.byHand, id)
		delete(b.registered, id)
	}
}

// RoundTrip adds the Service to the cluster's API.
func (b *balancedSetup) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path != "/api/v1/services" {
		return b.apps.RoundTrip(r)
	}

	s := corev1.Service{
		Namespace: "shop", Name: "ingress",
		Spec: corev1.ServiceSpec{
			Type: corev1.ServiceTypeNodePort, ExternalTrafficPolicy: corev1.ServiceExternalTrafficPolicyCluster,
			Selector: map[string]string{"app": "ingress"}, Ports: []corev1.ServicePort{{Port: 80, NodePort: ingressNodePort}},
		},
	}
	if b.local {
		s.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
	}
	if !b.ofGroup {
		s.Spec.Type, s.Status.LoadBalancer.Ingress = corev1.ServiceTypeLoadBalancer, []corev1.LoadBalancerIngress{{Hostname: ingressAddress}}
	}

	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	err := json.NewEncoder(w).Encode(corev1.ServiceList{Items: []corev1.Service{s}})

	return w.Result(), err
}

// wantEnd is that of [appSetup], with the Service.
func (b *balancedSetup) wantEnd(ended string, direction journal.Direction) (reconcile.Result, *trace) {
	b.t.Helper()

	return b.appSetup.wantEnd(ended, direction, func(c *kopsexec.Config) { c.Kube = kubetest.ClientBy(b.t, "", b) })
}

// migrateThrough runs a number of the migration's steps.
func (b *balancedSetup) migrateThrough(steps int) {
	b.reconcileOnce(b.file, reconcile.Config{Gates: b.until(b.file, steps)}, func(c *kopsexec.Config) {
		useDefaults(c)
		c.Kube = kubetest.ClientBy(b.t, "", b)
	})
}

// killAfter runs the migration in a process that is killed some time after it has had the first worker launched.
func (b *balancedSetup) killAfter(d time.Duration) {
	b.killWhen(func() bool { return len(b.group("nodes-a").Instances) > b.workers }, d)
}

// killWhen runs the migration in a process that is killed some time after a condition has become true.
func (b *balancedSetup) killWhen(hasHappened func() bool, d time.Duration) {
	ctx, die := context.WithCancel(b.t.Context())
	fuse := &killtest.Fuse{At: 1 << 20, Kill: die}

	var killer sync.WaitGroup
	defer killer.Wait()
	defer die()
	killer.Go(func() {
		for ctx.Err() == nil && !hasHappened() {
			time.Sleep(5 * time.Second)
		}
		time.Sleep(d)
		for fuse.Point() == nil {
			continue
		}
	})

	executor := b.executor(b.file, func(c *kopsexec.Config) {
		b.killable(fuse)(c)
		useDefaults(c)
		c.Kube = kubetest.ClientBy(b.t, "", killableAPI{b, fuse})
	})
	b.release(b.file)
	_, err := reconcile.Run(ctx, reconcile.Config{
		Plan: b.file, Store: killtest.Store{Store: b.store, Fuse: fuse}, Executor: executor, Owner: "test", Progress: &trace{t: b.t},
	})
	if err == nil {
		b.t.Fatal("the migration has ended before it was killed")
	}

	if _, err := lock.Break(b.t.Context(), b.store, runstate.LockKey(b.name)); err != nil {
		b.t.Fatal(err)
	}
}

func (m killableMachines) AddReplacement(ctx context.Context, group, old string) error {
	return m.fuse.Around(func() error { return m.cloudOperator.AddReplacement(ctx, group, old) })
}

func (m killableMachines) RemoveSurplus(ctx context.Context, group, old, surplus string) error {
	return m.fuse.Around(func() error { return m.cloudOperator.RemoveSurplus(ctx, group, old, surplus) })
}

func (m killableMachines) TerminateSurplus(ctx context.Context, group, old, surplus string) error {
	return m.fuse.Around(func() error { return m.cloudOperator.TerminateSurplus(ctx, group, old, surplus) })
}

// checkGap fails the test if the load balancer has been without a target for longer than some time, or the group has not got its size.
func (b *balancedSetup) checkGap(most time.Duration, progress *trace) {
	b.t.Helper()
	time.Sleep(targetRegistration)

	b.mu.Lock()
	gap := b.gap
	b.mu.Unlock()
	if gap > most {
		b.t.Errorf("the load balancer had no healthy target for %s\n%s\n%s", gap, b.appCluster, progress)
	}

	for _, g := range b.see().Cloud.Groups {
		attached := slices.DeleteFunc(g.Living(), func(i cloud.Instance) bool { return i.Detached })
		if g.Role == cluster.RoleNode && (len(g.Replacing) > 0 || g.Desired != b.workers || len(attached) != b.workers) {
			b.t.Errorf("%s ends as %+v; want %d workers\n%s", g.Name, g, b.workers, progress)
		}
	}
}
