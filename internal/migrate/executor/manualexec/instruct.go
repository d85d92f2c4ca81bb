package manualexec

import (
	"fmt"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/terraform"
)

// Commands returns what the operator has to run for a step. They are this release's commands, whichever release made
// the plan.
func (e *Executor) Commands(s plan.Planned) []string {
	return e.cfg.Problem.Commands(s.ID, e.cfg.Workspace())
}

func (e *Executor) printInstructions(s plan.Planned, logf func(string)) {
	logf("to do: " + s.Title)
	logf("why: " + s.Why)
	for _, line := range e.Commands(s) {
		logf("  " + line)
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
