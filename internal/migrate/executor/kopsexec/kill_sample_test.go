//go:build !race

package kopsexec_test

import "testing"

// These sample the points that kill_every_test.go tries in full. The race detector would take too long for them.

func TestAMigrationByKopsThatIsKilledAnywhereEndsLikeOneThatIsNot(t *testing.T) { killAndResume(t, 71) }

func TestAMigrationByKopsThatIsKilledAnywhereGoesBackToWhereItBegan(t *testing.T) {
	killAndRollBack(t, 11)
}

func TestAHandoverThatIsKilledAnywhereLeavesNoInstanceOver(t *testing.T) { killHandover(t, 17) }

func TestEarlyHandoversThatAreKilledAnywhereLeaveNoInstanceOver(t *testing.T) {
	killEarlyHandovers(t, 53)
}

func TestARecoveryThatIsKilledAnywhereIsResumed(t *testing.T) { killRecovery(t, 13) }

func TestEveryShapeOfClusterMigratesAndRollsBack(t *testing.T) { migrateAndRollBack(t, 7) }

func TestARollbackDoesWhatWasAnnounced(t *testing.T) { checkRollbacksKeepTheirPromise(t, 23) }
