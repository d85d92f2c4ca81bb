package main

import (
	"cmp"
	"io"
	"log"
	"os"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/testing/ptytest"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// lostBeforeRollback is the value of clusterVariable for [rollBackWithoutTheImage].
const lostBeforeRollback = "lost before the rollback"

func init() { roles[lostBeforeRollback] = rollBackWithoutTheImage }

// rollBackWithoutTheImage migrates the workers, and loses an image. It runs muster rollback in the terminal, first with --yes, and exits.
func rollBackWithoutTheImage() {
	home, err := isolate()
	if err != nil {
		log.Fatal(err)
	}
	exit := func(code int) {
		os.RemoveAll(home)
		os.Exit(code)
	}

	simulate(0, exit, func(t *testing.T, c *clock) error {
		sim, err := newSimulation(t.Context(), t)
		if err != nil {
			return err
		}

		sim.apps.SetFault(reports.Key(), "")
		ctx := runner.WithBackends(t.Context(), sim.backends())
		s := story{streams: console.Streams{In: strings.NewReader(""), Out: io.Discard, Err: io.Discard}, clock: c}
		if err := cmp.Or(s.blockerAndFix(ctx, sim), s.expect(ctx, cli.ExitFindings, "migrate", "--yes")); err != nil {
			return err
		}

		sim.apps.SetFault(reports.Key(), workloadtest.ImageNotFound)
		s.streams = console.Streams{In: os.Stdin, Out: os.Stdout, Err: os.Stderr}

		return cmp.Or(s.expect(ctx, 1, "rollback", "--yes"), s.expect(ctx, cli.ExitOK, "rollback"))
	})
}

func TestARollbackAsksAboutAWorkloadThatCannotStart(t *testing.T) {
	t.Parallel()
	term := ptytest.Start(t, demo(t, lostBeforeRollback))
	term.Expect(toRollBack)
	wantInOrder(t, term.String(), "the rollback stopped", "Deployment shop/reports", "not found", "without it muster rollback "+clusterName+" --yes", "--ignore-pod")
	term.Type(clusterName + "\n")

	term.Answer(aboutAWorkload, "retry")
	term.Answer(aboutAWorkload, "ignore")
	term.WantExit(0)

	lastScreen := term.String()[strings.LastIndex(term.String(), "Rolled back."):]
	wantInOrder(t, lastScreen, "1 of 2 workloads has its pods", "Muster went on without Deployment shop/reports", "The rollback replaced 3 nodes")
	if strings.Contains(lastScreen, "do no harm") {
		t.Errorf("the replacement of nodes is said to do no harm:\n%s", lastScreen)
	}
}
