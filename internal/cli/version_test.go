package cli

import (
	"runtime/debug"
	"strings"
	"testing"
)

func TestVersionSaysHowToInstallTheSameCommit(t *testing.T) {
	const path = "github.com/muster-dev/muster/cmd/muster"
	const install = "\n  go install " + path + "@b1a25299aa3e\n"
	revision := debug.BuildSetting{Key: "vcs.revision", Value: "b1a25299aa3e" + strings.Repeat("0", 28)}
	for _, tt := range []struct {
		version  string
		settings []debug.BuildSetting
		wantEnd  string
	}{
		{"v0.0.0-20261228161043-b1a25299aa3e", nil, install},
		{"v1.2.4-0.20261228161043-b1a25299aa3e", nil, install},
		{"v1.2.3", []debug.BuildSetting{revision}, install},
		{"v1.2.3+dirty", []debug.BuildSetting{revision, {Key: "vcs.modified", Value: "true"}}, "b1a25299aa3e, with uncommitted changes.\n"},
		{"v1.2.3", nil, ""},
		{"(devel)", nil, ""},
	} {
		got := describeCommit(&debug.BuildInfo{Path: path, Main: debug.Module{Version: tt.version}, Settings: tt.settings})
		if !strings.HasSuffix(got, tt.wantEnd) || (got == "") != (tt.wantEnd == "") {
			t.Errorf("%s: got %q, want it to end with %q", tt.version, got, tt.wantEnd)
		}
	}
}
