package rollout

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

const channel = `spec:
  addons:
  - {name: coredns.addons.k8s.io, manifestHash: new}
  - {name: dns-controller.addons.k8s.io, manifestHash: new}
  - {name: networking.cilium.io, manifestHash: new, needsRollingUpdate: all}
`

func newAddons(t *testing.T) (Addons, *kubetest.Server) {
	server := kubetest.New()
	a := Addons{Store: &mem.Store{}, Cluster: "atlas.k8s.local", Kube: server.Client(t), Poll: time.Second}
	if _, err := a.Store.Put(t.Context(), store.Paths(a.Cluster).BootstrapChannel(), []byte(channel), store.Any); err != nil {
		t.Fatal(err)
	}
	return a, server
}

// record annotates the namespace as kOps's channels does when it has applied an add-on.
func record(t *testing.T, a Addons, addon, hash string) {
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{"addons.k8s.io/%s":%q}}}`, addon, `{"manifestHash":"`+hash+`"}`)
	if _, err := a.Kube.CoreV1().RESTClient().Patch(types.MergePatchType).AbsPath("/api/v1/namespaces/kube-system").Body(patch).DoRaw(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestAwait(t *testing.T) {
	for name, tt := range map[string]struct {
		outdated     string
		appliedAfter time.Duration
		optional     bool
		firstNodes   bool
		waits        time.Duration
		fails        bool
	}{
		"an add-on is applied":                     {outdated: "coredns.addons.k8s.io", appliedAfter: time.Minute, waits: time.Minute},
		"an add-on is never applied":               {outdated: "coredns.addons.k8s.io", waits: Patience},
		"one that marks Nodes is applied late":     {outdated: "networking.cilium.io", appliedAfter: 10 * time.Minute, waits: 10 * time.Minute},
		"one that marks Nodes is never applied":    {outdated: "networking.cilium.io", waits: Timeout, fails: true},
		"no worker joins before Nodes are marked":  {outdated: "networking.cilium.io", appliedAfter: 10 * time.Minute, firstNodes: true, waits: 10 * time.Minute},
		"a rollback goes on without it":            {outdated: "networking.cilium.io", optional: true, waits: Patience},
		"dns-controller is left to its own checks": {outdated: "dns-controller.addons.k8s.io"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, _ := newAddons(t)
				a.Optional, a.FirstNodesSuffice = tt.optional, tt.firstNodes
				record(t, a, tt.outdated, "old")
				if tt.appliedAfter > 0 {
					time.AfterFunc(tt.appliedAfter-time.Millisecond, func() { record(t, a, tt.outdated, "new") })
				}
				began := time.Now()
				err := a.Await(t.Context(), func(string) {})
				if waited := time.Since(began); waited != tt.waits || (err != nil) != tt.fails {
					t.Errorf("got %v after %v, want to wait %v", err, waited, tt.waits)
				}
			})
		})
	}
}

// stuck is the termination handler after its image has changed, on the only control-plane node.
type stuck struct {
	deployment appsv1.Deployment
	sets       []appsv1.ReplicaSet // the old one, and the current one
	pods       []corev1.Pod        // one of each
}

func newStuck() *stuck {
	labels := map[string]string{"k8s-app": "handler", "app.kubernetes.io/managed-by": "kops"}
	meta := func(name, owner, revision string) metav1.ObjectMeta {
		return metav1.ObjectMeta{
			Name: name, Namespace: metav1.NamespaceSystem, UID: types.UID(name), Labels: labels, Annotations: map[string]string{revisionAnnotation: revision},
			OwnerReferences: []metav1.OwnerReference{{UID: types.UID(owner), Controller: new(true)}},
		}
	}
	unschedulable := corev1.PodCondition{
		Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable,
		Message: "0/3 nodes are available: 1 node(s) didn't have free ports for the requested pod ports, 2 node(s) didn't match Pod's node affinity/selector.",
	}
	one := appsv1.ReplicaSetSpec{Replicas: new(int32(1))}
	return &stuck{
		deployment: appsv1.Deployment{
			ObjectMeta: meta("handler", "", "2"), Spec: appsv1.DeploymentSpec{Replicas: one.Replicas, Selector: &metav1.LabelSelector{MatchLabels: labels}},
			Status: appsv1.DeploymentStatus{Replicas: 2, UpdatedReplicas: 1},
		},
		sets: []appsv1.ReplicaSet{{ObjectMeta: meta("old", "handler", "1"), Spec: one}, {ObjectMeta: meta("new", "handler", "2"), Spec: one}},
		pods: []corev1.Pod{
			{ObjectMeta: meta("old-0", "old", ""), Status: kubetest.Running()},
			{ObjectMeta: meta("new-0", "new", ""), Status: corev1.PodStatus{Phase: corev1.PodPending, Conditions: []corev1.PodCondition{unschedulable}}},
		},
	}
}

func TestOnlyAPodThatKeepsItsSuccessorOutIsStopped(t *testing.T) {
	for name, change := range map[string]func(*stuck){
		"the new pod lacks memory": func(s *stuck) {
			s.pods[1].Status.Conditions[0].Message = "0/3 nodes are available: 1 Insufficient memory."
		},
		"the new pod is starting":        func(s *stuck) { s.pods[1].Status.Conditions = nil },
		"an old pod is stopping":         func(s *stuck) { s.pods[0].DeletionTimestamp = new(metav1.Now()) },
		"the old set was scaled down":    func(s *stuck) { s.sets[0].Spec.Replicas = new(int32(0)) },
		"the pending pod is the old one": func(s *stuck) { s.deployment.Annotations[revisionAnnotation] = "1" },
		"a pod is missing already":       func(s *stuck) { s.deployment.Spec.Replicas = new(int32(2)) },
		"the controller is behind":       func(s *stuck) { s.deployment.Generation++ },
		"the old pod is another's":       func(s *stuck) { s.sets[0].OwnerReferences = nil },
	} {
		s := newStuck()
		change(s)
		if set := blockingReplicaSet(s.deployment, s.sets, s.pods); set != nil {
			t.Errorf("%s: %s is scaled down", name, set.Name)
		}
	}
}

// With IAM roles for service accounts, controllers run on the workers, one on each.
func TestAPodThatHasToSpreadKeepsItsSuccessorOut(t *testing.T) {
	s := newStuck()
	s.pods[1].Status.Conditions[0].Message = "0/5 nodes are available: 2 node(s) didn't match pod topology spread constraints, 3 node(s) had untolerated taint(s)."
	if set := blockingReplicaSet(s.deployment, s.sets, s.pods); set == nil || set.Name != "old" {
		t.Errorf("got %v, want the old ReplicaSet", set)
	}
}

// The message is the scheduler's for Cilium's operator, whose image changes with kOps 1.37.
func TestAnAntiAffinityKeepsASuccessorOutToo(t *testing.T) {
	s := newStuck()
	s.pods[1].Status.Conditions[0].Message = "0/3 nodes are available: 1 node(s) didn't match pod anti-affinity rules, 2 node(s) didn't match Pod's node affinity/selector."
	if set := blockingReplicaSet(s.deployment, s.sets, s.pods); set == nil || set.Name != "old" {
		t.Errorf("got %v, want the old ReplicaSet", set)
	}
}

func TestAStuckRolloutIsFinished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, server := newAddons(t)
		s := newStuck()
		for collection, objects := range map[string][]any{"deployments": {s.deployment}, "replicasets": {s.sets[0], s.sets[1]}} {
			for _, object := range objects {
				body, _ := json.Marshal(object)
				if _, err := a.Kube.CoreV1().RESTClient().Post().AbsPath("/apis/apps/v1/namespaces/kube-system", collection).Body(body).DoRaw(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
		}
		server.PutPod(s.pods[0])
		server.PutPod(s.pods[1])

		var log []string
		if err := a.Await(t.Context(), func(line string) { log = append(log, line) }); err != nil {
			t.Fatal(err)
		}
		old, err := a.Kube.AppsV1().ReplicaSets(metav1.NamespaceSystem).Get(t.Context(), "old", metav1.GetOptions{})
		if text := strings.Join(log, "\n"); err != nil || *old.Spec.Replicas != 0 || strings.Count(text, "stopping an old pod") != 1 {
			t.Errorf("the old ReplicaSet is %+v, %v, after:\n%s", old.Spec, err, text)
		}
	})
}
