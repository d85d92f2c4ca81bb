// Package compat tests that Muster keeps what its releases promised: their commands, flags, exit codes and JSON fields, and
// every file that they stored. testdata has a folder for each release.
package compat

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/gossip/peer"
	"github.com/muster-dev/muster/internal/node/daemon"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// TestMain puts the three binaries and a fake kOps on the PATH.
func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){
		"muster":       func() { os.Exit(cli.Main(os.Args[1:], os.Stdin, os.Stdout, os.Stderr)) },
		"muster-agent": func() { os.Exit(daemon.Main("muster-agent", nil, os.Args[1:], os.Stdout, os.Stderr)) },
		"fake-kops":    func() { os.Exit(kopstest.Main(os.Args[1:], os.Stdout, os.Stderr)) },
		"muster-peer":  func() { os.Exit(peer.Main(os.Args[1:], os.Stdout, os.Stderr)) },
	})
}

// A workdir is a temporary folder with copies of some files of a release. Commands run in it.
type workdir struct {
	*testing.T
	release string
	dir     string
	files   []string // that were copied
	env     []string // in addition to the test's
}

// newWorkdir copies the files of a release that match the patterns; see [releasedFiles].
func newWorkdir(t *testing.T, release string, patterns ...string) *workdir {
	t.Helper()
	dir, err := os.MkdirTemp("", "compat") // t.TempDir is too long for a Unix socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	w := &workdir{T: t, release: release, dir: dir, files: releasedFiles(t, release, patterns...)}
	for _, name := range w.files {
		data, err := os.ReadFile(filepath.Join("testdata", release, name))
		w.must(err)
		w.write(name, string(data))
	}
	return w
}

// releasedFiles returns the files of a release that match one of the patterns, or are in a folder that does.
func releasedFiles(t *testing.T, release string, patterns ...string) []string {
	t.Helper()
	top := filepath.Join("testdata", release)
	var names []string
	for _, pattern := range patterns {
		matches, err := filepath.Glob(filepath.Join(top, pattern))
		if err != nil || len(matches) == 0 {
			t.Fatalf("%s has no %s: %v", top, pattern, err)
		}
		for _, match := range matches {
			err := filepath.WalkDir(match, func(path string, d os.DirEntry, err error) error {
				if err == nil && !d.IsDir() {
					names = append(names, path[len(top)+1:])
				}
				return err
			})
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	return names
}

func (w *workdir) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *workdir) path(name string) string { return filepath.Join(w.dir, name) }

// glob returns the files that match a pattern. There must be one.
func (w *workdir) glob(pattern string) []string {
	w.Helper()
	names, err := filepath.Glob(w.path(pattern))
	if err != nil || len(names) == 0 {
		w.Fatalf("no file matches %s: %v", pattern, err)
	}
	for i, name := range names {
		names[i] = name[len(w.dir)+1:]
	}
	return names
}

func (w *workdir) read(name string) string {
	w.Helper()
	data, err := os.ReadFile(w.path(name))
	w.must(err)
	return string(data)
}

// write writes a file with the mode that keys need, which git does not keep.
func (w *workdir) write(name, text string) {
	w.Helper()
	w.must(os.MkdirAll(filepath.Dir(w.path(name)), 0o700))
	w.must(os.WriteFile(w.path(name), []byte(text), 0o600))
}

// edit replaces pairs of old and new text in a file.
func (w *workdir) edit(name string, pairs ...string) {
	w.Helper()
	w.write(name, strings.NewReplacer(pairs...).Replace(w.read(name)))
}

func (w *workdir) command(ctx context.Context, line string) *exec.Cmd {
	args := strings.Fields(line)
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir, cmd.Env = w.dir, slices.Concat(os.Environ(), []string{"AWS_EC2_METADATA_DISABLED=true"}, w.env)
	return cmd
}

// A result is how a command ended.
type result struct {
	code           int
	stdout, stderr string
}

// try runs a command line, whose arguments are separated by spaces.
func (w *workdir) try(line string) result {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), 2*time.Minute)
	defer cancel()
	var stdout, stderr strings.Builder
	cmd := w.command(ctx, line)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); cmd.ProcessState == nil {
		w.Fatalf("%s: %v", line, err)
	}
	return result{cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()}
}

// run is try for a command that must exit with a code.
func (w *workdir) run(code int, line string) result {
	w.Helper()
	r := w.try(line)
	if r.code != code {
		w.Fatalf("%s exits %d, want %d:\n%s%s", line, r.code, code, r.stdout, r.stderr)
	}
	return r
}

// A releasedCommand is a line of an exit-codes.txt.
type releasedCommand struct {
	code   int
	line   string
	output string // the file with what it printed
}

// releasedCommands reads an exit-codes.txt. outputs has the file with the output of each command.
func (w *workdir) releasedCommands(file string, outputs map[string]string) (commands []releasedCommand) {
	w.Helper()
	for text := range strings.Lines(w.read(file)) {
		number, line, _ := strings.Cut(strings.TrimSpace(text), " ")
		code, err := strconv.Atoi(number)
		w.must(err)
		if outputs[line] == "" {
			w.Fatalf("%s: no file is known to have the output of %s", file, line)
		}
		commands = append(commands, releasedCommand{code, line, outputs[line]})
	}
	return commands
}

// keepsLines fails unless today's output has the lines of a released file in the same order, except for comments. It may have
// more lines.
func (w *workdir) keepsLines(file, today string) {
	w.Helper()
	rest := strings.Split(today, "\n")
	for line := range strings.SplitSeq(w.read(file), "\n") {
		if line == "" || strings.HasPrefix(line, "#") || strings.HasPrefix(line, "@@") { // a hunk's header counts the added lines too
			continue
		}
		at := slices.Index(rest, line)
		if at < 0 {
			w.Fatalf("%s: lost the line %q:\n%s", file, line, today)
		}
		rest = rest[at+1:]
	}
}

// contains fails unless the text has all the parts.
func (w *workdir) contains(text string, parts ...string) {
	w.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			w.Errorf("%q is missing from:\n%s", part, text)
		}
	}
}
