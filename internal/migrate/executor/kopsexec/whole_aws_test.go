package kopsexec_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/timing"
)

// The delays of AWS and of a node, beside [targetRegistration] and [healthCheckTime]. None comes from Muster's estimates.
const (
	// launchDelay passes until a group launches an instance, after a call to Auto Scaling. AWS documents no figure, so it is assumed.
	launchDelay = 10 * time.Second
	// noticeDelay is the same after a termination through EC2, which only the group's periodic health check finds. It is assumed too.
	noticeDelay = time.Minute
	// deregistrationDelay is that of the API's target groups (kOps v1.36.3:pkg/model/awsmodel/api_loadbalancer.go:317).
	deregistrationDelay = 30 * time.Second
	// volumeRelease is the figure of test/e2e/aws/delays.go.
	volumeRelease = time.Minute

	// The next three are from the runs of outage-1 in test/figures.md. The kubelet starts two minutes after the launch, and the volumes
	// are requested after 145 s. The API accepts a write 43 s after that request, of which the load balancer's health checks take 20.
	untilKubelet     = 2 * time.Minute
	untilVolumeLook  = 25 * time.Second
	volumesToAnswers = 23 * time.Second
	// volumeLookInterval is that of etcd-manager (v3.0.20260707:pkg/volumes/boot.go:40).
	volumeLookInterval = time.Minute
	// apiServerPatience is how long an API server waits for etcd before it exits
	// (k8s.io/apiserver v0.34.3:pkg/storage/storagebackend/factory/etcd3.go, dialTimeout).
	apiServerPatience = 20 * time.Second
	// untilReady passes from a control-plane node's registration until its CNI works. In test/figures.md, five nodes take 155 s in all.
	untilReady = 30 * time.Second
)

// workerBoots are the times from the launch of a worker until it is Ready, which the workers take in turn. They begin at [untilKubelet],
// and end where users' reports of EKS do (https://github.com/aws-quickstart/quickstart-amazon-eks/issues/377 has 5 min with the drain).
var workerBoots = []time.Duration{180 * time.Second, 120 * time.Second, 240 * time.Second, 150 * time.Second, 210 * time.Second}

// apiServerAnswers returns when the API server of a control-plane instance first answers, if its volumes are free from a given time on.
func apiServerAnswers(launched, volumesFree time.Time) time.Time {
	kubelet := launched.Add(untilKubelet)

	look := kubelet.Add(untilVolumeLook)
	for look.Before(volumesFree) {
		look = look.Add(volumeLookInterval)
	}
	answers := look.Add(volumesToAnswers)

	// The kubelet restarts a container at once, and then after 10 s, 20 s and so on, up to 5 min (Kubernetes documentation, "Pod Lifecycle").
	start := kubelet
	for backOff := time.Duration(0); start.Add(apiServerPatience).Before(answers); backOff = min(max(2*backOff, 10*time.Second), 5*time.Minute) {
		start = start.Add(apiServerPatience + backOff)
	}

	return later(start, answers)
}

func later(a, b time.Time) time.Time { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }

// slowAWS gives the fake AWS those delays. It follows the fake's state, so it works for any order of calls.
type slowAWS struct {
	kopstest.FakeAWS
	// wake tells the booter that a machine has booted or ended.
	wake chan struct{}

	mu sync.Mutex // guards what follows
	// onTermination is told of each instance that ends.
	onTermination func(id string)
	instances     map[string]*slowInstance
	// exposed has, by port, since when the API's load balancer listens.
	exposed map[int]time.Time
	// volumesFree has, by group, when the volumes of its last control-plane node were released.
	volumesFree map[string]time.Time
	workers     int // that were launched
}

// slowInstance has the times of an instance. Those of an instance from before the simulation are zero.
type slowInstance struct {
	group                  string
	isNew, isControlPlane  bool
	isDetached, hasVolumes bool
	launched               time.Time
	// joins is when it can register its Node. It is not known while a control-plane instance lacks its volumes.
	joins time.Time
	// registered is when it was last registered with the API's load balancer, and left when it was deregistered since.
	registered, left time.Time
}

func (i *slowInstance) hasJoinedFor(d time.Duration) bool {
	return (i.hasVolumes || !i.isControlPlane) && time.Since(i.joins) >= d
}

// fakeAWSStore tells of each change of the fake AWS that it holds.
type fakeAWSStore struct {
	store.Store
	changed func(context.Context)
}

func (s *fakeAWSStore) Put(ctx context.Context, key string, data []byte, ifVersion store.Version) (store.Version, error) {
	version, err := s.Store.Put(ctx, key, data, ifVersion)
	if err == nil && s.changed != nil && strings.HasPrefix(key, "fake/") {
		s.changed(context.WithoutCancel(ctx))
	}

	return version, err
}

// slowDown returns the fake AWS of a store with delays. What it has now has been there for long.
func slowDown(ctx context.Context, s *fakeAWSStore) *slowAWS {
	c := &slowAWS{
		FakeAWS: kopstest.FakeAWS{Store: s}, wake: make(chan struct{}, 1), onTermination: func(string) {},
		instances: map[string]*slowInstance{}, exposed: map[int]time.Time{}, volumesFree: map[string]time.Time{},
	}

	state, _ := c.Read(ctx) // its store is in memory
	for _, i := range state.Instances {
		c.instances[i.ID] = &slowInstance{group: i.Group, isControlPlane: isControlPlaneGroup(state, i.Group), hasVolumes: true}
	}
	for _, port := range state.Balancers[0].Ports {
		c.exposed[port] = time.Time{}
	}

	s.changed = c.follow
	return c
}

