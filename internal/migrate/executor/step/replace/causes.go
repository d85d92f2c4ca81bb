package replace

import (
	"cmp"
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/workload"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
)

// causeInterval is how long something must fail before its cause is looked up, and the time between two looks.
const causeInterval = 30 * time.Second

// A causeCache has the reasons that the cloud and the API server have given for what fails. They only explain a wait or a stop, so a
// read that fails leaves them out.
type causeCache struct {
	// launches is by instance group.
	launches map[string]*cachedCause[string]
	refusals cachedCause[[]roll.Failure]
}

type cachedCause[T any] struct {
	cause T
	// since is when the failure began, and read when its cause was last read.
	since, read time.Time
}

// get returns the cause of a failure, and calls read if that is due.
func (c *cachedCause[T]) get(fails bool, read func() T) T {
	switch now := time.Now(); {
	case !fails:
		*c = cachedCause[T]{}
	case c.since.IsZero():
		c.since, c.read = now, now
	case now.Sub(c.read) >= causeInterval:
		c.cause, c.read = read(), now
	}
	return c.cause
}

// addCauses adds to a snapshot why its groups lack instances, and why pods that its nodes need are not created.
func (c *rollCluster) addCauses(ctx context.Context, w step.Snapshot, s *roll.Snapshot) {
	if c.causes.launches == nil {
		c.causes.launches = map[string]*cachedCause[string]{}
	}

	nodesOrPodsFail := len(s.Failures) > 0
	for n, g := range s.Groups {
		for _, i := range g.Instances {
			nodesOrPodsFail = nodesOrPodsFail || i.Node != nil && i.Node.Problem != ""
		}

		observed, _ := w.Group(g.Name)
		if !c.env.OnAWS() || observed.ID == "" || observed.Karpenter {
			continue
		}
		if c.causes.launches[g.Name] == nil {
			c.causes.launches[g.Name] = &cachedCause[string]{}
		}
		s.Groups[n].LaunchFailure = c.causes.launches[g.Name].get(g.MissingCount() > 0, func() string {
			why, _ := c.env.Machines.LaunchFailure(ctx, observed.ID)
			return cmp.Or(humanize.Line(why), c.causes.launches[g.Name].cause) // the group may just be trying again
		})
	}

	s.Causes = c.causes.refusals.get(nodesOrPodsFail, func() []roll.Failure { return c.readRefusedPods(ctx, c.causes.refusals.since) })
}

// readRefusedPods returns the first owner in kube-system whose pods the API server has refused since about some time, such as the CNI's
// DaemonSet. A pod that was never created has no status, and its node only says that it is not Ready.
func (c *rollCluster) readRefusedPods(ctx context.Context, since time.Time) []roll.Failure {
	refused := c.listSystemEvents(ctx, "FailedCreate")
	if len(refused) == 0 {
		return nil
	}

	created := map[corev1.ObjectReference]time.Time{}
	subjectOf := func(e corev1.Event) corev1.ObjectReference {
		return corev1.ObjectReference{Kind: e.InvolvedObject.Kind, Name: e.InvolvedObject.Name}
	}
	for _, e := range c.listSystemEvents(ctx, "SuccessfulCreate") {
		if at := workload.LastSeen(e); at.After(created[subjectOf(e)]) {
			created[subjectOf(e)] = at
		}
	}

	var first *corev1.Event
	for n, e := range refused {
		at := workload.LastSeen(e)
		isCurrent := at.After(since.Add(-causeInterval)) && at.After(created[subjectOf(e)])
		if isCurrent && (first == nil || e.InvolvedObject.Kind == "DaemonSet" && first.InvolvedObject.Kind != "DaemonSet") {
			first = &refused[n]
		}
	}
	if first == nil {
		return nil
	}
	subject := first.InvolvedObject.Kind + " " + metav1.NamespaceSystem + "/" + first.InvolvedObject.Name
	return []roll.Failure{{Subject: subject, Reason: "cannot create a pod: " + humanize.Line(first.Message)}}
}

func (c *rollCluster) listSystemEvents(ctx context.Context, reason string) []corev1.Event {
	list, err := c.env.Kube.CoreV1().Events(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{FieldSelector: "reason=" + reason})
	if err != nil {
		return nil
	}
	return list.Items
}
