package kopsexec_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// A reclaim is a way in which a Spot Instance ends.
type reclaim int

const (
	// drained: the termination handler labels, cordons and drains the node during the notice, as kOps sets it up by default
	// (aws/aws-node-termination-handler, pkg/node/node.go, CordonAndDrain).
	drained reclaim = iota
	// tainted: it sets its taint first, as with taintNode.
	tainted
	// rebalanced: the group has launched the replacement before the notice.
	rebalanced
	// unhandled: no handler runs, so the node just ends.
	unhandled
	reclaimKinds
)

const (
	spotNotice = 2 * time.Minute
	// healthCheckDelay is how long a group takes to replace an instance that has ended. It is an assumption.
	healthCheckDelay = time.Minute
	// reactionTime is how long Muster may act on what it has seen before an interruption.
	reactionTime = 20 * time.Second
)

// spotSetup is a cluster whose workers are Spot Instances.
type spotSetup struct {
	*appSetup
	running sync.WaitGroup

	mu sync.Mutex // guards what follows
	// reclaimed has the instances that were interrupted, and events says when.
	reclaimed map[string]bool
	events    []string
	lastEvent time.Time
	faults    []string
}

// The workloads of a [spotSetup] that Muster's evictions are judged by.
const (
	soloKey   = "shop/solo"
	quorumKey = "shop/quorum"
)

func setupWithSpot(t *testing.T, c appCluster) *spotSetup {
	c.workloads = append(c.workloads,
		workloadtest.Workload{Name: "solo", Startup: 30 * time.Second},
		workloadtest.Workload{Name: "quorum", Kind: workloadtest.StatefulSet, Replicas: 3, Startup: 40 * time.Second},
	)

	return setupWithApps(t, c).useSpot()
}

// useSpot makes the workers of the first group Spot Instances.
func (a *appSetup) useSpot() *spotSetup {
	s := &spotSetup{appSetup: a, reclaimed: map[string]bool{}}
	a.t.Cleanup(s.running.Wait)
	s.check(s.aws.UseSpot(a.t.Context(), "nodes-a"))

	return s
}

// pause reports whether some time has passed, and the test is still running.
func (s *spotSetup) pause(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-s.t.Context().Done():
		return false
	}
}

func (s *spotSetup) note(event string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.lastEvent = time.Now()
	s.events = append(s.events, s.lastEvent.Format(time.TimeOnly)+" "+event)
}

// interrupt begins the interruption of a worker, unless it has had one.
func (s *spotSetup) interrupt(id string, kind reclaim) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reclaimed[id] {
		return
	}
	s.reclaimed[id] = true

	ctx := s.t.Context()
	s.running.Go(func() {
		if kind == rebalanced {
			s.check(s.aws.Rebalance(ctx, id))
			s.pause(30 * time.Second)
		}
		if kind != unhandled {
			s.note(id + " gets its notice")
			s.handleNotice(ctx, id, kind == tainted)
		}

		s.note(id + " ends")
		s.apps.TerminateForOthers(id)
		s.check(s.aws.Reclaim(ctx, id))

		s.pause(healthCheckDelay)
		s.check(s.aws.CheckHealth(ctx, "nodes-a"))
	})
}

func (s *spotSetup) check(err error) {
	if err != nil && s.t.Context().Err() == nil {
		s.t.Error(err)
	}
}

// handleNotice plays the termination handler until the notice has run out. Its requests fail if there is no such Node.
func (s *spotSetup) handleNotice(ctx context.Context, id string, taints bool) {
	api, end := s.apps.Client(s.t), time.Now().Add(spotNotice)

	if n := s.kube.Node(id); n != nil && taints {
		n.Spec.Taints = append(n.Spec.Taints, corev1.Taint{Key: "aws-node-termination-handler/spot-itn", Effect: corev1.TaintEffectNoSchedule})
		s.kube.PutNode(*n)
	}
	patch := fmt.Appendf(nil, `{"metadata":{"labels":{%q:"aws-node-termination-handler"}},"spec":{"unschedulable":true}}`, corev1.LabelNodeExcludeBalancers)
	_, _ = api.CoreV1().Nodes().Patch(ctx, id, types.MergePatchType, patch, metav1.PatchOptions{})

	for !s.apps.EvictForOthers(id) && time.Now().Before(end) {
		if !s.pause(5 * time.Second) {
			return
		}
	}

	s.pause(time.Until(end))
}

// RoundTrip is Muster's API. It notes each eviction that adds to what an interruption has taken from a workload.
func (s *spotSetup) RoundTrip(r *http.Request) (*http.Response, error) {
	key, least := "", 0
	switch {
	case !strings.HasSuffix(r.URL.Path, "/eviction"):
	case changesPod(r, "solo-") && s.hasFullRole() && !s.noSurge:
		key, least = soloKey, 1
	case changesPod(r, "quorum-") && !s.noSurge:
		key, least = quorumKey, 2
	}
	if key == "" {
		return s.apps.RoundTrip(r)
	}

	before := s.apps.Record(key).Ready
	response, err := s.apps.RoundTrip(r)
	after := s.apps.Record(key).Ready

	s.mu.Lock()
	defer s.mu.Unlock()
	if after < before && after < least && time.Since(s.lastEvent) > reactionTime {
		s.faults = append(s.faults, fmt.Sprintf("at %s, an eviction has left %s with %d pods\n%s", time.Now().Format(time.TimeOnly), key, after, s.apps.History(key)))
	}

	return response, err
}

// run makes a pass through an API, and fails the test unless it ends as expected.
func (s *spotSetup) run(ended string, c reconcile.Config, api http.RoundTripper) (reconcile.Result, *trace) {
	s.t.Helper()

	result, progress := s.reconcileOnce(s.file, c, func(c *kopsexec.Config) {
		s.connect(c)
		s.by(api)(c)
	})

	s.mu.Lock()
	defer s.mu.Unlock()
	progress.add("%s", strings.Join(s.events, "\n"))
	s.checkEnded(ended, result, progress)

	return result, progress
}

// checkNothingElseIsLost waits for the interruptions to end. It fails the test if Muster has added to them, or has left something behind.
func (s *spotSetup) checkNothingElseIsLost(progress *trace) {
	s.t.Helper()

	s.running.Wait()
	time.Sleep(8 * time.Minute)

	for _, end := range s.apps.Terminations() {
		if len(end.Undrained) > 0 {
			s.faults = append(s.faults, fmt.Sprintf("%s was terminated with %v", end.Node, end.Undrained))
		}
	}

	g := s.group("nodes-a")
	for _, i := range g.Instances {
		if i.Detached {
			s.faults = append(s.faults, i.ID+" is still detached")
		}
	}
	if len(g.Instances) < s.workers || g.Desired != s.workers {
		s.faults = append(s.faults, fmt.Sprintf("the group has %d of %d workers", len(g.Instances), g.Desired))
	}

	if len(s.faults) > 0 {
		s.t.Errorf("%s\n%s\n%s\n%s", strings.Join(s.faults, "\n"), strings.Join(s.events, "\n"), s.appCluster, progress)
	}

	for _, w := range s.workloads {
		s.checkWhole(w.Key(), progress)
	}
	s.checkNothingIsLeft()
}
