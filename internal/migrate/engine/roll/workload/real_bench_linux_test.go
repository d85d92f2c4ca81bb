//go:build kops && full

package workload_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/yaml"

	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/drain"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/workload"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/testing/apitest"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

const (
	// drainTimeout passes only when a test skips it.
	drainTimeout = 5 * time.Minute
	// stepTimeout bounds each wait of a test.
	stepTimeout = 90 * time.Second
)

// A realBench has one namespace of a real cluster, with an old and a new node whose kubelets it plays.
type realBench struct {
	*testing.T
	api                         *apitest.ControlPlane
	namespace, oldNode, newNode string
	// ahead is by how much the clocks of Muster and the kubelets are fast.
	ahead atomic.Int64
	// onNewNode holds the [fate] of the application's pods on the new node.
	onNewNode atomic.Value
	// triedOn has the node of each trial pod, by its name.
	triedOn sync.Map

	watch    *workload.Watch
	stored   []byte
	notes    []string
	absences []roll.Absence
	// beforeEviction is called when a pod's turn has come.
	beforeEviction func()
	// drained is closed when the drain has ended with drainErr.
	drained  chan struct{}
	drainErr error
	endDrain func()
}

// A fate is what a kubelet makes of a pod.
type fate int

const (
	becomesReady fate = iota
	lacksImage
	// needsLock is ready only when the old node has no pod.
	needsLock
)

func newRealBench(t *testing.T, api *apitest.ControlPlane, namespace string) *realBench {
	b := &realBench{T: t, api: api, namespace: namespace, oldNode: namespace + "-old", newNode: namespace + "-new", beforeEviction: func() {}}
	b.onNewNode.Store(becomesReady)

	b.apply("{apiVersion: v1, kind: Namespace, metadata: {name: NS}}")
	b.apply("{apiVersion: v1, kind: ServiceAccount, metadata: {name: app}}")
	b.addNode(b.oldNode)

	var kubelets sync.WaitGroup
	kubelets.Go(b.runKubelets)
	t.Cleanup(kubelets.Wait)

	return b
}

func (b *realBench) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b *realBench) now() time.Time { return time.Now().Add(time.Duration(b.ahead.Load())) }

func (b *realBench) skip(d time.Duration) { b.ahead.Add(int64(d)) }

// apply creates or changes an object. NS stands for the namespace, and an object whose name begins with it belongs to the whole cluster.
func (b *realBench) apply(format string, args ...any) (applied metav1.PartialObjectMetadata) {
	b.Helper()
	manifest := []byte(strings.ReplaceAll(fmt.Sprintf(format, args...), "NS", b.namespace))
	b.must(yaml.Unmarshal(manifest, &applied))

	folder := "/apis/" + applied.APIVersion
	if applied.APIVersion == "v1" {
		folder = "/api/v1"
	}
	if !strings.HasPrefix(applied.Name, b.namespace) && applied.Kind != "CustomResourceDefinition" {
		folder = path.Join(folder, "namespaces", b.namespace)
	}
	resource, _ := meta.UnsafeGuessKindToResource(applied.GroupVersionKind())

	result := b.api.Client.Discovery().RESTClient().Patch(types.ApplyPatchType).AbsPath(folder, resource.Resource, applied.Name).
		Param("fieldManager", "test").SetHeader("Accept", "application/json").Body(manifest).Do(b.Context())
	b.must(result.Error())
	answer, _ := result.Raw()
	b.must(json.Unmarshal(answer, &applied))

	return applied
}

func (b *realBench) addNode(name string) {
	var node corev1.Node
	b.must(yaml.Unmarshal([]byte("status: {capacity: {cpu: 4, memory: 8Gi, pods: 110}, conditions: [{type: Ready, status: 'True'}]}"), &node))
	node.Name, node.Labels = name, map[string]string{"case": b.namespace}

	_, err := b.api.Client.CoreV1().Nodes().Create(b.Context(), &node, metav1.CreateOptions{})
	b.must(err)
}

func (b *realBench) pods() []corev1.Pod {
	b.Helper()
	list, err := b.api.Client.CoreV1().Pods(b.namespace).List(b.Context(), metav1.ListOptions{})
	b.must(err)

	return list.Items
}

// runKubelets ignores errors, since its next round tries again.
func (b *realBench) runKubelets() {
	pods := b.api.Client.CoreV1().Pods(b.namespace)
	for ctx := b.Context(); ctx.Err() == nil; time.Sleep(time.Second) {
		list, err := pods.List(ctx, metav1.ListOptions{})
		if err != nil {
			continue
		}

		isLocked := slices.ContainsFunc(list.Items, func(p corev1.Pod) bool { return p.Spec.NodeName == b.oldNode })
		for _, p := range list.Items {
			switch {
			case p.DeletionTimestamp != nil:
				_ = pods.Delete(ctx, p.Name, metav1.DeleteOptions{GracePeriodSeconds: new(int64(0)), Preconditions: metav1.NewUIDPreconditions(string(p.UID))})
			case p.Spec.NodeName != "" && b.advance(&p, isLocked):
				_, _ = pods.UpdateStatus(ctx, &p, metav1.UpdateOptions{})
			}
		}
	}
}

