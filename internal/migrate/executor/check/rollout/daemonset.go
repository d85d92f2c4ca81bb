package rollout

import (
	"context"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// maxTemplates is how many templates of one DaemonSet count as progress. An update makes one, and a kept edit another. A DaemonSet that
// something changes again and again must not keep a run waiting.
const maxTemplates = 3

// A DaemonSet is a critical DaemonSet that is replacing its pods, such as that of the CNI.
type DaemonSet struct {
	health.Ref
	// Updated of Desired pods have the current template.
	Updated, Desired int
	// Advanced is when the rollout was first seen, or had last replaced a pod.
	Advanced time.Time
	// HasWorked is true once pods of the current template have been available on [plan.FirstCNINodes] nodes.
	HasWorked bool
}

// IsAdvancing reports whether the rollout has replaced a pod within [Patience].
func (d DaemonSet) IsAdvancing() bool { return time.Since(d.Advanced) < Patience }

// Progress continues a sentence that begins with the DaemonSet's name.
func (d DaemonSet) Progress() string {
	if d.IsAdvancing() {
		return "is rolling out (" + d.describeCount() + ")"
	}
	return "has stalled in its rollout (" + d.describeCount() + ")"
}

func (d DaemonSet) describeCount() string {
	return humanize.Thousands(d.Updated) + " of " + humanize.Count(d.Desired, "pod") + " updated"
}

// A Tracker follows the rollouts of critical DaemonSets from one observation to the next. The zero value is ready for use.
type Tracker struct {
	tracked map[health.Ref]*tracked
}

type tracked struct {
	generation int64
	templates  int
	// fewestOld is the lowest number of old pods so far. The updated pods are no measure of progress: each new node adds one.
	fewestOld int32
	advanced  time.Time
	hasWorked bool
	isOver    bool
}

// Observe returns the rollouts in a namespace.
func (t *Tracker) Observe(ctx context.Context, kube typed.Client, namespace string) ([]DaemonSet, error) {
	sets, err := kube.AppsV1().DaemonSets(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list DaemonSets: %w", err)
	}

	var all []DaemonSet
	for n := range sets.Items {
		if d, isRolling := t.follow(&sets.Items[n]); isRolling {
			all = append(all, d)
		}
	}
	return all, nil
}

// follow notes the state of a DaemonSet, and reports whether it is rolling out.
func (t *Tracker) follow(set *appsv1.DaemonSet) (_ DaemonSet, isRolling bool) {
	restartsItsPods := set.Spec.UpdateStrategy.Type != appsv1.OnDeleteDaemonSetStrategyType
	if !restartsItsPods || !health.IsCriticalClass(set.Spec.Template.Spec.PriorityClassName) {
		return DaemonSet{}, false
	}

	ref := health.Ref{APIVersion: "apps/v1", Kind: "DaemonSet", Namespace: set.Namespace, Name: set.Name}
	status := set.Status
	old := status.CurrentNumberScheduled - status.UpdatedNumberScheduled

	r := t.tracked[ref]
	if r == nil && old <= 0 {
		return DaemonSet{}, false
	}
	if r == nil {
		r = &tracked{}
		if t.tracked == nil {
			t.tracked = map[health.Ref]*tracked{}
		}
		t.tracked[ref] = r
	}

	hasNewTemplate := r.templates == 0 || old > 0 && status.ObservedGeneration != r.generation
	switch {
	case hasNewTemplate && r.templates < maxTemplates:
		*r = tracked{generation: status.ObservedGeneration, templates: r.templates + 1, fewestOld: old, advanced: time.Now()}
	case old < r.fewestOld:
		r.fewestOld, r.advanced = old, time.Now()
	}

	// The status does not say which pods are unavailable, so all count as updated ones.
	isCurrent := status.ObservedGeneration == r.generation
	if isCurrent && status.UpdatedNumberScheduled-status.NumberUnavailable >= plan.FirstCNINodes {
		r.hasWorked = true
	}

	// The last pod gets its time to start. One that stays unavailable may be on a node that is down, which is for validation to judge.
	d := DaemonSet{
		Ref: ref, Updated: int(status.UpdatedNumberScheduled), Desired: int(status.DesiredNumberScheduled),
		Advanced: r.advanced, HasWorked: isCurrent && r.hasWorked,
	}
	if old <= 0 && (status.NumberUnavailable == 0 || !d.IsAdvancing()) {
		r.isOver = true
	}
	return d, !r.isOver
}

// DaemonSetTimeout is what the timeout of an action has to add if that calls [Addons.Await]: a rollout may take [Patience] for each node.
func DaemonSetTimeout(p plan.Problem) time.Duration { return time.Duration(p.NodeCount()) * Patience }
