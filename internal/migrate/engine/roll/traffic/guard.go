package traffic

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kube/pages"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
)

// Config configures a [Guard]. All fields but Cloud and Resumed are required.
type Config struct {
	API pages.Getter
	// Cloud is nil if the load balancers cannot be asked. A new target then counts after [Registration] and [HealthCheck].
	Cloud Cloud
	// Timeout bounds each wait.
	Timeout time.Duration
	// Resumed is true if an earlier process may just have returned nodes to their load balancers.
	Resumed bool
	// Awaiting is told what the guard waits for, and Log gets a line for each wait and for what cannot be read.
	Awaiting func(roll.Wait)
	Log      func(line string)
}

// Cloud reads the targets of load balancers.
type Cloud interface {
	TargetsOfGroup(ctx context.Context, group string) ([]cloud.TargetGroup, error)
	TargetsBehind(ctx context.Context, dnsNameOrARN string) ([]cloud.TargetGroup, error)
}

// Guard decides when workers and pods may leave their load balancers. It counts what it has allowed as gone, so that two targets do not
// both leave because of each other. It is safe for concurrent use.
type Guard struct {
	config Config
	reader *reader

	mu   sync.Mutex // guards what follows; nothing is read from the cluster under it
	view view
	// lastSeen has the evicted pods, until their successors have had time to appear.
	lastSeen map[types.UID]seenPod
	// tried has the pods whose eviction [Guard.TryEviction] has allowed since the latest observation.
	tried map[types.UID]bool
	// began has the start of each wait until its request is granted, since a drain may be repeated.
	began map[waiter]time.Time
	// heldUp has the last time at which an eviction had to wait, by node.
	heldUp map[string]time.Time
}

// A waiter is the subject of a request. The next pod of a StatefulSet has the same name, and another UID.
type waiter struct {
	subject string
	uid     types.UID
}

type seenPod struct {
	Pod
	at time.Time
}

const (
	// interval is the pause between two decisions of a wait. Most of them make no request.
	interval = time.Second
	// drainingInterval is the same for a worker that is still being drained, which may take as long as the soak.
	drainingInterval = targetsLifetime
	// recreation is how long after an evicted pod's end its owner may take to create the next.
	recreation = 15 * time.Second
)

// NewGuard returns a guard that has seen nothing. It makes no request.
func NewGuard(c Config) *Guard {
	g := &Guard{
		config: c, reader: newReader(c), lastSeen: map[types.UID]seenPod{}, began: map[waiter]time.Time{}, heldUp: map[string]time.Time{},
		tried: map[types.UID]bool{},
		view: view{
			leftGroup: map[string]bool{}, leftServices: map[string]bool{}, evicted: map[types.UID]bool{},
			appeared: map[string]time.Time{}, selective: map[string]bool{},
		},
	}
	if c.Resumed {
		g.view.unsettled = time.Now()
	}

	return g
}

// Observe gives the guard the latest observation. It makes no request.
func (g *Guard) Observe(o Observation) {
	g.mu.Lock()
	defer g.mu.Unlock()

	v := &g.view
	v.workers, v.workerByNode = nil, map[string]*Worker{}
	for _, w := range o.Workers {
		v.workers = append(v.workers, &w)
		if w.Node != "" {
			v.workerByNode[w.Node] = &w
		}
		if v.appeared[w.ID].IsZero() {
			v.appeared[w.ID] = time.Now()
		}
	}

	v.podsByNamespace, v.podsWithHostPorts = map[string][]*Pod{}, nil
	for _, p := range o.Pods {
		if g.tried[p.uid] && !p.terminating { // its eviction was refused
			delete(v.evicted, p.uid)
		}

		if v.evicted[p.uid] {
			g.lastSeen[p.uid] = seenPod{p, time.Now()}
		} else {
			v.addPod(&p)
		}
	}
	clear(g.tried)

	maps.DeleteFunc(g.lastSeen, func(_ types.UID, p seenPod) bool { return time.Since(p.at) > recreation })
	for _, p := range g.lastSeen {
		v.addPod(&p.Pod)
	}
}

func (v *view) addPod(p *Pod) {
	v.podsByNamespace[p.namespace] = append(v.podsByNamespace[p.namespace], p)
	if len(p.hostPorts) > 0 {
		v.podsWithHostPorts = append(v.podsWithHostPorts, p)
	}
}

// HeldUp returns the last time at which an eviction from a node had to wait; zero if none had to. That wait has a deadline of its own.
func (g *Guard) HeldUp(node string) time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()

	return g.heldUp[node]
}

// A request asks that a worker or a pod may leave some load balancers. Its functions are called under the guard's lock.
type request struct {
	// subject is what leaves, and advice says how to go on without the load balancer.
	subject, advice string
	// uid is empty for a worker.
	uid types.UID
	// worker finds the worker, or that of the pod.
	worker func(*Worker) bool
	// inGroup selects the load balancers of the worker's group, and inService, which may be nil, those of Services.
	inGroup   bool
	inService func(*service) bool
	keeps     func(v *view, b balancer, w *Worker, since time.Time) bool
	grant     func(*view, *Worker)
	// drained is closed when the drain of a worker has ended. It is nil for a pod.
	drained <-chan struct{}

	// since is when the wait began that has a deadline; zero until then.
	since time.Time
	// refusedBy is the source that has last refused. It is asked first, so that a long wait reads no other.
	refusedBy source
	// isAssumed is true if that one cannot be asked.
	isAssumed bool
}

// AwaitLeaveGroup returns when a worker may leave its group's load balancers. drained is closed when its drain has ended.
func (g *Guard) AwaitLeaveGroup(ctx context.Context, id string, drained <-chan struct{}) error {
	return g.await(ctx, leaveGroup(id, drained))
}

