package workload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/drain"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/testing/kubetest"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// A bench has a watch on a simulated cluster with the nodes old-1 and new-1. Use it in a synctest bubble.
type bench struct {
	t      *testing.T
	server *kubetest.Server
	apps   *workloadtest.Cluster
	// stored is the ledger, and saving fails with saveErr.
	stored  []byte
	saveErr error
}

func newBench(t *testing.T, workloads ...workloadtest.Workload) *bench {
	b := &bench{t: t, server: kubetest.New()}
	b.server.PutNode(kubetest.ReadyNode("old-1", "us-east-1a"))
	b.apps = workloadtest.Start(b.server, 1, workloads...)
	b.server.PutNode(kubetest.ReadyNode("new-1", "us-east-1a"))

	return b
}

// watch returns the watch of a new process.
func (b *bench) watch() *Watch {
	return NewWatch(Config{
		Rules: newPlayer().rules, Client: b.apps.Client(b.t), GiveUp: func(string, string) error { return nil }, Log: func(string) {},
		Load: func(_ context.Context, value any) error {
			if b.stored == nil {
				return nil
			}
			return json.Unmarshal(b.stored, value)
		},
		Save: func(_ context.Context, value any) (err error) {
			if b.saveErr != nil {
				return b.saveErr
			}
			b.stored, err = json.Marshal(value)
			return err
		},
	})
}

func (b *bench) observe(w *Watch) ([]roll.Absence, error) {
	time.Sleep(2 * time.Second)
	s := roll.Snapshot{Time: time.Now(), Groups: []roll.Group{{Name: "nodes", Desired: 1}}}
	for _, name := range []string{"old-1", "new-1"} {
		n, isOld := b.server.Node(name), name == "old-1"
		node := &roll.Node{Name: name, Cordoned: n.Spec.Unschedulable, Draining: drain.IsDraining(n)}
		s.Groups[0].Instances = append(s.Groups[0].Instances, roll.Instance{ID: name, Outdated: isOld, Detached: isOld, Node: node})
	}

	list, err := b.apps.Client(b.t).CoreV1().Pods("").List(b.t.Context(), metav1.ListOptions{})
	if err != nil {
		b.t.Fatal(err)
	}
	var pods []Pod
	for _, p := range list.Items {
		pods = append(pods, Summarize(&p))
	}

	return w.Observe(b.t.Context(), s, pods)
}

// drain drains old-1 for some time, and returns the last observation's result.
func (b *bench) drain(w *Watch, lasting time.Duration) (absences []roll.Absence, err error) {
	paced := w.BeginDrain("old-1")
	defer paced.End()

	ended := make(chan error)
	go func() {
		ended <- drain.Node(b.t.Context(), drain.Config{Client: w.Client, Timeout: lasting, Pacer: paced}, "old-1", func(string) {})
	}()
	for began := time.Now(); time.Since(began) < lasting; {
		absences, err = b.observe(w)
	}
	<-ended

	return absences, err
}

func TestNothingChangesThatCouldNotBeStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, workloadtest.Workload{Name: "web"}, workloadtest.Workload{Name: "db", Kind: workloadtest.StatefulSet})
		b.saveErr = errors.New("the state store is full")

		_, err := b.drain(b.watch(), time.Minute)

		changes := len(b.apps.Released()) + len(b.apps.ForeignPods()) + b.apps.Record("shop/web").Evictions + b.apps.Record("shop/db").Evictions
		if !errors.Is(err, b.saveErr) || changes > 0 {
			t.Errorf("got %v and %d changes, want the store's error and none", err, changes)
		}
	})
}

func TestADrainLosesItsTurnWhenTheSuccessorIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, workloadtest.Workload{Name: "web"})
		w, old := b.watch(), b.apps.Pods("shop/web")[0]
		node := b.server.Node("old-1")
		node.Spec.Unschedulable = true
		b.server.PutNode(*node)

		paced := w.BeginDrain("old-1")
		defer paced.End()
		paced.Announce([]corev1.Pod{old})
		hasTurn := func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()

			return paced.AwaitTurn(ctx, &old) == nil
		}

		for range 15 {
			b.observe(w)
		}
		if !hasTurn() {
			t.Fatalf("the pod may not be evicted although its successor is up:\n%s", b.apps.History("shop/web"))
		}

		if err := w.deletePod(t.Context(), w.ledger.Entries[0].Moves[0].Successor); err != nil {
			t.Fatal(err)
		}
		_, err := b.observe(w)

		if err != nil || hasTurn() {
			t.Errorf("got %v, and the last ready pod may still be evicted:\n%s", err, b.apps.History("shop/web"))
		}
	})
}

func TestAResumedWatchKeepsTheNodeOfAnEvictedPod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, workloadtest.Workload{Name: "db", Kind: workloadtest.StatefulSet, Startup: 5 * time.Minute})
		b.drain(b.watch(), time.Minute)

		absences, err := b.observe(b.watch())

		if err != nil || len(absences) != 1 || !absences[0].LacksPods || !slices.Contains(absences[0].Keeps, "old-1") {
			t.Errorf("got %+v and %v, want old-1 kept for a missing pod", absences, err)
		}
	})
}

