package console

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"
)

func TestFlagsAreGroupedAndShortHelpHasOnlyTheCommonOnes(t *testing.T) {
	for flag, want := range map[string]string{
		"--help": `Flags:
      --yes               about yes
      --context           about context

All flags: migrate --help-all
`,
		"--help-all": `Cluster:
      --state             about state
      --context           about context

Changes:
      --yes               about yes

Other flags:
      --agent             about agent
  -h, --help              help for migrate
      --help-all          help with all flags
`,
	} {
		cmd := &cobra.Command{Use: "migrate", Args: cobra.ExactArgs(1), Run: func(*cobra.Command, []string) { t.Error("the command ran") }}
		for _, name := range []string{"agent", "context", "state", "yes"} {
			cmd.Flags().Bool(name, false, "about "+name)
		}
		GroupFlags(cmd, "Cluster", "state", "context")
		GroupFlags(cmd, "Changes", "yes", "state")
		ShortHelp(cmd, "yes", "context")
		var out strings.Builder
		cmd.SetOut(&out)
		cmd.SetHelpFunc(Help)
		cmd.SetArgs([]string{flag})
		if err := cmd.Execute(); err != nil {
			t.Fatal(err)
		}
		_, got, _ := strings.Cut(out.String(), "[flags]\n\n")
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", flag, diff)
		}
	}
}