// TryLeaveServices reports whether a node that has not been drained may leave the load balancers of Services now.
func (g *Guard) TryLeaveServices(ctx context.Context, node string) (bool, error) {
	return g.try(ctx, leaveServices(node, make(chan struct{})))
}

// AwaitLeaveServices returns when a node may leave the load balancers of Services. drained is closed when its drain has ended.
func (g *Guard) AwaitLeaveServices(ctx context.Context, node string, drained <-chan struct{}) error {
	return g.await(ctx, leaveServices(node, drained))
}

// AwaitEviction returns when no load balancer depends on a pod, or waiting would not change that.
func (g *Guard) AwaitEviction(ctx context.Context, p *corev1.Pod) error {
	return g.await(ctx, g.eviction(Summarize(p), false))
}

// TryEviction reports whether a pod of the latest observation may be evicted now. It may not while that is unknown. The caller tries
// the eviction before the next observation, and asks again if it is refused.
func (g *Guard) TryEviction(ctx context.Context, uid types.UID) bool {
	pod, isWatched := g.findPod(uid)
	if !isWatched {
		return true
	}

	granted, _ := g.try(ctx, g.eviction(pod, true))
	return granted
}

func (g *Guard) findPod(uid types.UID) (Pod, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()

	for _, pods := range g.view.podsByNamespace {
		if at := slices.IndexFunc(pods, func(p *Pod) bool { return p.uid == uid }); at >= 0 {
			return *pods[at], true
		}
	}
	return Pod{}, false
}

func (g *Guard) eviction(pod Pod, isTriedOnce bool) *request {
	return &request{
		subject: "pod " + pod.namespace + "/" + pod.name, advice: "delete that pod", uid: pod.uid,
		worker:  func(w *Worker) bool { return w.Node == pod.node },
		inGroup: true, inService: func(s *service) bool { return s.selects(&pod) },
		keeps: func(v *view, b balancer, _ *Worker, since time.Time) bool {
			keeps := v.keepsPod(b, &pod, since)
			if keeps {
				g.heldUp[pod.node] = v.now
			}
			return keeps
		},
		grant: func(v *view, _ *Worker) { v.evicted[pod.uid], g.tried[pod.uid] = true, isTriedOnce },
	}
}

func leaveGroup(id string, drained <-chan struct{}) *request {
	return &request{
		subject: "instance " + id, advice: "deregister that instance",
		worker: func(w *Worker) bool { return w.ID == id }, inGroup: true, drained: drained,
		keeps: func(v *view, b balancer, w *Worker, since time.Time) bool {
			return v.keepsWorker(b, w, isClosed(drained), since)
		},
		grant: func(v *view, _ *Worker) { v.leftGroup[id] = true },
	}
}

func leaveServices(node string, drained <-chan struct{}) *request {
	return &request{
		subject: "node " + node, advice: "give that node the label " + corev1.LabelNodeExcludeBalancers,
		worker: func(w *Worker) bool { return w.Node == node }, inService: func(*service) bool { return true }, drained: drained,
		keeps: func(v *view, b balancer, w *Worker, since time.Time) bool {
			return v.keepsWorker(b, w, isClosed(drained), since)
		},
		grant: func(v *view, w *Worker) { v.leftServices[w.ID] = true },
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// try grants a request unless a load balancer needs what would leave.
func (g *Guard) try(ctx context.Context, r *request) (granted bool, _ error) {
	services, err := g.reader.listServices(ctx)
	if err != nil {
		return false, err
	}

	var answers []answer
	for _, from := range g.sourcesOf(r, services) {
		a, err := g.reader.readTargets(ctx, from)
		if err != nil {
			return false, err
		}

		answers = append(answers, a)
		if from.name == r.refusedBy.name && !g.decide(r, services, answers, false) {
			return false, nil
		}
	}

	return g.decide(r, services, answers, true), nil
}

// sourcesOf returns whose load balancers a request concerns, beginning with the one that has last refused it.
func (g *Guard) sourcesOf(r *request, services []service) []source {
	g.mu.Lock()
	defer g.mu.Unlock()

	var all []source
	w := g.view.findWorker(r)
	if w != nil && w.BalancedGroup != "" && r.inGroup {
		all = append(all, groupSource(w.BalancedGroup, w.Group))
	}
	for _, s := range services {
		if s.address != "" && r.inService != nil && r.inService(&s) {
			all = append(all, source{service: &s, name: s.String()})
		}
	}

	last := slices.IndexFunc(all, func(s source) bool { return s.name == r.refusedBy.name })
	if last > 0 {
		all[0], all[last] = all[last], all[0]
	}

	return all
}

func (v *view) findWorker(r *request) *Worker {
	at := slices.IndexFunc(v.workers, r.worker)
	if at < 0 {
		return nil
	}
	return v.workers[at]
}

// decide reports whether none of the load balancers that have answered refuses a request. If they are all, it grants the request.
func (g *Guard) decide(r *request, services []service, answers []answer, areAll bool) bool {
	g.mu.Lock()
	defer g.mu.Unlock()

	v := &g.view
	v.now, v.services = time.Now(), services
	w := v.findWorker(r)
	if w == nil {
		return true // it no longer runs
	}

	for _, a := range answers {
		for _, b := range v.balancersOf(a.source, a.groups, a.isKnown) {
			if r.keeps(v, b, w, cmp.Or(r.since, v.now)) {
				r.refusedBy, r.isAssumed = a.source, !a.isKnown
				return false
			}
		}
	}

	if areAll {
		r.grant(v, w)
		delete(g.began, waiter{r.subject, r.uid})
	}
	return true
}
