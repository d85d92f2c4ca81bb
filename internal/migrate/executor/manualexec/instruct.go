package manualexec

import (
	"context"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/terraform"
)

// Commands returns what the operator has to run for a step. They are this release's commands, whichever release made
// the plan.
func (e *Executor) Commands(s plan.Planned) []string {
	commands := e.stepCommands(s.ID)
	for _, t := range e.finalTasks(s) {
		commands = slices.Concat(commands, []string{"# If needed, " + t.title + "."}, t.commands)
	}
	return commands
}

func (e *Executor) stepCommands(id plan.StepID) []string {
	return e.cfg.Problem.Commands(id, e.cfg.Workspace())
}

func (e *Executor) stepTask(s plan.Planned) task {
	return task{
		name: fmt.Sprintf("step %d (%s)", s.Number, s.ID), title: s.Title, why: s.Why, commands: e.stepCommands(s.ID), step: s,
		missing: func(ctx context.Context) (string, error) { return e.describeMissing(ctx, s) },
	}
}

// filesAdvice describes whether the generated files are right for a step; empty if that does not matter or their
// directory is unknown.
func (e *Executor) filesAdvice(s plan.Planned) string {
	path := e.cfg.Workspace().Dir
	if path == "" || !terraform.ChangesBoot(s.ID) {
		return ""
	}
	dir, err := terraform.Open(path)
	if err == nil {
		err = dir.Verify(terraform.Step{ID: s.ID, Problem: e.cfg.Problem, Plan: e.cfg.Steps})
	}
	if err != nil {
		return fmt.Sprintf("do not apply %s yet: %v", path, err)
	}
	return path + " is ready for terraform plan"
}
