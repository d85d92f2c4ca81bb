//go:build kops && full

package cluster

import (
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// Each cluster is rolled back after its workers were replaced, and then migrated.
func TestMigrationAndRollbackOfOldClusters(t *testing.T) {
	for name, begin := range map[string]func(*testing.T) *setup{
		"empty leftover": func(t *testing.T) *setup {
			s := emptyAccount(t, "prod.k8s.local")
			s.createByKops(nil, "--api-loadbalancer-class=classic", "--node-count=1")
			s.kopsBefore("edit", "cluster", "--set=spec.api.loadBalancer.class=Network")
			s.kopsBefore("update", "cluster", "--create-kube-config=false", "--yes")
			return s
		},
		"aged": func(t *testing.T) *setup {
			s := loadSetup(t, fixture.Aged)
			s.realKops()
			s.kopsBefore("edit", "cluster", "--set=spec.kubernetesVersion=1.34.2")                                                                   // that of the test's API server
			s.kopsBefore("edit", "cluster", "--set=spec.cloudControllerManager.image=registry.k8s.io/provider-aws/cloud-controller-manager:v1.36.1") // as MU775 demands
			s.kopsBefore("update", "cluster", "--create-kube-config=false", "--yes")
			// The sample has no user data, so its first instances cannot boot.
			s.kopsBefore("rolling-update", "cluster", "--cloudonly", "--force", "--node-interval=1ms", "--control-plane-interval=1ms", "--yes")
			s.startWithClusterCA()
			return s
		},
	} {
		t.Run(name, func(t *testing.T) {
			fixture.UseRealKops(t)
			s := begin(t)
			controlPlane, attached := s.living(cluster.RoleControlPlane), s.attachedBalancers()

			s.migrateUntil("roll-control-plane")
			for _, old := range attached {
				if now := s.attachedBalancers(); !slices.Contains(now, old) {
					t.Errorf("the control plane is behind %q, and not behind %s", now, old)
				}
			}
			s.rollBack()
			if diff := cmp.Diff(attached, s.attachedBalancers()); diff != "" {
				t.Errorf("the control plane's load balancers (-before +after the rollback):\n%s", diff)
			}
			if now := s.living(cluster.RoleControlPlane); now[0].ID != controlPlane[0].ID {
				t.Errorf("the rollback has replaced %s, which the run had not", controlPlane[0].ID)
			}
			s.wantNothingToDo(s.kopsBefore)

			s.wantOutput(s.migrateAgainUntil("drop-classic"), "delete the Classic Load Balancer")
			s.do(0, "approve")
			s.migrateCommand(0, "--yes")
			s.wantNoClassicBalancer()
			s.belongsToKops()
		})
	}
}

// migrateUntil runs a migration, and approves each step before the given one; for "" all steps. Only the first command has the flags, as with
// the commands that Muster prints. It returns the last output.
func (s *setup) migrateUntil(step string, flags ...string) string {
	s.Helper()
	for code := 3; ; flags = nil {
		output := s.migrateCommand(code, append(flags, "--yes")...)
		if code == 0 {
			return output
		}
		status := s.do(0, "status", "-o", "json")
		if strings.Contains(status, `"id": "`+step+`"`) {
			return output
		}
		if strings.Contains(status, `"id": "drop-classic"`) || strings.Contains(status, `"id": "scrub"`) && len(s.observe().Cloud.ClassicBalancers()) == 0 {
			code = 0
		}
		s.do(0, "approve")
	}
}

// attachedBalancers returns the Classic Load Balancers and target groups of all Auto Scaling groups.
func (s *setup) attachedBalancers() (all []string) {
	s.Helper()
	out, err := autoscaling.NewFromConfig(s.awsConfig()).DescribeAutoScalingGroups(s.Context(), nil)
	if err != nil {
		s.Fatal(err)
	}
	for _, g := range out.AutoScalingGroups {
		all = slices.Concat(all, g.LoadBalancerNames, g.TargetGroupARNs)
	}
	slices.Sort(all)
	return all
}

func (s *setup) wantNoClassicBalancer() {
	s.Helper()
	if left, err := elb.NewFromConfig(s.awsConfig()).DescribeLoadBalancers(s.Context(), nil); err != nil || len(left.LoadBalancerDescriptions) > 0 {
		s.Errorf("Classic Load Balancers after the migration: %+v, %v", left, err)
	}
}
