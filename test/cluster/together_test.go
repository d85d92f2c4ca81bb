//go:build kops && full

package cluster

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// The first run has the default soak, and is rolled back during it. The second one is rolled back after it has replaced the workers.
func TestTwelveWorkersInThreeGroupsMigrateTogetherAndRollBack(t *testing.T) {
	const workers = 12

	fixture.UseRealKops(t)
	s := emptyAccount(t, "prod.k8s.local")
	s.bootInterval = 2 * time.Second
	s.createByKops(nil, "--zones=us-east-1c", "--node-count=12")
	original := instances(s.observe().Cloud)

	run := s.startMigrate()
	run.waitOutput(`soaks on the new workers until`)
	s.wantInstances("during the soak", 1+2*workers, 0)
	s.must(run.cmd.Process.Signal(os.Interrupt))
	s.wantExit(130, func() *command { return run }, "")

	s.rollBack()
	s.wantInstances("after the rollback during the soak", 1+workers, workers)
	if diff := cmp.Diff(original, instances(s.observe().Cloud), cmpopts.SortSlices(strings.Compare)); diff != "" {
		t.Errorf("the instances (-before +after the rollback):\n%s", diff)
	}
	s.wantWorkersInTheirGroups()

	s.migrateAgainUntil("roll-control-plane")
	s.wantReplaced(original, cluster.RoleNode)
	s.wantInstances("after the roll", 1+workers, 2*workers)
	s.wantWorkersInTheirGroups()

	migrated := instances(s.observe().Cloud)
	s.rollBack()
	s.wantReplaced(migrated, cluster.RoleNode)
	s.wantInstances("after the second rollback", 1+workers, 3*workers)
	s.wantWorkersInTheirGroups()
	s.wantNothingToDo(s.kopsBefore)
}

// startMigrate starts or continues a migration with the real kOps. Without a flag for it, a new run has the default soak.
func (s *setup) startMigrate(flags ...string) *command {
	s.Helper()
	return s.muster(nil, slices.Concat([]string{"migrate", "--yes", "--kops-before", os.Getenv("KOPS_BEFORE")}, quickly, flags)...)
}

// wantInstances counts all instances of the account, also those that no group has.
func (s *setup) wantInstances(when string, wantRunning, wantTerminated int) {
	s.Helper()
	described, err := ec2.NewFromConfig(s.awsConfig()).DescribeInstances(s.Context(), nil)
	s.must(err)

	running, terminated := 0, 0
	for _, reservation := range described.Reservations {
		for _, i := range reservation.Instances {
			if i.State.Name == ec2types.InstanceStateNameTerminated || i.State.Name == ec2types.InstanceStateNameShuttingDown {
				terminated++
			} else {
				running++
			}
		}
	}

	if running != wantRunning || terminated != wantTerminated {
		s.Errorf("%s, %d instances run and %d were terminated; want %d and %d", when, running, terminated, wantRunning, wantTerminated)
	}
}

// wantWorkersInTheirGroups checks that each group has its four workers, and that each takes pods.
func (s *setup) wantWorkersInTheirGroups() {
	s.Helper()
	isDetached := func(i cloud.Instance) bool { return i.Detached }
	for _, g := range s.observe().Cloud.Groups {
		hasItsSize := g.Min == 4 && g.Desired == 4 && g.Max == 4 && len(g.Living()) == 4
		if g.Role == cluster.RoleNode && (!hasItsSize || slices.ContainsFunc(g.Living(), isDetached)) {
			s.Errorf("%s has the sizes %d, %d and %d, and the instances %+v", g.Name, g.Min, g.Desired, g.Max, g.Living())
		}
	}

	time.Sleep(2 * s.bootInterval) // until the Nodes of terminated instances are gone
	s.checkKubernetes()
}
