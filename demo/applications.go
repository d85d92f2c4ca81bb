package main

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// reports has a pod on each worker, and cannot start on a new one.
var reports = workloadtest.Workload{Name: "reports", Replicas: workers, OnePerNode: true, Startup: startTime, Fault: workloadtest.ImageNotFound}

var applications = []workloadtest.Workload{
	{Name: "web", Replicas: workers, Startup: startTime, Budget: &workloadtest.Budget{MaxUnavailable: 1}},
	reports,
}

// describeNode gives a Node what the scheduler reads.
func describeNode(g cloud.Group, n *corev1.Node) {
	if g.Role == cluster.RoleControlPlane {
		n.Spec.Taints = []corev1.Taint{{Key: "node-role.kubernetes.io/control-plane", Effect: corev1.TaintEffectNoSchedule}}
	}
}

// pushTheImageAgain ends the fault of reports as soon as Muster has given up moving its first pod.
func (s *simulation) pushTheImageAgain(ctx context.Context) {
	for sleep(ctx, time.Second) == nil && !s.imageIsLost.Load() {
		hasBeenTried := s.apps.Record(reports.Key()).MostReleased > 0
		if hasBeenTried && len(s.apps.Released()) == 0 {
			s.apps.SetFault(reports.Key(), "")
			return
		}
	}
}
