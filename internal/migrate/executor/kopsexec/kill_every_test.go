//go:build full

package kopsexec_test

import "testing"

func TestAMigrationResumesAfterAKillAtEveryPoint(t *testing.T) { killAndResume(t, 1) }

func TestAMigrationRollsBackAfterAKillAtEveryPoint(t *testing.T) { killAndRollBack(t, 1) }

func TestAHandoverIsResumedOrRolledBackAfterAKillAtEveryPoint(t *testing.T) { killHandover(t, 1) }

func TestEarlyHandoversAreResumedOrRolledBackAfterAKillAtEveryPoint(t *testing.T) {
	killEarlyHandovers(t, 1)
}

func TestARecoveryResumesAfterAKillAtEveryPoint(t *testing.T) { killRecovery(t, 1) }

func TestEveryShapeOfClusterRollsBackFromEveryStep(t *testing.T) { migrateAndRollBack(t, 1) }

func TestARollbackDoesWhatWasAnnouncedFromEveryMoment(t *testing.T) {
	checkRollbacksKeepTheirPromise(t, 1)
}
