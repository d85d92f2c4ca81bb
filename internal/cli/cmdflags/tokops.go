package cmdflags

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/kops"
)

// ToKopsFlag is the name of the flag that [ToKops.AddTo] adds.
const ToKopsFlag = "to-kops"

// ToKops is the release of kOps with which a cluster is to be migrated; 0 if the flag was not given.
type ToKops kops.Release

var migratingReleases = fmt.Sprintf("%s or %s", kops.MigrationRelease, kops.FirstReleaseWithoutGossip)

// AddTo adds the flag to cmd.
func (t *ToKops) AddTo(cmd *cobra.Command, usage string) {
	cmd.Flags().Var(t, ToKopsFlag, usage+": "+migratingReleases)
	console.CompleteFlag(cmd, ToKopsFlag, kops.MigrationRelease.String(), kops.FirstReleaseWithoutGossip.String())
}

// Set takes a release. It refuses a patch, which only the binary decides.
func (t *ToKops) Set(text string) error {
	for _, r := range []kops.Release{kops.MigrationRelease, kops.FirstReleaseWithoutGossip} {
		if text == r.String() || text == "v"+r.String() {
			*t = ToKops(r)
			return nil
		}
	}
	return fmt.Errorf("want %s", migratingReleases)
}

func (t *ToKops) String() string {
	if *t == 0 {
		return ""
	}
	return kops.Release(*t).String()
}

// Type names the flag's values in the help.
func (*ToKops) Type() string { return "release" }
