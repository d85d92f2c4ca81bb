//go:build kops && full

package cluster

import (
	"fmt"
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

const twelveWorkers = 12

// withTwelveWorkers returns a cluster that has them in three groups.
func withTwelveWorkers(t *testing.T) *setup {
	fixture.UseRealKops(t)
	s := emptyAccount(t, "prod.k8s.local")
	s.bootInterval = slowPoll
	s.createByKops(nil, "--zones=us-east-1c", fmt.Sprint("--node-count=", twelveWorkers))

	return s
}

func TestTwelveWorkersMigrateTogetherAndRollBack(t *testing.T) {
	s := withTwelveWorkers(t)
	original := instances(s.observe().Cloud)

	s.wantExit(3, func() *command { return s.startMigrate(shortSoak) }, "up to 12 at a time")
	s.wantReplaced(original, cluster.RoleNode)
	s.wantInstances("after the roll", 1+twelveWorkers, twelveWorkers)
	s.wantWorkersInTheirGroups()

	migrated := instances(s.observe().Cloud)
	s.rollBack()
	s.wantReplaced(migrated, cluster.RoleNode)
	s.wantInstances("after the rollback", 1+twelveWorkers, 2*twelveWorkers)
	s.wantWorkersInTheirGroups()
	s.wantNothingToDo(s.kopsBefore)
}

func TestARollbackDuringTheSoakOfTwelveWorkersLaunchesNothing(t *testing.T) {
	s := withTwelveWorkers(t)
	original := instances(s.observe().Cloud)

	run := s.startMigrate()
	run.waitOutput(`soaks on the new workers until`)
	s.wantInstances("during the soak", 1+2*twelveWorkers, 0)
	s.must(run.cmd.Process.Signal(os.Interrupt))
	s.wantExit(130, func() *command { return run }, "")

	s.rollBack()
	s.wantInstances("after the rollback", 1+twelveWorkers, twelveWorkers)
	if diff := cmp.Diff(original, instances(s.observe().Cloud), cmpopts.SortSlices(strings.Compare)); diff != "" {
		t.Errorf("the instances (-before +after the rollback):\n%s", diff)
	}
	s.wantWorkersInTheirGroups()
	s.wantNothingToDo(s.kopsBefore)
}

// slowPoll is how often Muster and the fake nodes read a cloud with many instances or groups, for which the emulator is slow.
const slowPoll = 3 * time.Second

// startMigrate starts or continues a migration with the real kOps. Without a flag for it, a new run has the default soak.
func (s *setup) startMigrate(flags ...string) *command {
	s.Helper()
	waits := []string{"--interval", slowPoll.String(), "--min-ready", "1s", "--post-drain-delay", "0s"}

	return s.muster(nil, slices.Concat([]string{"migrate", "--yes", "--kops-before", os.Getenv("KOPS_BEFORE")}, waits, flags)...)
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
