package kops

import "testing"

func TestCanMigrate(t *testing.T) {
	for _, tt := range []struct {
		release       Release
		version, last string
		want          bool
	}{
		{Release136, "1.36.2", "1.35.1", true},
		{Release136, "1.36.2", "1.36.2", true},
		{Release136, "1.36.3", "1.36.2", true},
		{Release136, "1.36.1", "1.35.1", false},
		{Release136, "1.36.2", "1.36.3", false},
		{Release136, "1.37.0", "1.35.1", false},
		{Release137, "1.37.0", "1.36.3", true},
		{Release137, "1.37.0-beta.1", "1.35.1", false},
		{Release137, "1.37.0", "1.37.1", false},
		{Release137, "1.36.2", "", false},
	} {
		if got := tt.release.CanMigrate(tt.version, tt.last); got != tt.want {
			t.Errorf("%s.CanMigrate(%s, %s) = %t", tt.release, tt.version, tt.last, got)
		}
	}
	if HasKnownRegressions("1.37.0") {
		t.Error("1.37.0 has the regressions of 1.36.0")
	}
}
