//go:build bench

package kopsexec_test

import (
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// The times of kops rolling-update (v1.36.3:cmd/kops/rolling-update_cluster.go:160-167 and 375).
const (
	kopsInterval        = 15 * time.Second // after a termination or a surge
	kopsPostDrainDelay  = 5 * time.Second
	kopsValidateTick    = 30 * time.Second
	kopsValidateSuccess = 10 * time.Second
	kopsValidateCount   = 2
	// kopsEvictionRetry is that of drainNode in pkg/instancegroups/instancegroups.go.
	kopsEvictionRetry = 5 * time.Second
	// kopsDrainPoll is how often a drain looks for the evicted pods (k8s.io/kubectl v0.34.3:pkg/drain/drain.go).
	kopsDrainPoll = time.Second
)

// guidePatience ends a simulation that is stuck. kOps gives up after 15 min; the simulated operator then repeats the command at once.
const guidePatience = 6 * time.Hour

// guide is an operator who follows docs/gossip.md of kOps v1.37.0. It uses nothing of Muster's but the fakes.
type guide struct {
	*wholeCluster
	client typed.Client
	// surgesAll is maxSurge: 100%. The default on AWS is 1, and either makes maxUnavailable 0 (pkg/instancegroups/settings.go).
	surgesAll bool
}

// followGuide returns how long the guide takes.
func (w *wholeCluster) followGuide(surgesAll bool) time.Duration {
	g, began := guide{w, w.apps.Client(w.t), surgesAll}, time.Now()

	g.reconcile(kopstest.Version)
	g.editObject("config", "type: Private", "type: None")
	g.reconcile(kopstest.Version)
	if w.toKops == kops.Release137 {
		g.reconcile(kops.Release137.LatestVersion())
	}

	return time.Since(began)
}

func (g guide) must(err error) {
	if err != nil {
		g.t.Fatal(err)
	}
}

// reconcile is kops reconcile cluster --yes (v1.36.3:cmd/kops/reconcile_cluster.go). Its wait for the API passes at once, and its last
// update prunes.
func (g guide) reconcile(version string) {
	update := func(flags ...string) {
		args := append([]string{"update", "cluster", "--name", g.name, "--create-kube-config=false", "--yes"}, flags...)
		g.must(g.find(version).Run(g.t.Context(), args, func(string) {}))
	}

	update("--instance-group-roles=apiserver,control-plane")
	g.rollGroups(cluster.RoleControlPlane)
	update()
	g.rollGroups(cluster.RoleControlPlane)
	g.rollGroups(cluster.RoleNode)
	update()
}

func (g guide) observe() []cloud.Group {
	o, err := g.slow.Observe(g.t.Context())
	g.must(err)

	return o.Groups
}

// rollGroups replaces one group after the other (v1.36.3:pkg/instancegroups/rollingupdate.go).
func (g guide) rollGroups(role cluster.Role) {
	for _, group := range g.observe() {
		var old []string
		for _, i := range group.Instances {
			if i.Generation == cloud.GenerationOld {
				old = append(old, i.ID)
			}
		}

		if group.Role == role && len(old) > 0 {
			g.rollGroup(group, old)
		}
	}
}

// rollGroup follows rollingUpdateInstanceGroup (v1.36.3:pkg/instancegroups/instancegroups.go), for a group in which every node is old.
func (g guide) rollGroup(group cloud.Group, old []string) {
	g.awaitValidation(group, 1)
	for _, id := range old {
		g.editNode(id, func(n *corev1.Node) {
			n.Spec.Taints = append(n.Spec.Taints, corev1.Taint{Key: "kops.k8s.io/scheduled-for-update", Effect: corev1.TaintEffectPreferNoSchedule})
		})
	}

	atOnce := 1
	if group.Role == cluster.RoleNode {
		if g.surgesAll {
			atOnce = len(old)
		}
		g.surge(group, old[len(old)-atOnce:])
	}

	// With either budget, a validation follows each set of drains.
	for ids := range slices.Chunk(old, atOnce) {
		results := make(chan error, len(ids))
		for _, id := range ids {
			go func() { results <- g.drainAndTerminate(id) }()
		}
		for range ids {
			g.must(<-results)
		}

		g.awaitValidation(group, kopsValidateCount)
	}
}

// surge detaches instances. It waits for the first one's replacement, and then for all others.
func (g guide) surge(group cloud.Group, ids []string) {
	for n, id := range ids {
		g.must(g.slow.Detach(g.t.Context(), id))

		if n == 0 || n == len(ids)-1 {
			time.Sleep(kopsInterval)
			g.awaitValidation(group, kopsValidateCount)
		}
	}
}

func (g guide) editNode(name string, edit func(*corev1.Node)) {
	n := g.kube.Node(name)
	edit(n)
	g.kube.PutNode(*n)
}

// drainAndTerminate follows drainTerminateAndWait and drainNode. It waits until the pods are gone, but not for their successors.
func (g guide) drainAndTerminate(id string) error {
	g.editNode(id, func(n *corev1.Node) { n.Spec.Unschedulable, n.Labels[corev1.LabelNodeExcludeBalancers] = true, "" })
	if err := g.slow.Deregister(g.t.Context(), id); err != nil {
		return err
	}

	for began := time.Now(); ; {
		left, isRefused, err := g.evictPods(id)
		if err != nil {
			return err
		}
		if left == 0 {
			break
		}
		if time.Since(began) > guidePatience {
			return fmt.Errorf("node %s still has %d pods", id, left)
		}

		if isRefused {
			time.Sleep(kopsEvictionRetry)
		} else {
			time.Sleep(kopsDrainPoll)
		}
	}
	time.Sleep(kopsPostDrainDelay)

	defer time.Sleep(kopsInterval)
	return g.slow.Terminate(g.t.Context(), id)
}

// evictPods asks for the eviction of each pod that has to leave a node, and returns how many were there.
func (g guide) evictPods(node string) (left int, isRefused bool, _ error) {
	pods, err := g.client.CoreV1().Pods("").List(g.t.Context(), metav1.ListOptions{FieldSelector: "spec.nodeName=" + node})
	if err != nil {
		return 0, false, err
	}

	for _, p := range pods.Items {
		_, isStatic := p.Annotations[corev1.MirrorPodAnnotationKey]
		if owner := metav1.GetControllerOf(&p); isStatic || owner != nil && owner.Kind == "DaemonSet" {
			continue
		}

		left++
		if p.DeletionTimestamp != nil {
			continue
		}

		err := g.client.PolicyV1().Evict(g.t.Context(), &policyv1.Eviction{Namespace: p.Namespace, Name: p.Name})
		isRefused = isRefused || apierrors.IsTooManyRequests(err)
		if err != nil && !apierrors.IsTooManyRequests(err) && !apierrors.IsNotFound(err) {
			return 0, false, err
		}
		if p.Namespace == metav1.NamespaceSystem {
			g.slow.wakeBooter() // which plays the kubelets of those pods
		}
	}

	return left, isRefused, nil
}

// awaitValidation follows validateClusterWithTimeout.
func (g guide) awaitValidation(group cloud.Group, count int) {
	began := time.Now()

	for successes := 0; ; {
		failure := g.validationFailure(group)
		if failure == "" {
			if successes++; successes == count {
				return
			}
			time.Sleep(kopsValidateSuccess)
			continue
		}

		if time.Since(began) > guidePatience {
			g.t.Fatalf("the cluster does not pass kOps's validation: %s", failure)
		}
		successes = 0
		time.Sleep(kopsValidateTick)
	}
}

// validationFailure returns a failure of the control plane or of the group that is replaced, or "" (v1.36.3:pkg/validation/validate_cluster.go).
// The static pods are there as soon as their Node is, and Calico has the only other critical pods.
func (g guide) validationFailure(rolled cloud.Group) string {
	lacksCalico := map[string]bool{}
	for _, p := range g.kube.Pods("calico-node-") {
		lacksCalico[p.Spec.NodeName] = !p.Status.ContainerStatuses[0].Ready
	}

	for _, group := range g.observe() {
		if group.Role != cluster.RoleControlPlane && group.Name != rolled.Name {
			continue
		}

		members := 0
		for _, i := range group.Instances {
			if n := g.kube.Node(i.ID); n == nil || n.Status.Conditions[0].Status != corev1.ConditionTrue || lacksCalico[i.ID] {
				return i.ID + " is not ready"
			}
			if !i.Detached {
				members++
			}
		}
		if members < group.Desired {
			return group.Name + " lacks instances"
		}
	}

	return ""
}