func isControlPlaneGroup(state kopstest.FakeState, name string) bool {
	return slices.ContainsFunc(state.Groups, func(g kopstest.FakeGroup) bool { return g.Name == name && g.Role == cluster.RoleControlPlane })
}

func (c *slowAWS) wakeBooter() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// follow gives a time to everything that has changed in the fake.
func (c *slowAWS) follow(ctx context.Context) {
	c.mu.Lock()
	defer c.mu.Unlock()
	state, _ := c.Read(ctx)

	for _, port := range state.Balancers[0].Ports {
		if _, isKnown := c.exposed[port]; !isKnown {
			c.exposed[port] = time.Now()
		}
	}

	delay := launchDelay
	if lostMember := c.followTerminations(state); lostMember {
		delay = noticeDelay
	}

	hasVolumes := map[string]bool{} // by group
	for _, fake := range state.Instances {
		if c.instances[fake.ID] == nil {
			c.launch(fake, isControlPlaneGroup(state, fake.Group), time.Now().Add(delay))
		}

		i := c.instances[fake.ID]
		i.isDetached = fake.Detached
		i.followRegistration(fake.Out || fake.Detached)

		// The fake lists the oldest instance first.
		if i.isControlPlane && !i.hasVolumes && !hasVolumes[i.group] {
			i.hasVolumes = true
			c.joinAt(i, apiServerAnswers(i.launched, c.volumesFree[i.group]))
		}
		hasVolumes[i.group] = true
	}
}

// followTerminations forgets the instances that have ended, and reports whether one was still in its group.
func (c *slowAWS) followTerminations(state kopstest.FakeState) (lostMember bool) {
	for id, i := range c.instances {
		if slices.ContainsFunc(state.Instances, func(fake kopstest.FakeInstance) bool { return fake.ID == id }) {
			continue
		}

		if i.hasVolumes {
			c.volumesFree[i.group] = time.Now().Add(volumeRelease)
		}
		lostMember = lostMember || !i.isDetached

		delete(c.instances, id)
		c.onTermination(id)
		c.wakeBooter()
	}

	return lostMember
}

func (c *slowAWS) launch(fake kopstest.FakeInstance, isControlPlane bool, at time.Time) {
	i := &slowInstance{group: fake.Group, isNew: true, isControlPlane: isControlPlane, launched: at, registered: at}
	c.instances[fake.ID] = i

	if !isControlPlane {
		c.joinAt(i, at.Add(workerBoots[c.workers%len(workerBoots)]))
		c.workers++
	}
}

func (c *slowAWS) joinAt(i *slowInstance, at time.Time) {
	i.joins = at
	time.AfterFunc(time.Until(at), c.wakeBooter)
}

func (i *slowInstance) followRegistration(isOut bool) {
	switch {
	case isOut && i.left.IsZero():
		i.left = time.Now()
	case !isOut && !i.left.IsZero():
		i.left, i.registered = time.Time{}, time.Now()
	}
}

// instance returns the times of an instance; false if it has ended.
func (c *slowAWS) instance(id string) (slowInstance, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if i := c.instances[id]; i != nil {
		return *i, true
	}
	return slowInstance{}, false
}

// Observe hides the instances that the fake has launched too soon, and the health of targets that cannot be healthy yet.
func (c *slowAWS) Observe(ctx context.Context) (*cloud.Observation, error) {
	o, err := c.FakeAWS.Observe(ctx)
	if err != nil {
		return nil, err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	isHidden := func(id string) bool { return c.instances[id] == nil || c.instances[id].launched.After(time.Now()) }

	for n := range o.Groups {
		g := &o.Groups[n]
		g.Instances = slices.DeleteFunc(g.Instances, func(i cloud.Instance) bool { return isHidden(i.ID) })
		for m, i := range g.Instances {
			g.Instances[m].Launched = c.instances[i.ID].launched
		}
	}

	listeners := o.LoadBalancers[0].Listeners
	for n := range listeners {
		l := &listeners[n]
		l.Targets = slices.DeleteFunc(l.Targets, func(t cloud.Target) bool { return isHidden(t.ID) })
		for m, t := range l.Targets {
			switch i := c.instances[t.ID]; {
			case time.Since(later(i.registered, c.exposed[l.Port])) < targetRegistration+healthCheckTime:
				l.Targets[m] = cloud.Target{ID: t.ID, Port: t.Port, Health: cloud.TargetInitial}
			case !i.hasJoinedFor(healthCheckTime):
				l.Targets[m] = cloud.Target{ID: t.ID, Port: t.Port, Health: cloud.TargetUnhealthy}
			}
		}
	}

	return o, nil
}

// Deregister waits for the deregistration delay of the API's load balancer.
func (c *slowAWS) Deregister(ctx context.Context, id string) error {
	if err := c.FakeAWS.Deregister(ctx, id); err != nil {
		return err
	}

	if i, _ := c.instance(id); i.isControlPlane {
		return timing.Sleep(ctx, time.Until(i.left.Add(deregistrationDelay)))
	}
	return nil
}
