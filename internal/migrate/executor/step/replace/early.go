package replace

import (
	"context"
	"fmt"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/handover"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/shell"
)

// newEarlyHandover returns what launches the successor of one of several control-plane nodes before its drain; nil if the plan has none
// launched that way.
func (r *Replacer) newEarlyHandover(sup reconcile.Supervisor) roll.EarlyHandover {
	if !r.env.OnAWS() || !r.env.Problem.LaunchesSuccessorsEarly() {
		return nil
	}
	return handover.NewEarly(r.observeControlPlane, r.handoverConfig(sup))
}

func (r *Replacer) observeControlPlane(ctx context.Context) (handover.ControlPlane, error) {
	w, err := r.observeCloudPatiently(ctx)
	if err != nil {
		return handover.ControlPlane{}, err
	}

	cp := handover.ControlPlane{Obstacle: earlyLaunchObstacle(w), PassingStrictCheck: w.Cloud.PassingStrictCheck()}
	if cp.Obstacle == "" {
		cp.Obstacle = r.crossZoneObstacle(ctx, w)
	}

	for _, g := range w.GroupsOf(cluster.RoleControlPlane) {
		if g.ID == "" { // it has no Auto Scaling group
			continue
		}

		cloud := &controlPlaneGroup{Replacer: r, name: g.Name}
		group, err := cloud.findIn(w)
		if err != nil {
			return handover.ControlPlane{}, err
		}
		cp.Members = append(cp.Members, handover.Member{Group: group, Cloud: cloud})
	}

	return cp, nil
}

// crossZoneObstacle says why the other nodes might not take the requests to a successor's zone; empty if they would. Without cross-zone load
// balancing, the address of a zone that has no healthy target sends to the unhealthy one (AWS, "Target group health", routing failover).
func (r *Replacer) crossZoneObstacle(ctx context.Context, w step.Snapshot) string {
	lb, found := w.Cloud.APIBalancer()
	if !found {
		return "the API's load balancer was not observed"
	}

	switch isOn, err := r.env.Machines.IsCrossZone(ctx, lb.ID); {
	case err != nil:
		return "it is unknown whether " + lb.Name + " has cross-zone load balancing: " + humanize.Line(err.Error())
	case !isOn:
		return lb.Name + " has no cross-zone load balancing"
	}
	return ""
}

// earlyLaunchObstacle says why no successor may run beside one of several control-plane nodes; empty if one may.
func earlyLaunchObstacle(w step.Snapshot) string {
	if w.Features.Spec.Cluster.At("kubeAPIServer", "tlsMinVersion").Text() == "VersionTLS13" {
		return "the API servers allow only TLS 1.3, which the load balancer's health checks do not support"
	}

	groupIn := map[string]string{} // by zone
	for _, g := range w.GroupsOf(cluster.RoleControlPlane) {
		terminatesUnhealthy, _ := audit.DescribeHealthCheckType(shell.Target{}, g)
		switch {
		case w.DesiredSize(g) != 1 || len(g.Zones) != 1:
			return g.Name + " does not have exactly one instance and one zone"
		case !g.OnlyAPITargets:
			return g.Name + " is not behind the API's Network Load Balancer alone"
		case terminatesUnhealthy != "":
			return g.Name + " terminates the instances that fail a health check of the load balancer"

		// etcd-manager attaches any free volume of its etcd cluster in its zone (v3.0.20260707:pkg/volumes/aws/volumes.go, findVolumes). If the
		// other node failed, its successor and the one that waits could each get a part of its volumes.
		case groupIn[g.Zones[0]] != "":
			return fmt.Sprintf("%s and %s have their etcd volumes in the same zone", groupIn[g.Zones[0]], g.Name)
		}
		groupIn[g.Zones[0]] = g.Name
	}

	return ""
}
