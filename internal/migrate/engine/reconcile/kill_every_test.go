//go:build unix && full

package reconcile

import "testing"

func TestARunResumesAfterAKillAtEveryPoint(t *testing.T) { killAndResume(t, 1) }

func TestAProcessResumesAfterASIGKILLAtEveryPoint(t *testing.T) { sigkillAndResume(t, 1) }
