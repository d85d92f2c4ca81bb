package kopsexec_test

import (
	"cmp"
	"context"
	"encoding/json"
	"hash/crc32"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// fakeCalico plays the DaemonSet calico-node, which is node-critical and has maxUnavailable 1
// (kOps v1.36.2:upup/models/cloudup/resources/addons/networking.projectcalico.org/k8s-1.25.yaml.template). Each kOps version that
// updates the cluster gives it a new template.
//
// The DaemonSet controller replaces an old pod at once if that is unavailable. Otherwise it does so only while no other pod is, also not the
// first pod of a new node, and in no fixed order (kubernetes:pkg/controller/daemon/update.go, rollingUpdate).
type fakeCalico struct {
	// appliedAfter is the time from an update until the control plane applies the add-on.
	appliedAfter time.Duration
	// breaks reports whether a pod of the migration's template never becomes ready. restart counts the rollout's restarts, and is 0 for the
	// first pod of a new node. Default: all work.
	breaks func(node string, restart int) bool
	// isSilent means that such a pod runs, and does not crash.
	isSilent bool
	onDelete bool
	// others serves the rest of the API. Default: the setup's server.
	others http.RoundTripper

	s      *setup
	client typed.Client
	mu     sync.Mutex // guards what follows
	// applied is the kOps version whose template the DaemonSet has, and changed is since when the state store has another.
	applied    string
	changed    time.Time
	generation int64
	pods       map[string]*calicoPod // by node
	restarts   int
	// broken has the nodes that have got a pod which breaks, in order.
	broken []string
	status appsv1.DaemonSetStatus
}

type calicoPod struct {
	template string
	created  time.Time
	// nodeSeen is when its machine last ran.
	nodeSeen time.Time
	isBroken bool
	isReady  bool
	// isRestart is false for a node's first pod.
	isRestart bool
}

const (
	calicoRestart = 40 * time.Second
	// calicoNetworkDown is the part of a restart in which the Node has the condition NetworkUnavailable. The old pod's preStop hook sets it, and
	// the new pod clears it as it starts. The length is assumed.
	calicoNetworkDown = 25 * time.Second
	// nodeLingers is how long the controller still counts a terminated machine. Its Node is deleted once it is not Ready, which takes the
	// 50 s of --node-monitor-grace-period. The other fakes delete it at once.
	nodeLingers = 55 * time.Second
	calicoSync  = 5 * time.Second
)

// start runs the DaemonSet until the test ends.
func (c *fakeCalico) start(s *setup) {
	c.s, c.client, c.pods, c.generation = s, s.kube.Client(s.t), map[string]*calicoPod{}, 1
	c.others = cmp.Or[http.RoundTripper](c.others, s.kube)
	c.applied = c.storedVersion(s.t.Context())
	for _, node := range s.kube.Nodes() {
		c.pods[node] = &calicoPod{template: c.applied, created: time.Now().Add(-time.Hour)}
	}
	c.sync(s.t.Context())

	var running sync.WaitGroup
	s.t.Cleanup(running.Wait)
	running.Go(func() {
		for {
			select {
			case <-time.After(calicoSync):
				c.sync(s.t.Context())
			case <-s.t.Context().Done():
				return
			}
		}
	})
}

func (c *fakeCalico) storedVersion(ctx context.Context) string {
	object, err := c.s.store.Get(ctx, store.Paths(c.s.name).KopsVersion())
	if err != nil {
		return c.applied
	}
	return string(object.Data)
}

func (c *fakeCalico) sync(ctx context.Context) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.applyAddon(ctx)

	for _, node := range c.s.kube.Nodes() {
		c.runKubelet(node)
	}
	maps.DeleteFunc(c.pods, func(_ string, p *calicoPod) bool { return time.Since(p.nodeSeen) >= nodeLingers })

	byHash := func(a, b string) int {
		return cmp.Compare(crc32.ChecksumIEEE([]byte(a)), crc32.ChecksumIEEE([]byte(b)))
	}
	nodes := slices.SortedFunc(maps.Keys(c.pods), byHash)
	isOld := func(node string) bool { return c.pods[node].template != c.applied && !c.onDelete }

	c.status = appsv1.DaemonSetStatus{ObservedGeneration: c.generation, DesiredNumberScheduled: int32(len(nodes)), CurrentNumberScheduled: int32(len(nodes))}
	for _, node := range nodes {
		if !c.pods[node].isReady {
			c.status.NumberUnavailable++
		}
		if !c.pods[node].isReady && isOld(node) {
			c.restartPod(node)
		}
	}

	for _, node := range nodes {
		if isOld(node) && c.status.NumberUnavailable == 0 {
			c.restartPod(node)
			c.status.NumberUnavailable++
		}
		if c.pods[node].template == c.applied {
			c.status.UpdatedNumberScheduled++
		}
	}
}

