package cli_test

import (
	"io"
	"regexp"
	"strings"
	"sync"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/testing/ptytest"
)

func TestAPlanHasOneLayoutAndWholeWordsAtEachWidth(t *testing.T) {
	show := func(out io.Writer) {
		args := []string{"plan", "-f", "../../examples/atlas.k8s.local.yaml"}
		cli.Run(t.Context(), console.Streams{In: strings.NewReader(""), Out: out, Err: io.Discard}, args)
	}
	var piped strings.Builder
	show(&piped)
	for _, columns := range []uint16{80, 120} {
		var screen strings.Builder
		reader, terminal := ptytest.Open(t, columns)
		var reading sync.WaitGroup
		reading.Go(func() { io.Copy(&screen, reader) })
		show(terminal)
		terminal.Close()
		reading.Wait()
		seen := strings.ReplaceAll(screen.String(), "\r\n", "\n")

		for line := range strings.SplitSeq(seen, "\n") {
			if utf8.RuneCountInString(line) > int(columns) {
				t.Errorf("%d columns: the terminal would break %q", columns, line)
			}
		}
		if diff := cmp.Diff(wordsOf(piped.String()), wordsOf(seen)); diff != "" {
			t.Errorf("%d columns (-piped +on a terminal):\n%s", columns, diff)
		}
		// Each step has its title and marks, and then its reason in a line of its own.
		steps := regexp.MustCompile(`(?m)^ +\d+  \S.*\n( {5}\S.*\n)? {7}\S`).FindAllString(seen, -1)
		if len(steps) != 13 {
			t.Errorf("%d columns: %d of 13 steps have the layout:\n%s", columns, len(steps), seen)
		}
	}
}
