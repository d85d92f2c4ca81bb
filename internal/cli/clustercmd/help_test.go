package clustercmd

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/release"
)

func helpOf(cmd *cobra.Command) string {
	var out strings.Builder
	(&cobra.Command{Use: "muster"}).AddCommand(cmd)
	cmd.SetOut(&out)
	console.Help(cmd, nil)
	return out.String()
}

// An example that continues without a backslash runs as two commands when it is pasted.
func TestExamplesOfInstallAndInitCanBePasted(t *testing.T) {
	for _, cmd := range []*cobra.Command{NewInstall(console.Streams{}), NewInit(console.Streams{})} {
		_, examples, _ := strings.Cut(helpOf(cmd), "Examples:\n")
		examples, _, _ = strings.Cut(examples, "\n\n")
		commands := strings.Split(strings.ReplaceAll(examples, " \\\n", " "), "\n")
		if len(commands) != 2 {
			t.Errorf("muster %s has the examples %q; want 2 commands", cmd.Name(), commands)
		}
		for _, line := range commands {
			args, ok := strings.CutPrefix(line, "  muster "+cmd.Name()+" ")
			if err := cmd.ParseFlags(strings.Fields(args)); !ok || err != nil || cmd.Flags().NArg() > 0 {
				t.Errorf("example %q is not a whole command: %v", line, err)
			}
		}
	}
}

// Indented lines are not refilled, so a long one would be broken out of its columns.
func TestHelpOfInstallAndInitKeepsItsIndentedLines(t *testing.T) {
	for _, cmd := range []*cobra.Command{NewInstall(console.Streams{}), NewInit(console.Streams{})} {
		help := helpOf(cmd)
		for line := range strings.Lines(cmd.Long + "\n" + cmd.Example + "\n  " + cmd.UseLine() + "\n") {
			if strings.HasPrefix(line, " ") && !strings.Contains(help, line) {
				t.Errorf("muster %s --help breaks the line %q", cmd.Name(), line)
			}
		}
		for line := range strings.Lines(help) {
			if len(line)-1 > console.HelpWidth {
				t.Errorf("muster %s --help: wider than %d columns: %q", cmd.Name(), console.HelpWidth, line)
			}
		}
	}
}

// --program also takes a URL, as in earlier releases. The manual teaches one form: a name, with the URL in --url.
func TestManualPassesOnlyNamesToTheProgramFlag(t *testing.T) {
	pages, err := filepath.Glob("../../../docs/*/*.md")
	if err != nil {
		t.Fatal(err)
	}
	flag, uses := regexp.MustCompile("--program[ =]([^\\s`]+)"), 0
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range flag.FindAllStringSubmatch(string(text), -1) {
			if uses++; m[1] != release.Agent && m[1] != release.Peer {
				t.Errorf("%s has %q; want the name of a binary", page, m[0])
			}
		}
	}
	if uses == 0 {
		t.Error("no page uses --program")
	}
}