func TestACleanupNeedsOnlyTheAPIAndLeavesAReleasedPodAsItWas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t,
			workloadtest.Workload{Name: "web", Fault: workloadtest.ImageNotFound},
			workloadtest.Workload{Name: "db", Kind: workloadtest.StatefulSet, Fault: workloadtest.ImageNotFound})
		before := b.apps.Pods("shop/web")[0]
		b.drain(b.watch(), 20*time.Second)
		if !strings.Contains(string(b.stored), `"released":["shop/`+before.Name+`"],"trialPods":["shop/muster-trial-`) {
			t.Fatalf("the ledger does not name what is left: %s", b.stored)
		}

		next := b.watch()
		_, err := next.CleanUp(t.Context(), Cleanup{Failed: next.Stop()})
		time.Sleep(time.Minute)

		after := b.apps.Pods("shop/web")
		if err != nil || len(after) != 1 || len(b.apps.ForeignPods()) > 0 || strings.Contains(string(b.stored), "released") {
			t.Fatalf("got %v, %d pods, the trials %v and the ledger %s", err, len(after), b.apps.ForeignPods(), b.stored)
		}
		after[0].ResourceVersion = before.ResourceVersion
		if got, want := after[0].ObjectMeta.String(), before.ObjectMeta.String(); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	})
}

func TestAFailedCleanupSaysSoAndLeavesTheReleasedPodToTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, workloadtest.Workload{Name: "web", Fault: workloadtest.ImageNotFound})
		name := b.apps.Pods("shop/web")[0].Name
		w := b.watch()
		b.drain(w, 20*time.Second)

		b.apps.Forbid(func(r workloadtest.Request) bool { return r.Verb == "patch" })
		_, err := w.CleanUp(t.Context(), Cleanup{Failed: w.Stop()})

		if err == nil || !strings.Contains(err.Error(), name) || !strings.Contains(string(b.stored), `"released":["shop/`+name+`"]`) {
			t.Fatalf("got %v and the ledger %s, want both to name pod %s", err, b.stored, name)
		}

		b.apps.Forbid(nil)
		next := b.watch()
		_, err = next.CleanUp(t.Context(), Cleanup{Failed: next.Stop()})

		if released := b.apps.Released(); err != nil || len(released) > 0 {
			t.Errorf("got %v and the released pods %v after the next cleanup, want neither", err, released)
		}
	})
}

func TestAReleasedPodIsDeletedWithItsDeployment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, workloadtest.Workload{Name: "web", Fault: workloadtest.ImageNotFound})
		b.drain(b.watch(), 20*time.Second)
		if released := b.apps.Released(); len(released) != 1 {
			t.Fatalf("got the released pods %v, want one", released)
		}

		b.apps.Delete("shop/web")
		time.Sleep(time.Minute)

		if released := b.apps.Released(); len(released) > 0 {
			t.Errorf("the pods %v have outlived their Deployment", released)
		}
	})
}

// A controller adopts any pod that its selector matches, and that has no controller. The API server refuses a pod with two.
func TestAReleasedPodGoesBackAlthoughAnotherControllerHasAdoptedIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, workloadtest.Workload{Name: "web", Fault: workloadtest.ImageNotFound})
		before := b.apps.Pods("shop/web")[0]
		w := b.watch()
		b.drain(w, 20*time.Second)

		adopter := metav1.OwnerReference{APIVersion: "apps/v1", Kind: "DaemonSet", Name: "logs", UID: "logs", Controller: new(true)}
		owners := append(b.apps.Pods("shop/web")[0].OwnerReferences, adopter)
		if err := w.patchPod(t.Context(), idOf(&before), map[string]any{"ownerReferences": owners}); err != nil {
			t.Fatal(err)
		}

		_, err := w.CleanUp(t.Context(), Cleanup{Failed: w.Stop()})

		if got := b.apps.Pods("shop/web")[0].OwnerReferences; err != nil || len(got) != 1 || got[0].UID != before.OwnerReferences[0].UID {
			t.Errorf("got %v and the owners %+v, want %+v", err, got, before.OwnerReferences)
		}
	})
}

func TestAnInterruptedPutBackOpensTheNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// The controller is slow, so that the interruption comes while the node is closed.
		b := newBench(t, workloadtest.Workload{Name: "db", Kind: workloadtest.StatefulSet, Fault: workloadtest.Crash, Lag: 20 * time.Second})
		w := b.watch()
		b.drain(w, 2*time.Minute)
		stuck := w.seen.pods[idOf(&b.apps.Pods("shop/db")[0])]

		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		ended := make(chan error, 1)
		go func() { ended <- w.putBack(ctx, putBack{pods: []*observedPod{stuck}, avoid: []string{"new-1"}}) }()
		synctest.Wait()
		wasClosed := drain.IsClosed(b.server.Node("new-1"))

		interrupt()
		err := <-ended

		if !wasClosed {
			t.Fatalf("got %v, and new-1 was open before the interruption", err)
		}
		if isClosed := drain.IsClosed(b.server.Node("new-1")); err != nil || isClosed || w.ledger.NodesClosed {
			t.Errorf("got %v and the ledger %s; new-1 is closed: %t", err, b.stored, isClosed)
		}
	})
}

