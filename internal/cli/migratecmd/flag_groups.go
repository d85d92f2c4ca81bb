package migratecmd

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/cli/console"
)

// flagGroups are the flags of the commands that run a plan, as their help lists them.
var flagGroups = []struct {
	title string
	names []string
}{
	{"Common flags", []string{"state", "name", "plan", "dry-run", "yes", runFlag, "to", "why", "context", "kubeconfig", "wait", cmdflags.UntilFlag, notifyFlag, "shadow", "output", "verbose"}},
	{"Plan", append([]string{"accept"}, cmdflags.PlanFlags...)},
	{"kOps", []string{kopsFlag, kopsBeforeFlag, overridesFlag, allowChangeFlag, "download-kops", "kops-mirror", replaceCredentialsFlag}},
	{"Timeouts", []string{"join-timeout", "drain-timeout", "min-ready", "post-drain-delay", "interval"}},
	{"Checks", []string{"ignore-pod", "probe-image", "probe-interval", "max-api-outage", commandFlag, "gate-prometheus", "gate-timeout"}},
	{"Terraform", []string{"target-dir", terraformFlag, "terraform-root", "terraform-module", confirmedFlag, "apply-timeout"}},
	{"Floating IPs", []string{"agent-url", "agent-sha256", "agent-image", "agent-mirror", "cloud-init"}},
}

// groupFlags groups those of flagGroups that a command has.
func groupFlags(cmd *cobra.Command) {
	for _, g := range flagGroups {
		if names := slices.DeleteFunc(slices.Clone(g.names), func(name string) bool { return cmd.Flags().Lookup(name) == nil }); len(names) > 0 {
			console.GroupFlags(cmd, g.title, names...)
		}
	}
}
