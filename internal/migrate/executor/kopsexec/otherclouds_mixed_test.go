package kopsexec_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/audit/describe"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/explain"
)

// A person has taken a cluster of kOps 1.35 some way with 1.36: update; replace a worker or a member of the control plane; set none.
//
//tier:full
func TestOutsideAWSAnyStateHalfWayIsSeenAsItIsAndFinished(t *testing.T) {
	t.Parallel()
	histories := []string{
		"member worker", "update", "worker", "member worker worker",
		"member worker none", "member worker worker none update", "member worker worker none worker",
		"member worker worker none member", "member worker worker none worker worker member", "member none worker",
		"none member", "member worker worker none worker worker", "member worker worker none member member member",
	}
	for _, history := range sampleOf(histories) {
		t.Run(history, func(t *testing.T) {
			onEveryCloud(t, func(t *testing.T, c cluster.Cloud) {
				s := setupOn(t, gossipOn(t, c, "3"), "1.35.2")
				if c == cluster.OpenStack {
					s.edit("config", "    dns: {}\n", "    loadBalancer: {type: Public}\n")
				}
				for deed := range strings.FieldsSeq(history) {
					if deed == "none" {
						s.edit("config", "dns:\n      type: Private", "dns:\n      type: None")
					} else {
						s.byHand(map[string]cluster.Role{"worker": cluster.RoleNode, "member": cluster.RoleControlPlane}[deed], 1)
					}
				}
				time.Sleep(10 * time.Minute)
				for _, g := range describe.Describe(s.see().Facts()).Groups {
					if old := s.site.Outdated(g.Name); g.Generations != (describe.Generations{Old: old, New: g.Desired - old}) {
						t.Errorf("%s is described as %+v; %d are outdated", g.Name, g.Generations, old)
					}
				}
				if len(s.blockersFor137()) == 0 {
					t.Error("the audit calls it ready for kOps 1.37")
				}
				s.stranded, _ = s.site.Census()
				if descriptions := refusedHalfWay[string(c)+": "+history]; descriptions != "" {
					s.checkRefused(descriptions)
					return
				}
				f := s.plan(cluster.None)
				if first := slices.IndexFunc(f.Steps, func(p plan.Planned) bool { return p.ID == plan.StepRollWorkers }); strings.HasSuffix(history, "update") &&
					(first < 1 || f.Steps[first-1].ID != plan.StepCanary) {
					t.Errorf("no worker has booted with the update, and there is no canary:\n%s", explain.Plan(f))
				}
				s.runPlan(f, reconcile.Config{}, runstate.EndedDone)
				s.checkArrived(f.Replaced.Workers + f.Replaced.ControlPlane)
			})
		})
	}
}

// refusedHalfWay has the remedies where the next update would cut workers off.
var refusedHalfWay = map[string]string{
	"azure: update":                 "--instance-group-roles=control-plane --force",
	"azure: worker":                 "--instance-group-roles=control-plane --force",
	"azure: member worker none":     "--set spec.topology.dns.type=Private",
	"openstack: member worker none": "--set spec.topology.dns.type=Private",
}
