package migratecmd

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/release"
	"github.com/muster-dev/muster/internal/migrate/runner"
)

// listFlags are the flags for a plan that was made with --endpoints list.
type listFlags struct {
	runner.FloatingIPs
	mirror string
}

func (l *listFlags) addTo(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&l.Agent.URL, "agent-url", "", "`URL` from which new nodes download muster-agent (--endpoints list; default: this release's)")
	f.StringVar(&l.Agent.SHA256, "agent-sha256", "", "`hash` of the binary at --agent-url, as sha256sum prints it")
	f.StringVar(&l.mirror, "agent-mirror", "", "`URL` of a directory with a copy of this release's node binaries (--endpoints list)")
	f.StringVar(&l.Image, "agent-image", "", "`image` of muster-agent, which owns the floating IPs while the plan runs (--endpoints list; default: this release's)")
	f.BoolVar(&l.Agent.CloudInit, "cloud-init", false, "cloud-init sets up the workers' images, where their names do not tell: none is Flatcar (--endpoints list)")
}

// resolve returns muster-agent's image and binary from the flags, or else from r, and refuses an unusable download. The
// executor reports a missing agent, as most plans need none. The flags stay unchanged, as the run remembers them.
func (l *listFlags) resolve(r release.Release) (list runner.FloatingIPs, err error) {
	list = l.FloatingIPs
	list.Image = cmp.Or(l.Image, r.AgentImage())

	ownBinary := l.Agent.URL != "" || l.Agent.SHA256 != ""
	switch {
	case ownBinary && l.mirror != "":
		return list, console.Usagef("--agent-mirror is for this release's binaries; pass either it, or --agent-url and --agent-sha256")
	case ownBinary:
		list.Agent.SHA256 = strings.ToLower(l.Agent.SHA256)
		return list, validateAgentDownload(list, "--agent-url and --agent-sha256")
	}

	list.Agent.Binaries, err = r.Binaries(release.Agent, l.mirror)
	switch {
	case l.mirror == "":
		return list, nil
	case err != nil:
		return list, console.Usagef("--agent-mirror: %w; pass --agent-url and --agent-sha256, or use a muster from %s/releases", err, release.Repository)
	}

	return list, validateAgentDownload(list, "--agent-mirror")
}

func validateAgentDownload(list runner.FloatingIPs, flagNamesForError string) error {
	if err := list.Agent.Validate(); err != nil {
		return console.Usagef("%s: %w", flagNamesForError, console.FirstError(err))
	}
	return nil
}
