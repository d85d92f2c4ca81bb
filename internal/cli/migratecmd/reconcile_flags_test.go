package migratecmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/runner"
)

// start parses a command line and restores the flags of a run. It returns what was printed, too.
func start(t *testing.T, h history, d journal.Direction, args ...string) (*reconcileOptions, []reconcile.Gate, string, error) {
	t.Helper()
	h.local = readLocalFlags(plan.File{ID: "0123"})
	o, cmd := new(reconcileOptions), new(cobra.Command)
	o.addPlanFlags(cmd)
	o.addExecutorFlags(cmd)
	if err := cmd.ParseFlags(append(args, "--yes")); err != nil {
		t.Fatal(err)
	}
	if err := o.parseSettings(cmd); err != nil {
		t.Fatal(err)
	}
	var warnings strings.Builder
	gates, err := o.restoreFlags(t.Context(), console.Streams{Err: &warnings}, h, d, false)
	return o, gates, warnings.String(), err
}

// startedWith returns the history of a run that was started once, and that start.
func startedWith(t *testing.T, args ...string) (history, *reconcileOptions) {
	t.Helper()
	o, _, _, err := start(t, history{}, journal.Forward, args...)
	if err != nil {
		t.Fatal(err)
	}
	h := history{Starts: []journal.BegunDetail{{Direction: journal.Forward, Flags: o.flags.save(readLocalFlags(plan.File{ID: "0123"}))}}}
	h.Status.Pass.Direction = journal.Forward
	return h, o
}

// printedByStatus returns the flags of the command with which status says to resume.
func printedByStatus(h history) string {
	h.local = readLocalFlags(plan.File{ID: "0123"})
	return rememberedFlags(h).args(false).String()
}

// newMachine gives the test another user's cache directory.
func newMachine(t *testing.T) {
	t.Helper()
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", "")
}

