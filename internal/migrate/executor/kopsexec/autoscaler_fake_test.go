package kopsexec_test

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/timing"
)

// The defaults of Cluster Autoscaler's flags, from cluster-autoscaler/FAQ.md of kubernetes/autoscaler. The other paths in this file are
// those of cluster-autoscaler-1.36.2.
const (
	scanInterval         = 10 * time.Second
	unneededTime         = 10 * time.Minute
	delayAfterAdd        = 10 * time.Minute
	delayAfterFailure    = 3 * time.Minute
	maxProvisionTime     = 15 * time.Minute
	maxPodEvictionTime   = 2 * time.Minute
	scaleDownParallelism = 10
)

const (
	scaleDownDisabled = "cluster-autoscaler.kubernetes.io/scale-down-disabled"
	toBeDeleted       = "ToBeDeletedByClusterAutoscaler"
)

// fakeAutoscaler is Cluster Autoscaler on AWS. Unlike the real one, it does not scan while it drains a node.
type fakeAutoscaler struct {
	a *appSetup
	// minSize and maxSize are those of each group.
	minSize, maxSize int
	// ignoresAnnotation makes it act as if no node had scale-down disabled.
	ignoresAnnotation bool

	unneededSince, unregisteredSince map[string]time.Time
	noScaleDownUntil                 time.Time

	mu sync.Mutex // guards what follows
	// removed has the instances that it has terminated. added counts those that it has asked for.
	removed []string
	added   int
}

// addAutoscaler runs Cluster Autoscaler until the test ends. The workers of a seed are underused, so it removes some of them.
func (a *appSetup) addAutoscaler(d dice) {
	perGroup := (a.workers + a.zones - 1) / a.zones
	a.runAutoscaler(&fakeAutoscaler{minSize: d.between(1, perGroup), maxSize: perGroup + d.between(1, 3)})
}

func (a *appSetup) runAutoscaler(f *fakeAutoscaler) *fakeAutoscaler {
	f.a, f.unregisteredSince = a, map[string]time.Time{}

	var running sync.WaitGroup
	running.Go(func() {
		for ctx := a.t.Context(); timing.Sleep(ctx, scanInterval) == nil; {
			f.scan(ctx)
		}
	})
	a.t.Cleanup(running.Wait)

	return f
}

// changes returns the old and the new workers that it has removed, and how many it has added.
func (f *fakeAutoscaler) changes() (removedOld, removedNew []string, added int) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for _, id := range f.removed {
		if slices.Contains(f.a.oldWorkers, id) {
			removedOld = append(removedOld, id)
		} else {
			removedNew = append(removedNew, id)
		}
	}

	return removedOld, removedNew, f.added
}

// A scaledGroup is a group of workers with its members. A detached instance is in no group, so it is never removed, but pods may move to it
// (NodeGroupForNode in cloudprovider/aws/aws_cloud_provider.go).
type scaledGroup struct {
	kopstest.FakeGroup
	nodes        []*corev1.Node
	unregistered []string
}

func (f *fakeAutoscaler) readGroups(ctx context.Context) (groups []*scaledGroup) {
	state, _ := f.a.aws.Read(ctx) // which fails only when the test has ended
	for _, g := range state.Groups {
		if g.Role != cluster.RoleNode {
			continue
		}

		group := &scaledGroup{FakeGroup: g}
		for _, i := range state.Instances {
			switch n := f.a.kube.Node(i.ID); {
			case i.Group != g.Name || i.Detached:
			case n == nil:
				group.unregistered = append(group.unregistered, i.ID)
			default:
				group.nodes = append(group.nodes, n)
			}
		}
		groups = append(groups, group)
	}

	return groups
}

// scan follows RunOnce in core/static_autoscaler.go.
func (f *fakeAutoscaler) scan(ctx context.Context) {
	groups := f.readGroups(ctx)
	for _, g := range groups {
		f.removeUnregistered(ctx, g)
	}

	if !f.scaleUp(ctx, groups) {
		f.scaleDown(ctx, groups)
	}
}

func (f *fakeAutoscaler) removeUnregistered(ctx context.Context, g *scaledGroup) {
	for _, id := range g.unregistered {
		since, isKnown := f.unregisteredSince[id]
		switch {
		case !isKnown:
			f.unregisteredSince[id] = time.Now()
		case time.Since(since) > maxProvisionTime && g.Size > f.minSize && f.terminate(ctx, id):
			g.Size--
		}
	}
}

