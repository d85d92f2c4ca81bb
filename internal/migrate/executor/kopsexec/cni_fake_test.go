package kopsexec_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// fakeCalico plays the DaemonSet calico-node, which is node-critical and has maxUnavailable 1
// (kOps v1.36.2:upup/models/cloudup/resources/addons/networking.projectcalico.org/k8s-1.25.yaml.template). Each kOps version that
// updates the cluster gives it a new template.
//
// The DaemonSet controller replaces an old pod at once if that is unavailable, and otherwise only while no other pod is
// (kubernetes:pkg/controller/daemon/update.go, rollingUpdate).
type fakeCalico struct {
	// appliedAfter is the time from an update until the control plane applies the add-on.
	appliedAfter time.Duration
	// crashesAfter is how many pods of the migration's template work. Default: all.
	crashesAfter int
	onDelete     bool

	s  *setup
	mu sync.Mutex // guards what follows
	// applied is the kOps version whose template the DaemonSet has, and changed is since when the state store has another.
	applied    string
	changed    time.Time
	generation int64
	pods       map[string]*calicoPod // by node
	restarts   int
	status     appsv1.DaemonSetStatus
}

type calicoPod struct {
	generation int64
	readyAt    time.Time
	crashes    bool
	isReady    bool
}

const (
	calicoRestart = 40 * time.Second
	calicoSync    = 5 * time.Second
)

// start runs the DaemonSet until the test ends.
func (c *fakeCalico) start(s *setup) {
	c.s, c.pods, c.generation = s, map[string]*calicoPod{}, 1
	c.applied = c.storedVersion(s.t.Context())
	for _, node := range s.kube.Nodes() {
		c.pods[node] = &calicoPod{generation: c.generation}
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

	nodes := c.s.kube.Nodes()
	c.status = appsv1.DaemonSetStatus{ObservedGeneration: c.generation, DesiredNumberScheduled: int32(len(nodes)), CurrentNumberScheduled: int32(len(nodes))}
	for _, node := range nodes {
		p := c.pods[node]
		switch {
		case p == nil, p.generation != c.generation && !p.isReady && !c.onDelete:
			c.createPod(node)
		case !p.isReady && !p.crashes && !time.Now().Before(p.readyAt):
			p.isReady = true
			c.report(node)
		}

		if !c.pods[node].isReady {
			c.status.NumberUnavailable++
		}
	}

	for _, node := range nodes {
		if c.pods[node].generation != c.generation && c.status.NumberUnavailable == 0 && !c.onDelete {
			c.restarts++
			c.createPod(node)
			c.status.NumberUnavailable++
		}
		if c.pods[node].generation == c.generation {
			c.status.UpdatedNumberScheduled++
		}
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

func (c *fakeCalico) createPod(node string) {
	crashes := c.generation == 2 && c.crashesAfter > 0 && c.restarts > c.crashesAfter
	c.pods[node] = &calicoPod{generation: c.generation, readyAt: time.Now().Add(calicoRestart), crashes: crashes}
	c.report(node)
}

// report stores a node's pod.
func (c *fakeCalico) report(node string) {
	container := corev1.ContainerStatus{Name: "calico-node", Ready: c.pods[node].isReady}
	if c.pods[node].crashes {
		container.RestartCount, container.State.Waiting = 3, &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}
		container.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: 1, Reason: "Error"}
	}

	p := kubetest.RunningPod(metav1.NamespaceSystem, "calico-node-"+strings.TrimPrefix(node, "i-"), node, "calico-node", nil)
	p.OwnerReferences[0].Kind, p.Spec.PriorityClassName, p.Spec.HostNetwork = "DaemonSet", "system-node-critical", true
	p.Status.ContainerStatuses = []corev1.ContainerStatus{container}
	if !container.Ready {
		p.Status.Conditions[0].Status = corev1.ConditionFalse
	}
	c.s.kube.PutPod(p)
}

// RoundTrip serves the DaemonSet, and passes all other requests on.
func (c *fakeCalico) RoundTrip(r *http.Request) (*http.Response, error) {
	isList := r.Method == http.MethodGet && r.URL.Path == "/apis/apps/v1/namespaces/kube-system/daemonsets"
	if !isList || r.URL.Query().Has("labelSelector") {
		return c.s.kube.RoundTrip(r)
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
