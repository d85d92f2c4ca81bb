package cli

import (
	"fmt"
	"regexp"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/node/daemon"
	"github.com/muster-dev/muster/internal/shell"
)

// newVersion returns muster version, which users type before they find --version. Scripts read the one line of its standard output,
// so the commit goes to standard error.
func newVersion(s console.Streams) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version of muster, and how to install the same commit",
		Args:  console.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			_, err := fmt.Fprintln(s.Out, "muster", daemon.Version())
			if build, ok := debug.ReadBuildInfo(); ok && err == nil {
				fmt.Fprint(console.Verbatim(s.Err), describeCommit(build))
			}
			return err
		},
	}
}

// pseudoVersion matches the time and the commit in the version that Go gives to a commit without a tag.
var pseudoVersion = regexp.MustCompile(`[-.]\d{14}-([0-9a-f]{12})$`)

// describeCommit says from which commit a binary was built. It returns "" if Go has not recorded one, as for a release, which its tag
// identifies.
func describeCommit(build *debug.BuildInfo) string {
	settings := map[string]string{}
	for _, s := range build.Settings {
		settings[s.Key] = s.Value
	}
	commit := settings["vcs.revision"]
	if found := pseudoVersion.FindStringSubmatch(build.Main.Version); found != nil { // go install records no revision
		commit = found[1]
	}
	switch {
	case commit == "":
		return ""
	case settings["vcs.modified"] == "true":
		return fmt.Sprintf("Built from commit %.12s, with uncommitted changes.\n", commit)
	}
	install := shell.Command("go install %s", fmt.Sprintf("%s@%.12s", build.Path, commit))
	return fmt.Sprintf("Built from commit %.12s. To install the same commit, run:\n  %s\n", commit, install)
}
