package migratecmd

import (
	"errors"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

func parsedMigration(t *testing.T, args ...string) (*migration, *strings.Builder) {
	t.Helper()
	said := new(strings.Builder)
	m := &migration{s: console.Streams{Out: said, Err: said}, cmd: new(cobra.Command)}
	m.downloads, m.short = new(kopsDownloads), true
	m.addFlags()
	if err := m.cmd.ParseFlags(append(args, "--name=lyra.k8s.local")); err != nil {
		t.Fatal(err)
	}
	return m, said
}

func TestThePrintedCommandHasEveryFlagAndNamesItsRun(t *testing.T) {
	m, _ := parsedMigration(t, "--dry-run", "-v", "--max-away=2", "--gate-exec=shop=./check.sh", "--gate-exec=db=./check.sh sesame", "--drain-timeout=1h",
		"--ignore-pod=kube-system/x*,a/b", "--kops=./kops", "--download-kops", "--kops-mirror=https://me:sesame@example.com")
	m.answers.createBalancer = true
	const want = "muster migrate lyra.k8s.local --max-away 2 --download-kops --drain-timeout 1h0m0s --gate-exec shop=./check.sh --gate-exec NAME=COMMAND " +
		"--ignore-pod 'kube-system/x*' --ignore-pod a/b --kops ./kops --kops-mirror URL --create-balancer --run 0123456789ab --yes"
	if got := m.startCommand(plan.File{ID: "0123456789abcdef"}).String(); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestARunIsNotContinuedWithTheFlagsOfAnotherMigration(t *testing.T) {
	run := runstate.Record{ID: "0123"}
	run.Plan.Problem = plan.Problem{Via: plan.Kops, To: cluster.None, Endpoints: plan.Balancer}
	for flag, refused := range map[string]bool{"--to-kops=1.37": true, "--via=terraform": true, "--to-kops=1.36": false, "--via=kops": false, "--max-away=2": false} {
		m, _ := parsedMigration(t, flag)
		if err := m.checkPlanFlags(run); errors.As(err, new(console.UsageError)) != refused {
			t.Errorf("%s: %v; want a refusal: %t", flag, err, refused)
		}
	}
}
