package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/question"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
)

// A story narrates the demo, and runs its commands.
type story struct {
	streams    console.Streams
	clock      *clock
	newCluster func(context.Context) (*simulation, error)
}

func (s *story) play(ctx context.Context) error {
	s.say(`This demo runs the real muster migrate. Everything around it is simulated
inside this process: AWS, kOps, the Kubernetes API, and a cluster with three
control-plane nodes and three workers. A minute passes in about a second.
The demo needs no credentials, and changes nothing on this machine.`)
	if err := s.withoutMuster(ctx); err != nil {
		return err
	}
	sim, err := s.newCluster(ctx)
	if err != nil {
		return err
	}
	ctx = runner.WithBackends(ctx, sim.backends())
	if err := s.blockerAndFix(ctx, sim); err != nil {
		return err
	}
	if question.CanAsk(s.streams) {
		return s.migrateWithUser(ctx, sim)
	}
	return s.migrateAsPipeline(ctx, sim)
}

func (s *story) withoutMuster(ctx context.Context) error {
	s.heading("1. Without Muster")
	s.say("You follow kOps's guide. Its first step is an upgrade to kOps 1.36, with the\nspec unchanged.")
	s.command("kops reconcile cluster --yes")
	s.say(`kOps updates the control plane first, and already removes permissions from the
workers' IAM role. Meanwhile the autoscaler launches a worker.`)
	running, stop := s.clock.interruptible(ctx)
	defer stop()
	sim, err := s.newCluster(running)
	if err != nil {
		return err
	}
	worker, why, err := sim.addWorkerDuringAnUpdate(running)
	if err != nil {
		return err
	}
	s.say(fmt.Sprintf("Worker %s cannot join. Its old launch template needs those permissions:\n  %s", worker, why))
	s.say("New workers can join again once kOps has replaced the control plane.")
	return s.waitForEnter(ctx)
}

func (s *story) blockerAndFix(ctx context.Context, sim *simulation) error {
	s.heading("2. Muster checks the cluster first")
	s.say("The demo starts over. Somebody has enlarged the workers' Auto Scaling group by\nhand: it has three instances, but the spec allows only two.")
	if err := s.expect(ctx, cli.ExitRefused, "migrate", "--dry-run"); err != nil {
		return err
	}
	if question.CanAsk(s.streams) {
		s.say("\nWithout --dry-run, Muster asks you about this change, and makes the edit itself.")
		return s.waitForEnter(ctx)
	}
	s.say("\nThe demo applies the fix that Muster has printed.")
	fix := fmt.Sprintf("edit instancegroup %s --name %s --set spec.maxSize=%d", workerGroup, clusterName, workers)
	s.command("kops " + fix)
	return sim.kops(oldVersion).Run(ctx, strings.Fields(fix), s.streams.Out)
}

const theMigration = "3. The migration"

// migrateWithUser lets the user answer, roll back and interrupt, until the cluster is migrated or the user quits.
func (s *story) migrateWithUser(ctx context.Context, sim *simulation) error {
	s.heading(theMigration)
	s.say(`You answer the questions. The image of shop/reports has left its registry, and
is only on the old workers. A colleague pushes it again when Muster asks.
At an approval you can answer rollback, and at any time you can press Ctrl-C.`)
	if err := s.waitForEnter(ctx); err != nil {
		return err
	}
	const migrate, quit = "migrate", "quit"
	for next := migrate; next != quit; {
		switch code := s.muster(ctx, next); {
		case code == cli.ExitFailed && !s.hasStoppedAtAWorkload(ctx):
			return fmt.Errorf("muster %s has failed", next)
		case code == cli.ExitOK && sim.check(ctx) == nil:
			s.sayGoodbye()
			return nil
		}
		var err error
		if next, err = question.Choose(ctx, s.streams, "\nWhich command shall the demo run next?", migrate, question.Rollback, quit); err != nil {
			return err
		}
	}
	return nil
}

// migrateAsPipeline plays through, with the commands for a machine without a terminal.
func (s *story) migrateAsPipeline(ctx context.Context, sim *simulation) error {
	s.heading(theMigration)
	s.say(`Without a terminal, the demo acts as a pipeline does, with --yes and approve.
The image of shop/reports has left its registry, and is only on the old workers.`)
	if err := s.expect(ctx, cli.ExitFailed, "migrate", "--yes"); err != nil {
		return err
	}

	s.say("\nA colleague pushes the image again.")
	if err := s.expect(ctx, cli.ExitFindings, "migrate", "--yes"); err != nil {
		return err
	}
	for _, step := range []string{"roll-control-plane", "scrub"} {
		if err := s.expect(ctx, cli.ExitOK, "approve", "--step", step); err != nil {
			return err
		}
	}
	if err := s.expect(ctx, cli.ExitOK, "migrate", "--yes"); err != nil {
		return err
	}
	if err := sim.check(ctx); err != nil {
		return fmt.Errorf("muster migrate has ended, but %w", err)
	}
	s.sayGoodbye()
	return nil
}

// hasStoppedAtAWorkload reports whether the run has ended because the user answered stop when shop/reports did not come back.
func (s *story) hasStoppedAtAWorkload(ctx context.Context) bool {
	var out bytes.Buffer
	cli.Run(ctx, console.Streams{In: strings.NewReader(""), Out: &out, Err: io.Discard}, []string{"status", clusterName, "-o", "json"})

	var status struct{ Stop runstate.Stop }
	return json.Unmarshal(out.Bytes(), &status) == nil && status.Stop.Cause == runstate.CauseWorkload
}

func (s *story) sayGoodbye() {
	s.say(`
That was a simulation. Muster has not yet run in a real cloud account; README.md
says how it is tested. To check a cluster of yours without changing it, run:
  muster migrate NAME --dry-run`)
}

// muster runs a command on the cluster, and returns its exit code.
func (s *story) muster(ctx context.Context, command string, flags ...string) int {
	return s.musterWith(ctx, append([]string{command, clusterName}, flags...))
}

func (s *story) musterWith(ctx context.Context, args []string) int {
	fmt.Fprintln(s.streams.Out)
	s.command("muster " + strings.Join(args, " "))
	ctx, stop := s.clock.interruptible(ctx)
	defer stop()
	return cli.Run(ctx, s.streams, args)
}

// expect runs a command, and returns an error if it has another exit code.
func (s *story) expect(ctx context.Context, want int, command string, flags ...string) error {
	switch got := s.muster(ctx, command, flags...); got {
	case want:
		return nil
	case cli.ExitInterrupted:
		return context.Canceled
	default:
		return fmt.Errorf("muster %s has ended with exit code %d instead of %d", command, got, want)
	}
}

func (s *story) waitForEnter(ctx context.Context) error {
	if !question.CanAsk(s.streams) {
		return nil
	}
	_, _, err := question.Line(ctx, s.streams, "\nPress Enter to go on.")
	return err
}

func (s *story) say(text string)     { fmt.Fprintln(s.streams.Out, text) }
func (s *story) command(line string) { s.say("$ " + line) }
func (s *story) heading(text string) { s.say("\n" + text + "\n" + strings.Repeat("-", len(text))) }