// scaleUp enlarges the first group that would help pending pods. The nodes that are on their way count as room.
func (f *fakeAutoscaler) scaleUp(ctx context.Context, groups []*scaledGroup) (hasScaled bool) {
	for _, g := range groups {
		if len(g.nodes) == 0 {
			continue
		}

		// The template is a member without its state, such as a cordon.
		member := g.nodes[len(g.nodes)-1]
		template := &corev1.Node{Name: "template", Labels: maps.Clone(member.Labels), Status: corev1.NodeStatus{Allocatable: member.Status.Allocatable}}
		template.Labels[corev1.LabelHostname] = template.Name

		needed, upcoming := f.a.apps.NodesNeeded(template), max(g.Size-len(g.nodes), 0)
		more := min(needed-upcoming, f.maxSize-g.Size)
		if more <= 0 || f.a.aws.Resize(ctx, g.Name, g.Size+more) != nil {
			continue
		}

		f.mu.Lock()
		defer f.mu.Unlock()
		f.added, f.noScaleDownUntil = f.added+more, time.Now().Add(delayAfterAdd)

		return true
	}

	return false
}

// scaleDown removes the empty nodes that have been unneeded for long enough, and one other. It spares a group at its minimum size
// (processors/nodes/pre_filtering_processor.go), and a node with the annotation (core/scaledown/eligibility/eligibility.go).
func (f *fakeAutoscaler) scaleDown(ctx context.Context, groups []*scaledGroup) {
	var candidates []string
	groupOf := map[string]*scaledGroup{}
	for _, g := range groups {
		for _, n := range slices.Backward(g.nodes) {
			isSpared := n.Annotations[scaleDownDisabled] == "true" && !f.ignoresAnnotation
			if g.Size > f.minSize && !isSpared {
				candidates, groupOf[n.Name] = append(candidates, n.Name), g
			}
		}
	}

	before, isEmpty := f.unneededSince, f.a.apps.Unneeded(candidates)
	f.unneededSince = map[string]time.Time{}

	var chosen []string
	isDraining := false
	for _, name := range candidates {
		since, wasUnneeded := before[name]
		if _, isUnneeded := isEmpty[name]; !isUnneeded {
			continue
		}
		if !wasUnneeded {
			since = time.Now()
		}
		f.unneededSince[name] = since

		isDue := time.Since(since) > unneededTime && time.Now().After(f.noScaleDownUntil)
		hasTurn := len(chosen) < scaleDownParallelism && (isEmpty[name] || !isDraining)
		if g := groupOf[name]; isDue && hasTurn && g.Size > f.minSize {
			chosen, isDraining = append(chosen, name), isDraining || !isEmpty[name]
			g.Size--
		}
	}

	for _, name := range chosen {
		f.close(ctx, name, true)
	}
	for _, name := range chosen {
		if !f.drain(ctx, name) || !f.terminate(ctx, name) {
			f.close(ctx, name, false)
			f.noScaleDownUntil = time.Now().Add(delayAfterFailure)
		}
	}
}

// close taints and cordons a node, or undoes both.
func (f *fakeAutoscaler) close(ctx context.Context, name string, isClosed bool) {
	n := f.a.kube.Node(name)
	if n == nil {
		return
	}

	taints := slices.DeleteFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Key == toBeDeleted })
	if isClosed {
		taints = append(taints, corev1.Taint{Key: toBeDeleted, Effect: corev1.TaintEffectNoSchedule})
	}

	patch, _ := json.Marshal(map[string]any{"spec": map[string]any{"taints": taints, "unschedulable": isClosed}})
	_, _ = f.a.apps.Client(f.a.t).CoreV1().Nodes().Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{})
}

func (f *fakeAutoscaler) drain(ctx context.Context, name string) (isEmpty bool) {
	for end := time.Now().Add(maxPodEvictionTime); !f.a.apps.EvictForOthers(name); {
		if time.Now().After(end) || timing.Sleep(ctx, scanInterval) != nil {
			return false
		}
	}

	return true
}

func (f *fakeAutoscaler) terminate(ctx context.Context, id string) bool {
	if f.a.aws.ScaleIn(ctx, id) != nil {
		return false
	}
	f.a.apps.TerminateForOthers(id)

	f.mu.Lock()
	defer f.mu.Unlock()
	f.removed = append(f.removed, id)

	return true
}