func TestAPodThatHasBecomeReadyIsNotDeletedAgainstItsBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, workloadtest.Workload{Name: "web", Budget: &workloadtest.Budget{MinAvailable: 1}})

		err := b.watch().removePod(t.Context(), idOf(&b.apps.Pods("shop/web")[0]))

		if err == nil || b.apps.Record("shop/web").Evictions > 0 {
			t.Errorf("got %v and %+v, want an error and no eviction", err, b.apps.Record("shop/web"))
		}
	})
}

func TestAResumedWatchOpensAllNodesOfALargeClusterDespiteFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		for n := range 1000 {
			taints := []corev1.Taint{{Key: drain.ClosedTaint, Effect: corev1.TaintEffectNoSchedule}}
			b.server.PutNode(corev1.Node{Name: fmt.Sprint("closed-", n), Spec: corev1.NodeSpec{Taints: taints}})
		}
		b.stored = []byte(`{"accounts":null,"fenced":true}`)

		w, began := b.watch(), time.Now()
		w.Client = kubetest.ClientBy(t, "", roundTripper(func(r *http.Request) (*http.Response, error) {
			time.Sleep(80 * time.Millisecond)
			if time.Since(began) < 5*time.Second {
				return nil, errors.New("dial tcp: i/o timeout")
			}
			return b.apps.RoundTrip(r)
		}))
		_, err := b.observe(w)

		closed := slices.DeleteFunc(b.server.Nodes(), func(name string) bool { return !drain.IsClosed(b.server.Node(name)) })
		if err != nil || len(closed) > 0 || strings.Contains(string(b.stored), "fenced") {
			t.Errorf("got %v, %d closed nodes and the ledger %s", err, len(closed), b.stored)
		}
	})
}

// One Deployment has ten pods on each node. A tenth of the nodes are being drained, and their pods' successors are starting.
func TestADecisionCostsWhatItsPodsDo(t *testing.T) {
	var allocated []uint64
	for _, nodes := range []int{125, 1000} {
		p := newPlayer()
		p.setOwner("Deployment", "web", fmt.Sprint("replicas=", nodes*10), fmt.Sprint("maxSurge=", nodes*3))
		add := func(name, node, status string) {
			pod := p.addPod(name)
			pod.Spec.NodeName = node
			p.setStatus(pod, status, "")
		}
		for n := range nodes * 10 {
			add(fmt.Sprint("web-", n), fmt.Sprint("old-", n/10), "serving")
		}
		for n := range nodes {
			p.setNode(fmt.Sprint("old-", n))
		}
		for n := range nodes / 10 {
			p.setNode(fmt.Sprint("old-", n), "detached")
			p.drain(fmt.Sprint("old-", n))
		}
		for look := range nodes/mostReleases + 1 {
			p.look("")
			if released := len(p.ledger.Released); released > (look+1)*300 {
				t.Fatalf("%d decisions have released %d pods, want at most 300 each", look+1, released)
			}
		}
		for n := range nodes / 10 * 10 {
			add(fmt.Sprint("web-next-", n), fmt.Sprint("new-", n/10), "unready")
		}

		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		d, err := p.decide(time.Second)
		runtime.ReadMemStats(&after)
		if err != nil || len(d.ledger.Released) != nodes/10*10 {
			t.Fatalf("got %v and %d released pods", err, len(d.ledger.Released))
		}
		allocated = append(allocated, (after.TotalAlloc-before.TotalAlloc)>>10)
	}

	t.Logf("one observation of 125 and 1,000 nodes allocates %v KiB", allocated)
	if allocated[1] > 10*allocated[0] {
		t.Errorf("eight times the nodes cost more than ten times the memory: %v KiB", allocated)
	}
}

func TestACensusGainsTheWorkloadsThatWereDeployedDuringTheRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, workloadtest.Workload{Name: "web"}, workloadtest.Workload{Name: "db", Kind: workloadtest.StatefulSet, Replicas: 2})
		w := b.watch()
		b.observe(w)

		web := Count{health.Ref{APIVersion: "apps/v1", Kind: "Deployment", Namespace: "shop", Name: "web"}, 3}
		census := Census{[]Count{web}}
		err := census.AddLater(t.Context(), w.Load)

		if got := fmt.Sprint(census.Workloads[0].Ready, census.Workloads[1:], len(census.Workloads)); err != nil || got != "3 [StatefulSet shop/db] 2" {
			t.Errorf("got %s and %v", got, err)
		}
	})
}
