//go:build linux

package e2e

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/test/e2e/aws"
)

// slowCloud makes a control-plane node take two minutes from its launch until its kubelet runs. AWS documents no time for attaching a
// volume; with any at all, etcd-manager needs a second poll.
var slowCloud = aws.Faults{BootDelay: 100 * time.Second, AttachDelay: 3 * time.Second}

// maxOutageRatio is the most that Muster's outage may be of kOps's.
const maxOutageRatio = 0.5

// compareOutages replaces the only control-plane node with Muster, and then with kops rolling-update.
func compareOutages(c *cluster) {
	c.migrateWorkers()
	c.aws.SetFaults(slowCloud)
	group := c.controlPlaneGroup()
	ours, unscheduled := c.measureOutage("muster", func() {
		if code := c.exitCode(c.reconcile("cluster"), func(string) {}); code != exitYourTurn {
			c.Fatalf("muster reconcile cluster: exit code %d; want it to wait for the last approval", code)
		}
	})
	c.must(c.checkControlPlane(c.running(controlPlane)[:1], group))
	if announced := c.announcedScheduling(); unscheduled > announced {
		c.Errorf("no pod was scheduled until %v after the termination; the plan has announced %v", unscheduled, announced)
	}

	theirs, _ := c.measureOutage("kops", func() {
		c.disturb(func() {
			c.run(kops136, "rolling-update", "cluster", "--yes", "--force", "--instance-group-roles=control-plane")
		})
	})
	ratio := ours.Seconds() / theirs.Seconds()
	if c.figure("vs-kops", "%.2f", ratio); ratio > maxOutageRatio {
		c.Errorf("Muster's outage of %v is %.2f of kOps's %v; want at most %v", ours, ratio, theirs, maxOutageRatio)
	}
}

// measureOutage returns for how long the API takes no write through the load balancer while a node is replaced, and adds the parts
// of that time as figures. It also returns the time from the termination until a pod is scheduled.
func (c *cluster) measureOutage(name string, replace func()) (withoutAPI, unscheduled time.Duration) {
	old, began := c.running(controlPlane)[0], time.Now()
	replace()

	unscheduled = c.firstSchedulingOn(c.running(controlPlane)[0].ID).Sub(old.Terminated())
	c.figure(name+".until-scheduled", "%.0fs", unscheduled.Seconds())

	last, next := c.ledger.longestGapBetween(began, time.Now())
	released, requested := c.ec2(old).VolumeTimes().Released, c.ec2(c.running(controlPlane)[0]).VolumeTimes().Requested
	for _, part := range []struct {
		name     string
		from, to time.Time
	}{{"outage", last, next}, {"shutdown", last, released}, {"until-attach", released, requested}, {"until-write", requested, next}} {
		c.figure(name+"."+part.name, "%.0fs", part.to.Sub(part.from).Seconds())
	}
	return next.Sub(last), unscheduled
}

// firstSchedulingOn returns when the scheduler first bound a pod to a new control-plane node, which has pods waiting from the moment it registers.
func (c *cluster) firstSchedulingOn(node string) (first time.Time) {
	pods, err := c.kube.CoreV1().Pods(metav1.NamespaceAll).List(c.Context(), metav1.ListOptions{FieldSelector: "spec.nodeName=" + node})
	c.must(err)

	for _, p := range pods.Items {
		if health.IsStatic(&p) || health.IsMusters(&p) { // no scheduler has bound them
			continue
		}

		for _, condition := range p.Status.Conditions {
			at := condition.LastTransitionTime.Time
			if condition.Type == corev1.PodScheduled && (first.IsZero() || at.Before(first)) {
				first = at
			}
		}
	}
	if first.IsZero() {
		c.Fatalf("no pod has been scheduled on node %s", node)
	}

	return first
}