// runKubelet advances the pod of a node whose machine runs.
func (c *fakeCalico) runKubelet(node string) {
	if c.pods[node] == nil {
		c.createPod(node, 0)
	}

	p := c.pods[node]
	p.nodeSeen = time.Now()
	if p.isRestart && !p.isReady { // at each sync, since a heartbeat may overwrite the conditions
		c.setNetworkDown(node, time.Since(p.created) < calicoNetworkDown)
	}
	if !p.isReady && !p.isBroken && time.Since(p.created) >= calicoRestart {
		p.isReady = true
		c.report(node)
	}
}

func (c *fakeCalico) applyAddon(ctx context.Context) {
	stored := c.storedVersion(ctx)
	if stored == c.applied {
		c.changed = time.Now()
		return
	}

	if time.Since(c.changed) >= c.appliedAfter {
		c.applied = stored
		c.generation++
	}
}

func (c *fakeCalico) restartPod(node string) {
	nodeSeen := c.pods[node].nodeSeen

	c.restarts++
	c.createPod(node, c.restarts)
	c.pods[node].nodeSeen = nodeSeen
	c.setNetworkDown(node, true)
}

func (c *fakeCalico) createPod(node string, restart int) {
	isBroken := c.generation == 2 && c.breaks != nil && c.breaks(node, restart)
	if isBroken {
		c.broken = append(c.broken, node)
	}

	c.pods[node] = &calicoPod{template: c.applied, created: time.Now(), isBroken: isBroken, isRestart: restart > 0}
	c.report(node)
}

// setNetworkDown sets or removes the condition NetworkUnavailable.
func (c *fakeCalico) setNetworkDown(node string, isDown bool) {
	n := c.s.kube.Node(node)
	if n == nil {
		return
	}

	conditions := slices.DeleteFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool { return c.Type == corev1.NodeNetworkUnavailable })
	if isDown {
		conditions = append(conditions, corev1.NodeCondition{Type: corev1.NodeNetworkUnavailable, Status: corev1.ConditionTrue, Reason: "CalicoIsDown"})
	}

	// It fails only if the Node has gone, or the test has ended.
	patch, _ := json.Marshal(map[string]any{"status": map[string]any{"conditions": conditions}})
	c.client.CoreV1().Nodes().Patch(c.s.t.Context(), node, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
}

// report stores a node's pod.
func (c *fakeCalico) report(node string) {
	if c.s.kube.Node(node) == nil {
		return
	}

	container := corev1.ContainerStatus{Name: "calico-node", Ready: c.pods[node].isReady}
	if c.pods[node].isBroken && !c.isSilent {
		container.RestartCount, container.State.Waiting = 3, &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}
		container.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: 1, Reason: "Error"}
	}

	p := kubetest.RunningPod(metav1.NamespaceSystem, "calico-node-"+strings.TrimPrefix(node, "i-"), node, "calico-node", nil)
	p.OwnerReferences[0].Kind, p.Spec.PriorityClassName, p.Spec.HostNetwork = "DaemonSet", "system-node-critical", true
	p.CreationTimestamp = metav1.NewTime(c.pods[node].created)
	p.Status.ContainerStatuses = []corev1.ContainerStatus{container}
	if !container.Ready {
		p.Status.Conditions[0].Status = corev1.ConditionFalse
	}
	c.s.kube.PutPod(p)
}

// brokenNodes returns the nodes that have got a pod which breaks.
func (c *fakeCalico) brokenNodes() []string {
	c.mu.Lock()
	defer c.mu.Unlock()

	return slices.Clone(c.broken)
}

// countOldPods returns how many pods the rollout has yet to restart.
func (c *fakeCalico) countOldPods() int {
	c.mu.Lock()
	defer c.mu.Unlock()

	return int(c.status.CurrentNumberScheduled - c.status.UpdatedNumberScheduled)
}

// RoundTrip serves the DaemonSet, and passes all other requests on.
func (c *fakeCalico) RoundTrip(r *http.Request) (*http.Response, error) {
	isList := r.Method == http.MethodGet && r.URL.Path == "/apis/apps/v1/namespaces/kube-system/daemonsets"
	if !isList || r.URL.Query().Has("labelSelector") {
		return c.others.RoundTrip(r)
	}

	c.sync(r.Context())
	c.mu.Lock()
	defer c.mu.Unlock()

	set := appsv1.DaemonSet{Namespace: metav1.NamespaceSystem, Name: "calico-node", Generation: c.generation, Status: c.status}
	set.Spec.Template.Spec.PriorityClassName = "system-node-critical"
	if c.onDelete {
		set.Spec.UpdateStrategy.Type = appsv1.OnDeleteDaemonSetStrategyType
	}

	answer := httptest.NewRecorder()
	answer.Header().Set("Content-Type", "application/json")
	err := json.NewEncoder(answer).Encode(appsv1.DaemonSetList{Items: []appsv1.DaemonSet{set}})
	return answer.Result(), err
}
