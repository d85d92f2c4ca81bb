package cli_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
)

func TestHelpGroupsCommandsByWhatTheyAreFor(t *testing.T) {
	all := helpOf(t, "help", "all")
	_, rest, found := strings.Cut(all, "\nAdditional Commands:\n")
	rest, _, closed := strings.Cut(rest, "\n\n")
	if !found || !closed {
		t.Fatalf("no commands stand apart:\n%s", all)
	}
	for line := range strings.Lines(rest) {
		switch name := strings.Fields(line)[0]; name {
		case "completion", "help", "version":
		default:
			t.Errorf("%s is in no group", name)
		}
	}
}

func helpOf(t *testing.T, args ...string) string {
	t.Helper()
	var out bytes.Buffer
	if code := cli.Run(t.Context(), console.Streams{In: strings.NewReader(""), Out: &out, Err: &out}, args); code != cli.ExitOK {
		t.Fatalf("%v: exit code %d: %s", args, code, &out)
	}
	return out.String()
}

func TestHelpFitsOneScreenAndLeadsToAllCommands(t *testing.T) {
	overview := helpOf(t, "--help")
	fitsEighty(t, "--help", overview)
	if strings.Count(overview, "\n") > 22 || !strings.Contains(overview, "muster help all") { // the command and the next prompt take a line each
		t.Errorf("it does not:\n%s", overview)
	}
	if helpOf(t, []string{}...) != overview || helpOf(t, "help") != overview || helpOf(t, "--help-all") != helpOf(t, "help", "all") {
		t.Error("the help depends on how it is asked for")
	}
}

func TestEveryYesHasItsShorthand(t *testing.T) {
	checked := 0
	for todo := []*cobra.Command{cli.Commands()}; len(todo) > 0; todo = append(todo[1:], todo[0].Commands()...) {
		if cmd := todo[0]; cmd.Flag("yes") != nil {
			checked++
			if err := cmd.ParseFlags([]string{"-y"}); err != nil || !cmd.Flag("yes").Changed || cmd.Flag("yes").Value.String() != "true" {
				t.Errorf("%s -y: %v", cmd.CommandPath(), err)
			}
		}
	}
	if checked < 10 {
		t.Errorf("only %d commands have --yes", checked)
	}
}

// fitsEighty fails for lines that a terminal of 80 columns would break, but for those of one word.
func fitsEighty(t *testing.T, command, printed string) {
	t.Helper()
	for line := range strings.SplitSeq(printed, "\n") {
		if n := utf8.RuneCountInString(line); n > 80 && len(wordsOf(line)) > 1 {
			t.Errorf("%s: %d columns: %s", command, n, line)
		}
	}
}

// wordsOf returns what is left of a text however it is folded.
func wordsOf(text string) []string {
	return slices.DeleteFunc(strings.Fields(text), func(word string) bool { return word == `\` })
}
