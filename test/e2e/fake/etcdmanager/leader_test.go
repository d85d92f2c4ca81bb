//go:build linux

package etcdmanager

import (
	"testing"
	"time"
)

func TestIsBackupDue(t *testing.T) {
	now := time.Now()
	for name, tt := range map[string]struct {
		leader        leader
		healthy, want bool
	}{
		"a new leader":         {leader{}, true, true},
		"no member is healthy": {leader{}, false, false},
		"within the default":   {leader{backedUp: now.Add(-14 * time.Minute)}, true, false},
		"after the flag's":     {leader{flags: flags{"backup-interval": "30s"}, backedUp: now.Add(-time.Minute)}, true, true},
	} {
		if got, err := tt.leader.isBackupDue(map[string]status{"a": {Healthy: tt.healthy}}, now); got != tt.want || err != nil {
			t.Errorf("%s: got %t, %v", name, got, err)
		}
	}
}

func TestNextToRestart(t *testing.T) {
	const wanted = "3.6.12"
	current, outdated, unhealthy := status{wanted, true}, status{"3.6.11", true}, status{wanted, false}
	for _, tt := range []struct {
		name     string
		statuses map[string]status
		want     string
	}{
		{"all have the version", map[string]status{"a": current, "b": current, "c": current}, ""},
		{"one has another", map[string]status{"a": current, "b": outdated, "c": current}, "b"},
		{"one is unhealthy", map[string]status{"a": current, "b": outdated, "c": unhealthy}, ""},
		{"one does not answer", map[string]status{"a": current, "b": outdated}, ""},
	} {
		if got := nextToRestart(tt.statuses, 3, wanted); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
