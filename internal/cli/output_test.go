package cli_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli"
)

// unwritable PROGRAM ARGS... runs a program whose standard output is a full disk, and checks that it fails and that its
// last message gives the reason.
func unwritable(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) == 0 {
		ts.Fatalf("usage: unwritable PROGRAM ARGS...")
	}
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	ts.Check(err)
	defer full.Close()
	code, found := withOutput(ts, full, args)
	lines := strings.Split(strings.TrimSpace(found), "\n")
	if want := "the output is not complete: write /dev/stdout: no space left on device"; code != cli.ExitFailed || !strings.HasSuffix(lines[len(lines)-1], want) {
		ts.Fatalf("exit code %d, want %d; it said %q, want the last line to end in %q", code, cli.ExitFailed, found, want)
	}
}

// closedOutput implements "unread CODE PROGRAM ARGS...". It runs a program whose output nobody reads, and checks its
// exit code and that it does not complain.
func closedOutput(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: unread CODE PROGRAM ARGS...")
	}
	r, w, err := os.Pipe()
	ts.Check(err)
	ts.Check(r.Close())
	defer w.Close()
	code, found := withOutput(ts, w, args[1:])
	if strconv.Itoa(code) != args[0] || strings.Contains(found, "pipe") {
		ts.Fatalf("exit code %d, want %s; it said %q", code, args[0], found)
	}
}

// withOutput runs a program of the script with the given standard output.
func withOutput(ts *testscript.TestScript, out *os.File, args []string) (code int, found string) {
	var binary string
	for _, dir := range filepath.SplitList(ts.Getenv("PATH")) {
		if path := filepath.Join(dir, args[0]); binary == "" {
			if _, err := os.Stat(path); err == nil {
				binary = path
			}
		}
	}
	var errs bytes.Buffer
	cmd := exec.Command(binary, args[1:]...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = ts.MkAbs("."), out, &errs
	for _, name := range []string{"PATH", "HOME", "TMPDIR", "KOPS_STATE_STORE", "KOPS_CLUSTER_NAME", "AWS_EC2_METADATA_DISABLED"} {
		cmd.Env = append(cmd.Env, name+"="+ts.Getenv(name))
	}
	if err := cmd.Run(); cmd.ProcessState == nil {
		ts.Fatalf("%s: %v", args[0], err)
	}
	return cmd.ProcessState.ExitCode(), errs.String()
}

// The script about unwritable output must cover every command.
func TestEveryCommandIsTriedWithoutOutput(t *testing.T) {
	// elsewhere are the commands that the script cannot run, and why.
	elsewhere := map[string]string{
		"muster probe":             "needs a server; what it prints goes the way of gossip watch",
		"muster lab up":            "needs the node programs",
		"muster lab down":          "needs a lab that runs",
		"muster lab fault":         "needs a lab that runs",
		"muster lab status":        "needs a lab that runs",
		"muster reconcile lab":     "needs a lab that runs",
		"muster rollback":          "needs a cloud",
		"muster migrate":           "needs a cloud",
		"muster pause":             "is muster reconcile pause",
		"muster plan cluster":      "needs a cloud; prints as muster plan does",
		"muster fleet plan":        "needs a cloud or labs",
		"muster fleet reconcile":   "tried in fleet_waves.txt",
		"muster fleet status":      "tried in fleet_waves.txt",
		"muster fleet pause":       "tried in fleet_waves.txt",
		"muster fleet resume":      "tried in fleet_waves.txt",
		"muster fleet approve":     "tried in fleet_waves.txt",
		"muster patch terraform":   "needs a cloud",
		"muster terraform check":   "needs the files that kOps generates",
		"muster terraform targets": "needs the files that kOps generates",
		"muster rehearse cluster":  "needs a cloud; prints as muster rehearse does",
		"muster token revoke":      "needs the id of a token, which is random",
		"muster trial":             "tried in trial.txt",
	}
	script, err := os.ReadFile("testdata/script/output.txt")
	if err != nil {
		t.Fatal(err)
	}
	var tried []string
	for _, m := range regexp.MustCompile(`(?m)^unwritable (muster.*)$`).FindAllStringSubmatch(string(script), -1) {
		found, _, err := cli.Commands().Find(strings.Fields(m[1])[1:])
		if err != nil {
			t.Errorf("%s: %v", m[1], err)
			continue
		}
		tried = append(tried, found.CommandPath())
	}
	var walk func(*cobra.Command)
	walk = func(c *cobra.Command) {
		if path := c.CommandPath(); c.Runnable() && slices.Contains(tried, path) == (elsewhere[path] != "") {
			t.Errorf("%s is tried: %v; why not: %q", path, slices.Contains(tried, path), elsewhere[path])
		}
		for _, sub := range c.Commands() {
			walk(sub)
		}
	}
	walk(cli.Commands())
}
