package main

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/runner"
)

func TestAShortWindowPausesBeforeTheUpdateAndItsCommandContinues(t *testing.T) {
	withHealthyWorkloads(t, func(p *pipeline) {
		const until = " --until 15m"
		p.wantText("migrate --dry-run "+clusterName+until, "With --until", "would pause before step 6 (update-workers)")
		p.wantText("migrate --dry-run "+clusterName, "Allow up to 15 min more for a backup of etcd.", "A rollback takes about 1 min after Prepare,")

		if code := p.exitCode(migrateNow + " --until 1999-12-31T00:00:00Z"); code != cli.ExitUsage {
			t.Errorf("a time in the past gives the exit code %d", code)
		}

		var out strings.Builder
		streams := console.Streams{In: strings.NewReader(""), Out: &out, Err: &out}
		if code := cli.Run(runner.WithBackends(p.t.Context(), p.backends), streams, strings.Fields(migrateNow+until)); code != cli.ExitFindings {
			t.Fatalf("the run has exited with %d:\n%s", code, &out)
		}
		wantInOrder(t, out.String(), "paused, because step 6", "would not end by --until", "This is not urgent", "Continue in your next window.")
		p.wantText(showStatus, "Paused", "Time left", "for a backup of etcd", "Rollback takes about 1 min")

		_, resume, _ := strings.Cut(strings.Join(strings.Fields(out.String()), " "), "resume muster ")
		if code := p.exitCode(resume); code != cli.ExitFindings {
			t.Errorf("muster %s has exited with %d", resume, code)
		}
		p.wantText(showStatus, "Waiting for approval", "Time left")
	})
}
