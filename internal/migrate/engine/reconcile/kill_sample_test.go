//go:build unix && !race

package reconcile

import "testing"

// These sample the points that kill_every_test.go tries in full. The race detector would take too long for them.

// Seven is no divisor of the number of points in a step, so that each kind of point is among them.
func TestARunThatIsKilledAnywhereEndsLikeOneThatIsNot(t *testing.T) { killAndResume(t, 7) }

func TestAProcessThatIsKilledWithSIGKILLEndsLikeOneThatIsNot(t *testing.T) { sigkillAndResume(t, 20) }
