package main

import (
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

const (
	soakHint    = "to end the soak now: muster "
	migrateNow  = "migrate " + clusterName + " --yes"
	showStatus  = "status " + clusterName
	allReturn   = "replaces 3 workers, without API downtime; it launches no worker"
	canaryIsUp  = "done: launch the successor of"
	threeDetach = "3 extra instances run until you continue or roll back."
)

// withHealthyWorkloads plays on a cluster whose workloads all start on new workers.
func withHealthyWorkloads(t *testing.T, play func(*pipeline)) {
	inPipeline(t, func(p *pipeline) {
		p.backends.API = p.apps
		p.apps.SetFault(reports.Key(), "")
		play(p)
	})
}

type workerStatus struct {
	ExtraInstances int
	SoakEnds       time.Time
	Rollback       runstate.Rollback
}

func (p *pipeline) workerStatus() (status workerStatus) {
	p.t.Helper()

	p.decode(showStatus, &status)
	return status
}

// wantText is [pipeline.wantOutput] for texts that may be folded.
func (p *pipeline) wantText(command string, parts ...string) {
	p.t.Helper()

	out, _ := p.muster(command)
	wantInOrder(p.t, out, parts...)
}

func TestEveryPlanSaysHowManyExtraInstancesRun(t *testing.T) {
	withHealthyWorkloads(t, func(p *pipeline) {
		for _, command := range []string{"migrate --dry-run ", "plan cluster ", "plan cluster --explain roll-workers "} {
			p.wantText(command+clusterName, "Up to 3 extra instances run for about", "including a soak of 5 min.")
		}

		p.wantText("migrate --dry-run --soak 0 --max-away 1 "+clusterName, "1 extra instance runs for about", "without a soak.", "--max-away 1 --soak 0")
		p.wantText("migrate --dry-run -v "+clusterName, "launch one new worker per instance group", "replace the workers, up to 3 at a time", "-/+ 3 instances of nodes")
	})
}

func TestThePrintedCommandEndsTheSoak(t *testing.T) {
	withHealthyWorkloads(t, func(p *pipeline) {
		began, command := time.Now(), ""
		out := p.runUntil(migrateNow+" --soak 2h", soakHint, func(func()) {
			time.Sleep(20 * time.Minute)
			if left := time.Until(p.workerStatus().SoakEnds); left < 90*time.Minute || left > 105*time.Minute {
				t.Errorf("the soak ends in %s", left)
			}

			status, _ := p.muster(showStatus)
			wantInOrder(t, status, "Soak", "the run goes on at", "up to 3 extra", allReturn)

			_, command, _ = strings.Cut(status, "to end it now: muster ")
			command, _, _ = strings.Cut(command, "\n")
			p.muster(command + " --why impatience")
			if end := p.workerStatus().SoakEnds; !end.IsZero() {
				t.Errorf("the soak still ends at %s", end)
			}
		})

		if took := time.Since(began); took > time.Hour {
			t.Errorf("the workers have taken %s", took)
		}
		if strings.Count(out, soakHint+command+"\n") != 1 || strings.Count(out, " on the new workers until ") != 1 {
			t.Errorf("want the soak and %q once in:\n%s", command, out)
		}
		if status := p.workerStatus(); status.ExtraInstances != 0 || status.Rollback.Returning != 0 {
			t.Errorf("after the workers, the status is %+v", status)
		}

		p.wantText(showStatus, "--soak 0, set by", "impatience", "3 workers replaced")
		p.wantOutput("report cluster -o json "+clusterName, "--soak 0, set by", "impatience", `"canary": true`)
	})
}

func TestAnInterruptDuringTheSoakNamesTheExtraInstances(t *testing.T) {
	withHealthyWorkloads(t, func(p *pipeline) {
		out := p.migrateUntil(soakHint, interrupt)
		wantInOrder(t, out, "Interrupted in step 8", threeDetach, "resume", "roll back")

		p.wantText(showStatus, threeDetach, allReturn)
		p.wantText("rollback --dry-run "+clusterName, "3 nodes replaced", "It launches no successor for 3 workers")
		if _, warning := p.muster("reconcile cleanup " + clusterName); !strings.Contains(warning, "3 extra instances") {
			t.Errorf("the cleanup warns %q", warning)
		}

		out, errs := p.muster("rollback --yes " + clusterName)
		if status := p.workerStatus(); status.ExtraInstances != 0 || strings.Contains(errs, "Auto Scaling launches a replacement") {
			t.Errorf("after the rollback, the status is %+v:\n%s%s", status, out, errs)
		}
	})
}

func TestAPauseAfterTheCanaryNamesTheExtraInstance(t *testing.T) {
	withHealthyWorkloads(t, func(p *pipeline) {
		const extra = "1 extra instance runs until you continue or roll back."

		out := p.migrateUntil(canaryIsUp, func(func()) { p.muster("pause " + clusterName) })
		wantInOrder(t, out, "has replaced no node so far", extra)
		p.wantText(showStatus, extra, "replaces 1 worker, without API downtime; it launches no worker")

		p.muster("reconcile resume " + clusterName)
		if code := p.exitCode(migrateNow); code != cli.ExitFindings || p.workerStatus().ExtraInstances != 0 {
			t.Errorf("the run has ended with %d, and the status %+v", code, p.workerStatus())
		}
	})
}
