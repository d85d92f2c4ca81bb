//go:build !race

package kopsexec_test

import "testing"

// These sample the points that kill_every_test.go tries in full. The race detector would take too long for them.

func TestAMigrationByKopsThatIsKilledAnywhereEndsLikeOneThatIsNot(t *testing.T) { killAndResume(t, 71) }

func TestAMigrationByKopsThatIsKilledAnywhereGoesBackToWhereItBegan(t *testing.T) {
	t.Parallel()
	killAndRollBack(t, 29)
}

func TestAHandoverThatIsKilledAnywhereLeavesNoInstanceOver(t *testing.T) {
	t.Parallel()
	killHandover(t, 31)
}

//tier:full
func TestEarlyHandoversThatAreKilledAnywhereLeaveNoInstanceOver(t *testing.T) {
	t.Parallel()
	killEarlyHandovers(t, 97)
}

//tier:full
func TestARecoveryThatIsKilledAnywhereIsResumed(t *testing.T) {
	t.Parallel()
	killRecovery(t, 29)
}

//tier:full
func TestEveryShapeOfClusterMigratesAndRollsBack(t *testing.T) {
	t.Parallel()
	migrateAndRollBack(t, 13)
}

//tier:full
func TestARollbackDoesWhatWasAnnounced(t *testing.T) {
	t.Parallel()
	checkRollbacksKeepTheirPromise(t, 47)
}
