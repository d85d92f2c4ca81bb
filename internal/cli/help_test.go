package cli_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
)

func TestHelpGroupsCommandsByWhatTheyAreFor(t *testing.T) {
	var out, errw bytes.Buffer
	if code := cli.Run(t.Context(), console.Streams{In: strings.NewReader(""), Out: &out, Err: &errw}, []string{"--help"}); code != cli.ExitOK {
		t.Fatalf("exit code %d: %s", code, errw.String())
	}
	_, rest, found := strings.Cut(out.String(), "\nAdditional Commands:\n")
	rest, _, closed := strings.Cut(rest, "\n\n")
	if !found || !closed {
		t.Fatalf("no commands stand apart:\n%s", out.String())
	}
	for line := range strings.Lines(rest) {
		switch name := strings.Fields(line)[0]; name {
		case "completion", "help", "version":
		default:
			t.Errorf("%s is in no group", name)
		}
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
