package traffic

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
	"github.com/muster-dev/muster/internal/timing"
)

// Config configures a [Guard]. All fields but Cloud and Resumed are required.
type Config struct {
	API API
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
	// recreation is how long after an evicted pod's end its owner may take to create the next.
	recreation = 15 * time.Second
)

// NewGuard returns a guard that has seen nothing. It makes no request.
func NewGuard(c Config) *Guard {
	g := &Guard{
		config: c, reader: newReader(c), lastSeen: map[types.UID]seenPod{}, began: map[waiter]time.Time{}, heldUp: map[string]time.Time{},
		view: view{leftGroup: map[string]bool{}, leftServices: map[string]bool{}, evicted: map[types.UID]bool{}},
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
	}

	v.podsByNamespace, v.podsWithHostPorts = map[string][]*Pod{}, nil
	for _, p := range o.Pods {
		if v.evicted[p.uid] {
			g.lastSeen[p.uid] = seenPod{p, time.Now()}
		} else {
			v.addPod(&p)
		}
	}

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
	keeps     func(*view, balancer, *Worker) bool
	grant     func(*view, *Worker)

	// refusedBy is the source that has last refused. It is asked first, so that a long wait reads no other.
	refusedBy source
	// isAssumed is true if that one cannot be asked.
	isAssumed bool
}

// TryDetach reports whether a worker may leave its group's load balancers before it has a replacement.
func (g *Guard) TryDetach(ctx context.Context, id string) (bool, error) {
	r := leaveGroup(id, nil)
	r.keeps = (*view).isLastTarget

	return g.try(ctx, r)
}

// TryLeaveGroup reports whether a worker that has not been drained may leave its group's load balancers now.
func (g *Guard) TryLeaveGroup(ctx context.Context, id string) (bool, error) {
	return g.try(ctx, leaveGroup(id, nil))
}

// AwaitLeaveGroup returns when a worker may leave its group's load balancers. drained is closed when its drain has ended.
func (g *Guard) AwaitLeaveGroup(ctx context.Context, id string, drained <-chan struct{}) error {
	return g.await(ctx, leaveGroup(id, drained))
}

// TryLeaveServices reports whether a node that has not been drained may leave the load balancers of Services now.
func (g *Guard) TryLeaveServices(ctx context.Context, node string) (bool, error) {
	return g.try(ctx, leaveServices(node, nil))
}

// AwaitLeaveServices returns when a node may leave the load balancers of Services. drained is closed when its drain has ended.
func (g *Guard) AwaitLeaveServices(ctx context.Context, node string, drained <-chan struct{}) error {
	return g.await(ctx, leaveServices(node, drained))
}

// AwaitEviction returns when no load balancer depends on a pod, or waiting would not change that.
func (g *Guard) AwaitEviction(ctx context.Context, p *corev1.Pod) error {
	return g.await(ctx, g.eviction(Summarize(p)))
}

// TryEviction reports whether a pod of the latest observation may be evicted now. It may not while that is unknown.
func (g *Guard) TryEviction(ctx context.Context, uid types.UID) bool {
	pod, isWatched := g.findPod(uid)
	if !isWatched {
		return true
	}

	granted, _ := g.try(ctx, g.eviction(pod))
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

func (g *Guard) eviction(pod Pod) *request {
	since := time.Now()

	return &request{
		subject: "pod " + pod.namespace + "/" + pod.name, advice: "delete that pod", uid: pod.uid,
		worker:  func(w *Worker) bool { return w.Node == pod.node },
		inGroup: true, inService: func(s *service) bool { return s.selects(&pod) },
		keeps: func(v *view, b balancer, _ *Worker) bool {
			keeps := v.keepsPod(b, &pod, since)
			if keeps {
				g.heldUp[pod.node] = v.now
			}
			return keeps
		},
		grant: func(v *view, _ *Worker) { v.evicted[pod.uid] = true },
	}
}

func leaveGroup(id string, drained <-chan struct{}) *request {
	return &request{
		subject: "instance " + id, advice: "deregister that instance",
		worker: func(w *Worker) bool { return w.ID == id }, inGroup: true,
		keeps: func(v *view, b balancer, w *Worker) bool { return v.keepsWorker(b, w, isClosed(drained)) },
		grant: func(v *view, _ *Worker) { v.leftGroup[id] = true },
	}
}

func leaveServices(node string, drained <-chan struct{}) *request {
	return &request{
		subject: "node " + node, advice: "give that node the label " + corev1.LabelNodeExcludeBalancers,
		worker: func(w *Worker) bool { return w.Node == node }, inService: func(*service) bool { return true },
		keeps: func(v *view, b balancer, w *Worker) bool { return v.keepsWorker(b, w, isClosed(drained)) },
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

// await repeats a request until it is granted. A load balancer that does not answer counts as one that refuses.
func (g *Guard) await(ctx context.Context, r *request) error {
	wait := roll.Wait{Subject: "traffic of " + r.subject}
	defer func() {
		if wait.What != "" {
			g.config.Awaiting(roll.Wait{Subject: wait.Subject})
		}
	}()

	for {
		granted, err := g.try(ctx, r)
		if granted || retry.IsPermanent(err) {
			return err
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}

		what := r.describeRefusal(err)
		if what != wait.What {
			wait.What, wait.Since = what, g.beginWait(waiter{r.subject, r.uid})
			wait.Until = wait.Since.Add(g.config.Timeout)
			g.config.Awaiting(wait)
			g.config.Log("waiting: " + what)
		}
		if time.Now().After(wait.Until) {
			return retry.Permanent(r.timedOut(g.config.Timeout, err))
		}

		pause := interval
		if err != nil {
			pause = retry.Interval
		}
		if timing.Sleep(ctx, pause) != nil {
			return ctx.Err()
		}
	}
}

func (g *Guard) beginWait(w waiter) time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.began[w].IsZero() {
		g.began[w] = time.Now()
	}
	return g.began[w]
}

func (r *request) describeRefusal(err error) string {
	if err != nil {
		return fmt.Sprintf("it is unknown whether a load balancer needs %s: %s", r.subject, humanize.Line(err.Error()))
	}

	text := fmt.Sprintf("the load balancer of %s still needs %s", r.refusedBy.name, r.subject)
	if r.isAssumed {
		text += "; Muster cannot ask it, and allows up to " + humanize.Duration(Registration) + " for a new target"
	}
	return text
}

func (r *request) timedOut(after time.Duration, err error) error {
	if err != nil {
		return fmt.Errorf("after %s, it is still unknown whether a load balancer needs %s: %w", humanize.Duration(after), r.subject, err)
	}

	return fmt.Errorf("after %s, the load balancer of %s has no healthy target but %s; find out why its other targets are not healthy, "+
		"or %s to go on without that traffic", humanize.Duration(after), r.refusedBy.name, r.subject, r.advice)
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
		all = append(all, source{group: w.BalancedGroup, name: "instance group " + w.Group})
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
			if r.keeps(v, b, w) {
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
