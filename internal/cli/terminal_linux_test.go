package cli_test

import (
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/ptytest"
)

// shown returns what muster prints into a pipe, and on a terminal of 80 columns.
func shown(t *testing.T, line string) (piped, seen string) {
	t.Helper()
	var pipe strings.Builder
	runInto(t, &pipe, line)
	return pipe.String(), onTerminal(t, 80, line)
}

func runInto(t *testing.T, w io.Writer, line string) {
	cli.Run(t.Context(), console.Streams{In: strings.NewReader(""), Out: w, Err: w}, strings.Fields(line))
}

// onTerminal returns what muster prints on a terminal of the given width.
func onTerminal(t *testing.T, columns int, line string) string {
	t.Helper()
	var screen strings.Builder
	person, binary := ptytest.Open(t, uint16(columns))
	var reading sync.WaitGroup
	reading.Go(func() { io.Copy(&screen, person) })
	runInto(t, binary, line)
	binary.Close()
	reading.Wait()
	return strings.ReplaceAll(screen.String(), "\r\n", "\n")
}

func foldedBetweenWords(t *testing.T, lines ...string) {
	t.Helper()
	for _, line := range lines {
		piped, seen := shown(t, line)
		if piped == seen {
			t.Errorf("%s prints nothing that has to be folded:\n%s", line, seen)
		}
		fitsEighty(t, line, seen)
		if diff := cmp.Diff(wordsOf(piped), wordsOf(seen)); diff != "" {
			t.Errorf("%s (-piped +on a terminal):\n%s", line, diff)
		}
	}
}

const ofExample = " -f ../../examples/atlas.k8s.local.yaml"

func TestATerminalOfEightyColumnsBreaksNoWord(t *testing.T) {
	foldedBetweenWords(t, "explain", "explain MU501", "audit cluster"+ofExample, "plan -o nonsense"+ofExample,
		"plan --explain 6"+ofExample, "plan --via terraform --explain 1"+ofExample, "plan --why-not reconcile"+ofExample)
	t.Run("of a run", func(t *testing.T) {
		store := t.TempDir()
		if err := os.CopyFS(store, os.DirFS(fixture.Path("test/compat/testdata/4a151cb/store"))); err != nil {
			t.Fatal(err)
		}
		t.Setenv("KOPS_STATE_STORE", "file://"+store)
		t.Setenv("KOPS_CLUSTER_NAME", "atlas.k8s.local")
		foldedBetweenWords(t, "journal", "report cluster", "status")
	})
}

func TestAPlanEndsWithWhatToTypeNext(t *testing.T) {
	_, seen := shown(t, "plan"+ofExample)
	fitsEighty(t, "plan", seen)
	if lines := strings.Split(strings.TrimSpace(seen), "\n"); !strings.HasPrefix(lines[len(lines)-1], "muster: next: ") {
		t.Errorf("it does not:\n%s", seen)
	}
}

func TestATerminalShowsDocumentsAsTheyAre(t *testing.T) {
	for _, line := range []string{"plan -o yaml" + ofExample, "plan -o json" + ofExample, "audit cluster -o markdown" + ofExample, "completion bash"} {
		if piped, seen := shown(t, line); piped != seen {
			t.Errorf("%s (-piped +on a terminal):\n%s", line, cmp.Diff(piped, seen))
		}
	}
}

func TestHelpOfTheNodeBinariesFitsEightyColumns(t *testing.T) {
	for _, line := range []string{"muster-agent", "muster-agent hold", "muster-peer", "muster-peer protokube", "muster-peer takeover"} {
		words := strings.Fields(line + " --help")
		out, err := exec.CommandContext(t.Context(), words[0], words[1:]...).Output()
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		fitsEighty(t, line, string(out))
	}
}
