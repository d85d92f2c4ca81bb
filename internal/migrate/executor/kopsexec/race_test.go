//go:build race_sample

package kopsexec_test

import (
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/cluster"
)

// All tests of this package would take half an hour under the race detector, so it gets this sample.
func TestSampleForTheRaceDetector(t *testing.T) {
	t.Run("address list", TestAClusterGoesAlongAList)
	t.Run("karpenter", TestAKarpenterGroupIsMigrated)
	t.Run("one control-plane node", TestSingleControlPlaneNodeIsReplacedAndRolledBackWithoutStopping)
	t.Run("pause", TestWithALimitAPauseLetsTheReplacementInProgressFinish)
	t.Run("abort", TestAbortRemovesTemporaryResources)
	t.Run("lost lock", TestARunThatLosesItsLockDuringAnActionDoesNothingMore)
	t.Run("rollback", TestARollbackAfterTheCanariesReplacesOnlyThem)
	t.Run("failed canary", TestNewWorkersWithoutAPodNetworkStopTheCanary)
	t.Run("floating IPs", TestFloatingIPsAreKeptUntilMeshHasNodeAddresses)
	t.Run("workloads", TestAMigrationMovesEveryWorkloadToNewNodes)
	t.Run("another cloud", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { migrateManyGroups(t, cluster.DigitalOcean) })
	})
}
