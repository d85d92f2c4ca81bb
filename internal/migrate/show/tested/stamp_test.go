package tested

import (
	"runtime/debug"
	"testing"
	"time"
)

func TestOnlyABinaryOfTheStampedCommitKnowsItsProductCode(t *testing.T) {
	text := Stamp{time.Date(2027, 1, 5, 11, 0, 0, 0, time.FixedZone("", 3600)), "3f08552ed5cb"}.String()
	inClone := func(committed, modified string) []debug.BuildSetting {
		return []debug.BuildSetting{{Key: "vcs.time", Value: committed}, {Key: "vcs.modified", Value: modified}}
	}

	for _, tt := range []struct {
		name, version string
		settings      []debug.BuildSetting
		isKnown       bool
	}{
		{"go install", "v0.0.0-20270105100000-0123456789ab", nil, true},
		{"go install after a tag", "v1.2.4-0.20270105100000-0123456789ab", nil, true},
		{"go install of a later commit", "v0.0.0-20270105100001-0123456789ab", nil, false},
		{"go install of a tag", "v1.2.3", nil, false},
		{"a clone at a tag", "v1.2.3", inClone("2027-01-05T10:00:00Z", "false"), true},
		{"a clone with changes", "v0.0.0-20270105100000-0123456789ab+dirty", inClone("2027-01-05T10:00:00Z", "true"), false},
		{"a build without git", "(devel)", nil, false},
	} {
		committed := commitTime(&debug.BuildInfo{Main: debug.Module{Version: tt.version}, Settings: tt.settings})

		if got := stampedProduct(text, committed); (got == "3f08552ed5cb") != tt.isKnown {
			t.Errorf("%s: the product code is %q", tt.name, got)
		}
		if got := stampedProduct("", committed); got != "" {
			t.Errorf("%s: without a stamp, the product code is %q", tt.name, got)
		}
	}
}
