package migratecmd

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// start parses a command line and restores the flags of a run. It returns the warnings, too.
func start(t *testing.T, h history, d journal.Direction, args ...string) (*reconcileOptions, []reconcile.Gate, string, error) {
	t.Helper()
	o, cmd := &reconcileOptions{history: h}, new(cobra.Command)
	o.addPlanFlags(cmd)
	o.addExecutorFlags(cmd)
	if err := cmd.ParseFlags(append(args, "--yes")); err != nil {
		t.Fatal(err)
	}
	var warnings strings.Builder
	gates, err := o.restoreFlags(&warnings, d)
	return o, gates, warnings.String(), err
}

// startedWith returns the history of a run that was started once, and that start.
func startedWith(t *testing.T, args ...string) (history, *reconcileOptions) {
	t.Helper()
	o, _, _, err := start(t, history{}, journal.Forward, args...)
	if err != nil {
		t.Fatal(err)
	}
	h := history{starts: []journal.BegunDetail{{Direction: journal.Forward, Flags: o.flags.save()}}}
	h.status.Pass.Direction = journal.Forward
	return h, o
}

// newMachine gives the test another user's cache directory.
func newMachine(t *testing.T) {
	t.Helper()
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", "")
}

func TestAResumeHasTheFlagsOfTheStartUnlessOthersAreGiven(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if err := os.WriteFile("my config", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	h, first := startedWith(t, "--kubeconfig=my config", "--context=prod", "--kops=kops-1.36", "--join-timeout=9m", "--drain-timeout=1h", "--cloud-init", "--confirmed=prove")
	kubeconfig := filepath.Join(dir, "my config")
	want := " --cloud-init=true --context prod --drain-timeout 1h0m0s --join-timeout 9m0s --kops kops-1.36 --kubeconfig '" + kubeconfig + "'"
	if got := first.flags.args(false); got != want {
		t.Errorf("the printed command has %q; want %q", got, want)
	}
	if got, want := rememberedArgs(h, false), strings.Replace(want, " --context prod", "", 1); got != want {
		t.Errorf("status prints %q; want %q, since the file has no such context", got, want)
	}

	t.Chdir(t.TempDir())
	o, _, warnings, err := start(t, h, journal.Back, "--drain-timeout=15m")
	if err != nil || warnings != "" {
		t.Fatal(err, warnings)
	}
	if o.kubeconfig != kubeconfig || o.context != "prod" || o.kops != "kops-1.36" || o.join != 9*time.Minute || o.drain != 15*time.Minute || !o.list.Agent.CloudInit || o.confirmed != nil {
		t.Errorf("resumed with %+v", o.executorFlags)
	}
}

func TestARememberedFileThatThisMachineLacksIsLeftToTheDefault(t *testing.T) {
	gone := filepath.Join(t.TempDir(), "kops")
	h, _ := startedWith(t, "--kops", gone)
	if o, _, warnings, err := start(t, h, journal.Forward); err != nil || o.kops != "" || !strings.Contains(warnings, "--kops "+gone+", which does not exist") {
		t.Errorf("--kops %q, warnings %q, error %v", o.kops, warnings, err)
	}
	if got := rememberedArgs(h, false); got != "" {
		t.Errorf("status prints %q; want no flag", got)
	}
}

func TestChecksAreRememberedButNotForARollback(t *testing.T) {
	newMachine(t)
	h, _ := startedWith(t, "--gate-exec=up=true", "--gate-prometheus=a=http://prom|sum by (a, b) (up)|> 0", "--gate-prometheus=b=http://prom|up|> 0")
	for d, want := range map[journal.Direction]int{journal.Forward: 3, journal.Back: 0} {
		if _, gates, _, err := start(t, h, d); err != nil || len(gates) != want {
			t.Errorf("%s: %d checks, %v; want %d", d, len(gates), err, want)
		}
	}
}

func TestChecksDoNotStopARollbackInTheSameProcess(t *testing.T) {
	newMachine(t)
	h, o := startedWith(t, "--gate-exec=up=false", "--gate-timeout=1m", "--join-timeout=1h")
	o.history = h
	if err := o.flags.changeDirection(); err != nil {
		t.Fatal(err)
	}
	if gates, err := o.restoreFlags(io.Discard, journal.Back); err != nil || len(gates) > 0 || o.flags.args(false) != " --join-timeout 1h0m0s" {
		t.Errorf("%d checks, flags %q, %v; want only --join-timeout", len(gates), o.flags.args(false), err)
	}
}

func TestACheckWhoseNameMentionsATokenIsRemembered(t *testing.T) {
	newMachine(t)
	h, first := startedWith(t, "--gate-exec=check-token=true", "--gate-prometheus=secrets-synced=http://prom|up|> 0")
	if _, gates, _, err := start(t, h, journal.Forward); err != nil || len(gates) != 2 || strings.Contains(first.flags.args(false), "NAME=") {
		t.Errorf("%d checks, %v, printed %q; want 2, and no placeholder", len(gates), err, first.flags.args(false))
	}
}

func TestSecretsAndCommandsStayOutOfTheJournalAndAreAskedForAgain(t *testing.T) {
	for _, tt := range []struct{ flag, value string }{
		{"--gate-exec", "up=true sesame"},
		{"--gate-prometheus", "up=http://ann:sesame@prom|up|> 0"},
		{"--gate-prometheus", "up=http://prom/?key=sesame|up|> 0"},
	} {
		newMachine(t)
		h, first := startedWith(t, tt.flag, tt.value)
		if journal, err := json.Marshal(h.starts); err != nil || strings.Contains(string(journal)+first.flags.args(false), "sesame") {
			t.Errorf("journal %s, printed %q, %v; want no secret", journal, first.flags.args(false), err)
		}
		newMachine(t)
		if _, _, _, err := start(t, h, journal.Forward); err == nil || !strings.Contains(err.Error(), "the run had "+tt.flag) {
			t.Errorf("%s: resumed without it: %v", tt.flag, err)
		}
		if got := rememberedArgs(h, false); !strings.HasPrefix(got, " "+tt.flag+" ") || !strings.Contains(got, "NAME=") {
			t.Errorf("status prints %q; want %s with a placeholder", got, tt.flag)
		}
		if _, gates, _, err := start(t, h, journal.Forward, tt.flag+"="); err != nil || len(gates) != 0 {
			t.Errorf("%s=: %d checks, %v; want none", tt.flag, len(gates), err)
		}
	}
}

func TestACommandInTheJournalIsNotRun(t *testing.T) {
	newMachine(t)
	h := history{starts: []journal.BegunDetail{{Direction: journal.Forward, Flags: []journal.Flag{{Name: "gate-exec", Values: []string{"up=true"}}}}}}
	if _, gates, _, err := start(t, h, journal.Forward); err == nil || len(gates) > 0 {
		t.Errorf("%d checks, %v; want a refusal", len(gates), err)
	}
}