// advance gives a pod its next status, and reports whether it has one. A pod runs for one round before it is ready.
func (b *realBench) advance(p *corev1.Pod, isLocked bool) bool {
	now, ready := metav1.NewTime(b.now()), corev1.ConditionFalse
	outcome := becomesReady
	if p.Spec.NodeName == b.newNode {
		outcome = b.onNewNode.Load().(fate)
	}

	var state corev1.ContainerState
	isNew := p.Status.StartTime == nil
	switch {
	case isNew && outcome == lacksImage:
		state.Waiting = &corev1.ContainerStateWaiting{Reason: "ErrImagePull", Message: "shop/app:1: not found"}
	case isNew && p.Labels[health.LabelTrial] != "":
		b.triedOn.Store(p.Name, p.Spec.NodeName)
		p.Status.Phase, state.Terminated = corev1.PodFailed, &corev1.ContainerStateTerminated{ExitCode: 128, Reason: "StartError"}
	case isNew:
		p.Status.Phase, state.Running = corev1.PodRunning, &corev1.ContainerStateRunning{StartedAt: now}
	case p.Status.Phase != corev1.PodRunning, health.IsReady(p), outcome == needsLock && isLocked:
		return false
	default:
		state, ready = p.Status.ContainerStatuses[0].State, corev1.ConditionTrue
	}

	if isNew {
		p.Status.StartTime, p.Status.PodIP = &now, fmt.Sprintf("100.96.%d.%d", p.UID[0], p.UID[1])
		p.Status.PodIPs = []corev1.PodIP{{IP: p.Status.PodIP}}
	}
	p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: ready, LastTransitionTime: now}}
	p.Status.ContainerStatuses = nil
	for _, c := range p.Spec.Containers {
		p.Status.ContainerStatuses = append(p.Status.ContainerStatuses, corev1.ContainerStatus{Name: c.Name, State: state, Ready: ready == corev1.ConditionTrue})
	}

	return true
}

func (b *realBench) await(what string, isDone func() bool) {
	b.Helper()
	for began := time.Now(); !isDone(); time.Sleep(time.Second) {
		if time.Since(began) > stepTimeout {
			b.Fatalf("waited in vain until %s; Muster waits for %v, has said %q, and has stored %s", what, b.absences, b.notes, b.stored)
		}
	}
}

// awaitOnlyPod returns the namespace's pod when there is only one, and that is ready on a node.
func (b *realBench) awaitOnlyPod(node string) corev1.Pod {
	b.Helper()
	var pods []corev1.Pod
	b.await("the only pod is ready on "+node, func() bool {
		pods = b.pods()
		return len(pods) == 1 && pods[0].Spec.NodeName == node && health.IsReady(&pods[0])
	})

	return pods[0]
}

// settle returns the application's pod when it has been working for a while, and adds the new node.
func (b *realBench) settle() corev1.Pod {
	b.Helper()
	p := b.awaitOnlyPod(b.oldNode)
	b.addNode(b.newNode)
	b.skip(10 * time.Second)

	return p
}

// A hookedPacer calls a function before each eviction.
type hookedPacer struct {
	*workload.Drain
	hook func()
}

func (p hookedPacer) AwaitTurn(ctx context.Context, pod *corev1.Pod) error {
	err := p.Drain.AwaitTurn(ctx, pod)
	if err == nil {
		p.hook()
	}

	return err
}

// ownClient returns a client to which the namespace's pods are all pods. Otherwise a cleanup would undo the moves of the other cases.
func (b *realBench) ownClient() typed.Client {
	config, err := clientcmd.BuildConfigFromFlags("", b.api.Admin)
	b.must(err)
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return oneNamespace{next, b.namespace} })

	client, err := typed.New(config)
	b.must(err)

	return client
}

type oneNamespace struct {
	next http.RoundTripper
	name string
}

func (n oneNamespace) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path == "/api/v1/pods" {
		r = r.Clone(r.Context())
		r.URL.Path = path.Join("/api/v1/namespaces", n.name, "pods")
	}

	return n.next.RoundTrip(r)
}

