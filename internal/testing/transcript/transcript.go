// Package transcript runs tests that are transcripts: commands, each followed by what it prints.
//
//	# Why the next thing happens.
//	> command with arguments
//	what it prints
//
// With -update the files get what is printed now. Commit only what you understand.
package transcript

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "rewrite the transcripts; commit only what you understand")

// Path is the path of a transcript.
type Path string

// Command returns what it prints for the rest of its line. An error fails the test.
type Command func(args string) (string, error)

// Each runs a subtest for each testdata/*.txt.
func Each(t *testing.T, test func(*testing.T, Path)) {
	t.Helper()
	paths, err := filepath.Glob("testdata/*.txt")
	if len(paths) == 0 {
		t.Fatalf("no transcripts in testdata: %v", err)
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) { test(t, Path(path)) })
	}
}

// Play runs the transcript's commands, and compares what they print with what it says.
func (s Path) Play(t *testing.T, commands map[string]Command) {
	t.Helper()
	want, err := os.ReadFile(string(s))
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	for line := range strings.Lines(string(want)) {
		if strings.HasPrefix(line, "#") {
			text.WriteString(line)
		}
		typed, ok := strings.CutPrefix(strings.TrimSuffix(line, "\n"), "> ")
		if !ok {
			continue
		}
		name, args, _ := strings.Cut(typed, " ")
		if commands[name] == nil {
			t.Fatalf("%s: no command %q", s, name)
		}
		printed, err := commands[name](args)
		if err != nil {
			t.Fatalf("%s: %s: %v", s, typed, err)
		}
		text.WriteString(strings.TrimSpace("> "+typed+"\n"+printed) + "\n\n")
	}
	got := strings.TrimSuffix(text.String(), "\n")
	if *update {
		if err := os.WriteFile(string(s), []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if diff := cmp.Diff(string(want), got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", s, diff)
	}
}
