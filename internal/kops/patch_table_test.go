package kops

import (
	"fmt"
	"testing"
)

func TestPatchOf(t *testing.T) {
	for _, tt := range []struct {
		version, nearest  string
		isKnown, isTested bool
	}{
		{"1.36.2", "1.36.2", true, true},
		{"v1.36.3", "1.36.3", true, true},
		{"1.36.1", "1.36.1", true, false},
		{"1.34.99", "1.34.3", false, false},
		{"1.37.0-beta.1", "1.37.0", false, false},
		{"1.37.0-alpha.1", "1.36.0", false, false},
		{"1.29.2", "1.34.0", false, false},
		{"1.99.0", patches[len(patches)-1].Version, false, false},
		{"", AssumedRelease.LatestVersion(), false, false},
	} {
		if got := PatchOf(tt.version).Version; got != tt.nearest || IsKnown(tt.version) != tt.isKnown || IsTested(tt.version) != tt.isTested {
			t.Errorf("%q: nearest %s, known %t, tested %t; want %+v", tt.version, got, IsKnown(tt.version), IsTested(tt.version), tt)
		}
	}
}

func TestTheTableHasEveryPatchUpToTheLatest(t *testing.T) {
	for _, r := range Releases() {
		for n := range LatestPatch(r) + 1 {
			if version := fmt.Sprintf("%s.%d", r, n); !IsKnown(version) {
				t.Errorf("patches lacks %s, or has it out of order", version)
			}
		}
	}
}
