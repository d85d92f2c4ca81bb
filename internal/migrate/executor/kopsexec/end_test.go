package kopsexec_test

import (
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// What every migration leaves behind, however it got there.
func (s *setup) checkEnd(f plan.File, progress *trace) {
	s.t.Helper()
	seen := s.see()
	if n := generations(seen.Cloud); n[cloud.GenerationOld]+n[cloud.GenerationUnknown] > 0 {
		s.t.Errorf("generations at the end: %v", n)
	}
	for _, g := range seen.Cloud.Groups {
		if len(g.Instances) != g.Desired {
			s.t.Errorf("%s has %d instances, and %d are desired", g.Name, len(g.Instances), g.Desired)
		}
		if g.Role == cluster.RoleNode && bootconfig.Path(g.Template.Boot) != cloud.BootAddresses {
			s.t.Errorf("%s boots by %s", g.Name, bootconfig.Path(g.Template.Boot))
		}
		for _, i := range g.Instances {
			n := s.kube.Node(i.ID)
			if n == nil {
				s.t.Errorf("%s of %s is no node", i.ID, g.Name)
			} else if n.Spec.Unschedulable {
				s.t.Errorf("%s of %s is cordoned", i.ID, g.Name)
			}
		}
	}
	for node, n := range progress.replaced {
		if n > 1 {
			s.t.Errorf("%s was replaced %d times", node, n)
		}
	}
	problem, _, err := seen.Problem(plan.Options{To: f.Problem.To})
	if err != nil {
		s.t.Fatal(err)
	}
	left, err := plan.Find(s.t.Context(), problem)
	if err != nil {
		s.t.Fatal(err)
	}
	if len(left.Steps) > 0 || left.Refused != nil {
		s.t.Errorf("a plan made afterwards still has steps: %+v", left.Steps)
	}
	for _, r := range seen.Cloud.Roles {
		for name := range r.Policies {
			if strings.HasPrefix(name, "muster-") {
				s.t.Errorf("policy %s was left in role %s", name, r.Name)
			}
		}
	}
	if status := s.dnsController(); len(status.Missing) != 4 {
		s.t.Errorf("of dns-controller only %v are gone", status.Missing)
	}
	if pods := s.kube.Pods("muster-"); len(pods) > 0 {
		s.t.Errorf("pods were left: %v", pods)
	}
}