// begin starts a process of Muster, which continues from the stored ledger, and drains the old node.
func (b *realBench) begin() {
	ignoresNothing := func(health.Ref, string) bool { return false }
	b.watch = workload.NewWatch(workload.Config{
		Ignores: ignoresNothing, MinReady: 2 * time.Second, Timeout: drainTimeout, JoinTimeout: time.Minute,
		Client: b.ownClient(),
		Log:    func(line string) { b.notes = append(b.notes, line) },
		GiveUp: func(name, why string) error { return fmt.Errorf("%s is given up: %s", name, why) },
		Load: func(_ context.Context, value any) error {
			if b.stored == nil {
				return nil
			}
			return json.Unmarshal(b.stored, value)
		},
		Save: func(_ context.Context, value any) (err error) {
			b.stored, err = json.Marshal(value)
			return err
		},
	})
	b.must(b.observe(b.Context()))

	ctx, cancel := context.WithCancel(b.Context())
	paced, drained := b.watch.BeginDrain(b.oldNode), make(chan struct{})
	go func() {
		defer close(drained)
		defer paced.End()
		config := drain.Config{Client: b.api.Typed, RetryInterval: time.Second, Pacer: hookedPacer{paced, b.beforeEviction}}
		b.drainErr = drain.Node(ctx, config, b.oldNode, func(string) {})
	}()

	b.drained, b.endDrain = drained, func() { cancel(); <-drained }
	b.Cleanup(b.endDrain)
}

func (b *realBench) observe(ctx context.Context) (err error) {
	s := roll.Snapshot{Time: b.now(), Groups: []roll.Group{{Name: "nodes", Desired: 1}}}
	for _, name := range []string{b.oldNode, b.newNode} {
		n, err := b.api.Client.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}

		isOld, node := name == b.oldNode, &roll.Node{Name: name, Cordoned: n.Spec.Unschedulable, Draining: drain.IsDraining(n)}
		s.Groups[0].Instances = append(s.Groups[0].Instances, roll.Instance{ID: name, Outdated: isOld, Detached: isOld, Node: node})
	}

	var pods []workload.Pod
	for _, p := range b.pods() {
		pods = append(pods, workload.Summarize(&p))
	}
	b.absences, err = b.watch.Observe(ctx, s, pods)

	return err
}

func (b *realBench) observeUntil(what string, isDone func() bool) {
	b.Helper()
	b.await(what, func() bool {
		b.must(b.observe(b.Context()))
		return isDone()
	})
}

func (b *realBench) awaitReason(part string) {
	b.Helper()
	b.observeUntil("Muster says "+part, func() bool { return len(b.absences) == 1 && strings.Contains(b.absences[0].Why, part) })
}

// finish goes on until the old node could be terminated, which must need no stop, and leave nothing behind.
func (b *realBench) finish() {
	b.Helper()
	b.observeUntil("the node is drained", func() bool {
		if len(b.absences) > 0 && b.absences[0].Lasting {
			b.Fatalf("the run stops: %v", b.absences[0])
		}

		select {
		case <-b.drained:
			b.must(b.drainErr)
			b.must(b.observe(b.Context()))
			return len(b.absences) == 0
		default:
			return false
		}
	})
}

// stop lets the time run out once Muster gives a reason, and cleans up as a roll does. It returns what the operator is told.
func (b *realBench) stop(reason string) roll.Absence {
	b.Helper()
	b.awaitReason(reason)
	b.skip(drainTimeout)
	b.observeUntil("the run stops", func() bool { return len(b.absences) == 1 && b.absences[0].Lasting })

	failed := b.watch.Stop()
	b.endDrain()
	b.must(drain.Uncordon(b.Context(), b.api.Typed, b.oldNode))

	failed, err := b.watch.CleanUp(b.Context(), workload.Cleanup{Failed: failed, Observe: b.observe, Poll: time.Second, Awaiting: func(string, time.Time) {}})
	if err != nil || len(failed) != 1 || !strings.Contains(failed[0].Why, reason) {
		b.Fatalf("got %v and %v, want a stop because of %q", failed, err, reason)
	}

	return failed[0]
}

// kubectl runs the command that a stop prints.
func (b *realBench) kubectl(a roll.Absence) {
	b.Helper()
	if len(a.Command) == 0 {
		b.Fatalf("no command comes with %v", a)
	}

	program := filepath.Join(fixture.Env(b, "KOPS_BINARIES"), "e2e/_clients/bin/kubectl")
	cmd := exec.CommandContext(b.Context(), program, a.Command...)
	cmd.Env = []string{"KUBECONFIG=" + b.api.Admin, "HOME=" + b.TempDir()}
	if output, err := cmd.CombinedOutput(); err != nil {
		b.Fatalf("kubectl %q: %v: %s", a.Command, err, output)
	}
}

// wantNotes fails unless Muster has said one line with each part, and nothing else.
func (b *realBench) wantNotes(parts ...string) {
	b.Helper()
	if !slices.EqualFunc(b.notes, parts, strings.Contains) {
		b.Errorf("Muster has said %q, want %q", b.notes, parts)
	}
}

// wantTrials fails unless the kubelets have seen one trial pod on each of some nodes, and no other.
func (b *realBench) wantTrials(nodes ...string) {
	b.Helper()
	var got []string
	for _, node := range b.triedOn.Range {
		got = append(got, node.(string))
	}

	if !slices.Equal(got, nodes) {
		b.Errorf("there were trials on %q, want %q", got, nodes)
	}
}
