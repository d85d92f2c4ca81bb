package step

import (
	"testing"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
)

func TestACommandNamesTheVersionOfAKopsThatIsMissing(t *testing.T) {
	var e Env
	e.Problem.PreviousKops = "1.35.1"
	if got := e.ShellWith(nil).KopsBinary + " " + e.ShellWithPreviousKops().KopsBinary; got != "kops-"+kops.MigrationRelease.LatestVersion()+" kops-1.35.1" {
		t.Errorf("without binaries, commands run %s", got)
	}
	e.Problem.PreviousKops, e.Kops = "1.36.2", &kopsbin.Kops{Path: "/opt/kops", Version: "1.36.2"}
	if got := e.ShellWithPreviousKops().KopsBinary; got != e.Kops.Path {
		t.Errorf("commands run %s, although %s has the previous version", got, e.Kops.Path)
	}
}