func TestAResumeHasTheFlagsOfTheStartUnlessOthersAreGiven(t *testing.T) {
	newMachine(t)
	dir := t.TempDir()
	t.Chdir(dir)
	if err := os.WriteFile("my config", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	h, first := startedWith(t, "--kubeconfig=my config", "--context=prod", "--kops=kops-1.36", "--join-timeout=9m", "--drain-timeout=1h", "--cloud-init", "--confirmed=prove")
	kubeconfig := filepath.Join(dir, "my config")
	want := "--cloud-init=true --context prod --drain-timeout 1h0m0s --join-timeout 9m0s --kops kops-1.36 --kubeconfig '" + kubeconfig + "'"
	if got := first.flags.args(false).String(); got != want {
		t.Errorf("the printed command has %q; want %q", got, want)
	}
	if got, want := printedByStatus(h), strings.Replace(want, " --context prod", "", 1); got != want {
		t.Errorf("status prints %q; want %q, since the file has no such context", got, want)
	}

	t.Chdir(t.TempDir())
	o, _, warnings, err := start(t, h, journal.Back, "--drain-timeout=15m")
	if want := "Remembered: --cloud-init=true --join-timeout 9m0s --kops kops-1.36 --kubeconfig '" + kubeconfig + "'\n"; err != nil || warnings != want {
		t.Fatalf("%v, printed %q; want %q", err, warnings, want)
	}
	if o.flags.Kubeconfig != kubeconfig || o.flags.Context != "prod" || o.flags.Kops != "kops-1.36" || o.flags.JoinTimeout != 9*time.Minute || o.flags.DrainTimeout != 15*time.Minute || !o.flags.list.Agent.CloudInit || o.flags.Confirmed != nil {
		t.Errorf("resumed with %+v", o.flags.settings)
	}
}

func TestARememberedFileThatThisMachineLacksIsLeftToTheDefault(t *testing.T) {
	newMachine(t)
	gone := filepath.Join(t.TempDir(), "kops")
	h, _ := startedWith(t, "--kops", gone)
	if o, _, warnings, err := start(t, h, journal.Forward); err != nil || o.flags.Kops != "" || !strings.Contains(warnings, "--kops "+gone+", which no longer exists") {
		t.Errorf("--kops %q, warnings %q, error %v", o.flags.Kops, warnings, err)
	}
	if got := printedByStatus(h); got != "" {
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
	if err := o.flags.changeDirection(); err != nil {
		t.Fatal(err)
	}
	if gates, err := o.restoreFlags(t.Context(), console.Streams{Err: io.Discard}, h, journal.Back, false); err != nil || len(gates) > 0 || o.flags.args(false).String() != "--join-timeout 1h0m0s" {
		t.Errorf("%d checks, flags %q, %v; want only --join-timeout", len(gates), o.flags.args(false), err)
	}
}

func TestACheckWhoseNameMentionsATokenIsRemembered(t *testing.T) {
	newMachine(t)
	h, first := startedWith(t, "--gate-exec=check-token=true", "--gate-prometheus=secrets-synced=http://prom|up|> 0")
	if _, gates, _, err := start(t, h, journal.Forward); err != nil || len(gates) != 2 || strings.Contains(first.flags.args(false).String(), "NAME=") {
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
		if journal, err := json.Marshal(h.Starts); err != nil || strings.Contains(string(journal)+first.flags.args(false).String(), "sesame") {
			t.Errorf("journal %s, printed %q, %v; want no secret", journal, first.flags.args(false), err)
		}
		if err := first.flags.checkComplete(); err != nil {
			t.Errorf("%s: the same process cannot go on after an approval: %v", tt.flag, err)
		}
		newMachine(t)
		if _, _, _, err := start(t, h, journal.Forward); err == nil || !strings.Contains(err.Error(), "the run had "+tt.flag) {
			t.Errorf("%s: resumed without it: %v", tt.flag, err)
		}
		if got := printedByStatus(h); !strings.HasPrefix(got, tt.flag+" ") || !strings.Contains(got, "NAME=") {
			t.Errorf("status prints %q; want %s with a placeholder", got, tt.flag)
		}
		if _, gates, _, err := start(t, h, journal.Forward, tt.flag+"="); err != nil || len(gates) != 0 {
			t.Errorf("%s=: %d checks, %v; want none", tt.flag, len(gates), err)
		}
	}
}

func TestACommandInTheJournalIsNotRun(t *testing.T) {
	newMachine(t)
	h := history{Starts: []journal.BegunDetail{{Direction: journal.Forward, Flags: []journal.Flag{{Name: "gate-exec", Values: []string{"up=true"}}}}}}
	if _, gates, _, err := start(t, h, journal.Forward); err == nil || len(gates) > 0 {
		t.Errorf("%d checks, %v; want a refusal", len(gates), err)
	}
}

func TestTheJournalChoosesNoProgram(t *testing.T) {
	const planted = "/bin/sh"
	for name, hasDefault := range map[string]bool{
		"kops": true, "kops-before": true, "kubeconfig": true, "probe-image": true,
		"terraform": false, "target-dir": false, "terraform-root": false, "agent-url": false, "agent-sha256": false, "agent-mirror": false, "agent-image": false,
	} {
		newMachine(t)
		h, _ := startedWith(t)
		h.Starts[0].Flags = []journal.Flag{{Name: name, Values: []string{planted}}}
		o, _, warnings, err := start(t, h, journal.Forward)
		if got := strings.Join(o.flags.named(name).values, " "); got != "" || (err == nil) != hasDefault || !strings.Contains(fmt.Sprint(warnings, err), "--"+name+" "+planted) {
			t.Errorf("--%s is %q, printed %q, %v; want it shown and not used", name, got, warnings, err)
		}
		if got := printedByStatus(h); strings.Contains(got, planted) || (got == "") != hasDefault {
			t.Errorf("--%s: status prints %q", name, got)
		}
	}
}

func TestThisMachineKeepsItsOwnPaths(t *testing.T) {
	newMachine(t)
	dir := t.TempDir()
	h, _ := startedWith(t, "--kops=kops-1.36", "--target-dir", dir)
	h.Starts[0].Flags = []journal.Flag{{Name: "kops", Values: []string{"sh"}}, {Name: "target-dir", Values: []string{"/tmp"}}}
	if o, _, _, err := start(t, h, journal.Forward); err != nil || o.flags.Kops != "kops-1.36" || o.flags.TargetDir != dir {
		t.Errorf("--kops %s, --target-dir %s, %v", o.flags.Kops, o.flags.TargetDir, err)
	}
}

func TestARememberedCheckRunsWhereItWasGiven(t *testing.T) {
	newMachine(t)
	enterClusterDirectory := func(name string) {
		t.Chdir(t.TempDir())
		if err := errors.Join(os.WriteFile("check.sh", []byte("#!/bin/sh\necho "+name+"; cat name\n"), 0o700), os.WriteFile("name", []byte(name), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	enterClusterDirectory("prod")
	h, _ := startedWith(t, "--gate-exec=shop=./check.sh")
	enterClusterDirectory("staging")
	for range 2 { // a resume saves it again
		o, gates, printed, err := start(t, h, journal.Forward)
		if err != nil || len(gates) != 1 || !strings.Contains(printed, "--gate-exec (shop, in /") {
			t.Fatalf("%d checks, printed %q, %v", len(gates), printed, err)
		}
		if _, why := gates[0].Check(t.Context()); !strings.HasSuffix(why, "prod prod") {
			t.Errorf("got %q; want the script and the files of prod", why)
		}
		h.Starts[0].Flags = o.flags.save(readLocalFlags(plan.File{ID: "0123"}))
	}
}

func TestAPathFromTheJournalIsUsedOnceItIsConfirmed(t *testing.T) {
	for answer, want := range map[string]string{"yes\n": "/srv/out", "no\n": ""} {
		newMachine(t)
		h, _ := startedWith(t)
		h.Starts[0].Flags = []journal.Flag{{Name: "target-dir", Values: []string{"/srv/out"}}}
		o, _, _, _ := start(t, h, journal.Forward)
		var asked strings.Builder
		err := o.flags.confirmForeign(t.Context(), console.Streams{In: strings.NewReader(answer), Err: &asked})
		if err != nil || o.flags.TargetDir != want || (o.flags.checkComplete() == nil) != (want != "") || !strings.Contains(asked.String(), "--target-dir /srv/out") {
			t.Errorf("%q to %q: --target-dir %q, %v", answer, &asked, o.flags.TargetDir, err)
		}
	}
}

// The kind of a flag does not depend on its help text, which a command may reword.
func TestNoCommandTakesAProgramFromTheJournal(t *testing.T) {
	newMachine(t)
	reconcileCluster, _, err := NewReconcile(console.Streams{}).Find([]string{"cluster"})
	if err != nil {
		t.Fatal(err)
	}
	var planted []journal.Flag
	for _, name := range []string{kopsFlag, kopsBeforeFlag, terraformFlag, "kubeconfig", "target-dir", "agent-url", allowChangeFlag, confirmedFlag} {
		planted = append(planted, journal.Flag{Name: name, Values: []string{"/bin/sh"}})
	}
	for _, cmd := range []*cobra.Command{NewMigrate(console.Streams{}), NewRollback(console.Streams{}), reconcileCluster} {
		cmd.Flags().VisitAll(func(f *pflag.Flag) { f.Usage = "reworded" })
		m, err := newFlagMemory(cmd)
		if err == nil {
			err = m.restore(io.Discard, withLocalFlags(runner.History{Starts: []journal.BegunDetail{{Flags: planted}}}), journal.Forward)
		}
		if got := fmt.Sprint(m.Options, m.list); err != nil || strings.Contains(got, "/bin/sh") {
			t.Errorf("muster %s would run with %s: %v", cmd.Name(), got, err)
		}
	}
}

func TestEverySettingButThoseOfOneMomentIsRemembered(t *testing.T) {
	_, o := startedWith(t)
	for _, f := range o.flags.flags {
		if ofOneMoment := f.flag.Name == allowChangeFlag || f.flag.Name == confirmedFlag; ofOneMoment != (f.kind == notRemembered) {
			t.Errorf("--%s has the kind %d in flagKinds", f.flag.Name, f.kind)
		}
	}
}
