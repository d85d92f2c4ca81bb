package cli_test

import (
	"errors"
	"go/build"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/gossip/peer"
	"github.com/muster-dev/muster/internal/node/daemon"
	"github.com/muster-dev/muster/internal/testing/ssotest"
)

func TestMain(m *testing.M) {
	testscript.Main(inEmptyHome{m}, map[string]func(){
		"muster":       func() { os.Exit(cli.Main(os.Args[1:], os.Stdin, os.Stdout, os.Stderr)) },
		"muster-agent": func() { os.Exit(daemon.Main("muster-agent", nil, os.Args[1:], os.Stdout, os.Stderr)) },
		"muster-peer":  func() { os.Exit(peer.Main(os.Args[1:], os.Stdout, os.Stderr)) },
	})
}

// inEmptyHome runs the tests without the user's ~/.kops.yaml, kubeconfig and AWS credentials, from which commands take their defaults.
type inEmptyHome struct{ *testing.M }

func (m inEmptyHome) Run() int {
	home, err := os.MkdirTemp("", "home")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(home)
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); ssotest.IsVariableOfAWS(name) {
			os.Unsetenv(name)
		}
	}
	os.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	for name, value := range map[string]string{"GOPATH": build.Default.GOPATH, "HOME": home, "USERPROFILE": home, "KUBECONFIG": os.DevNull} {
		os.Setenv(name, value)
	}
	return m.M.Run()
}

// exits CODE PROGRAM ARGS... runs a program and checks its exit code.
func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE PROGRAM ARGS...")
	}
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	got := 0
	if err := ts.Exec(args[1], args[2:]...); err != nil {
		var exit *exec.ExitError
		if !errors.As(err, &exit) {
			ts.Fatalf("%v", err)
		}
		got = exit.ExitCode()
	}
	if got != want {
		ts.Fatalf("exit code %d, want %d", got, want)
	}
}

// refuses CODE PROGRAM ARGS... is exits, and the program has written nothing to
// standard output and one line to standard error.
func refuses(ts *testscript.TestScript, neg bool, args []string) {
	exits(ts, neg, args)
	if out := ts.ReadFile("stdout"); out != "" {
		ts.Fatalf("standard output is %q, want nothing", out)
	}
	found := ts.ReadFile("stderr")
	if strings.Count(found, "\n") != 1 || !strings.HasPrefix(found, "muster") {
		ts.Fatalf("standard error is %q, want one line that begins with the program's name", found)
	}
}

// dirContains implements "holds DIR NAMES...". It checks a directory's entries, in order of name.
func dirContains(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) == 0 {
		ts.Fatalf("usage: holds DIR NAMES...")
	}
	entries, err := os.ReadDir(ts.MkAbs(args[0]))
	ts.Check(err)
	var got []string
	for _, e := range entries {
		got = append(got, e.Name())
	}
	if !slices.Equal(got, args[1:]) {
		ts.Fatalf("%s holds %q, want %q", args[0], got, args[1:])
	}
}

// replaces OLD NEW FILE replaces the first OLD in a file, which must have one.
func replaces(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 3 {
		ts.Fatalf("usage: replaces OLD NEW FILE")
	}
	text := ts.ReadFile(args[2])
	if !strings.Contains(text, args[0]) {
		ts.Fatalf("%s has no %q", args[2], args[0])
	}
	ts.Check(os.WriteFile(ts.MkAbs(args[2]), []byte(strings.Replace(text, args[0], args[1], 1)), 0o644))
}

const root = "../.."
