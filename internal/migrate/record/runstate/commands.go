package runstate

import "github.com/muster-dev/muster/internal/shell"

// Commands returns the command lines that messages suggest for a cluster's run.
type Commands struct {
	shell.Target
	// Short is for an operator who has typed a top-level command, and so resumes with muster migrate instead of muster reconcile.
	Short bool
	// Asks is for an operator in a terminal, where the top-level commands ask before they change anything.
	Asks bool
	// FindKops returns this machine's binary of a version of kOps, or "". Default: the machine has none.
	FindKops func(version string) string
	// Run is the ID of the run that a command resumes, and ResumeArgs are the flags that the command needs for that.
	Run        string
	ResumeArgs shell.Line
}

// withKops returns the target with a version of kOps.
func (c Commands) withKops(version string) shell.Target {
	if c.FindKops != nil {
		if binary := c.FindKops(version); binary != "" {
			return c.WithKops(binary)
		}
	}
	return c.WithKops(shell.KopsOfVersion(version))
}

// Status returns the command that shows the run's state.
func (c Commands) Status() shell.Line { return c.Muster("status") }

// Approve returns the command that approves a step. It names the step, so that somebody who types it late does not approve
// the one after it.
func (c Commands) Approve(step int) shell.Line { return c.Muster("approve").Add("--step %s", step) }

// Rollback returns the command of a rollback, without --yes.
func (c Commands) Rollback() shell.Line { return c.Muster("rollback") }

// PreviewRollback returns the row of [Commands.Rollback], with a remark that it changes nothing unless it asks first.
func (c Commands) PreviewRollback() Row {
	if c.Asks {
		return Row{Label: "roll back", Text: c.Rollback().String(), Kind: CommandRow}
	}
	return Row{Label: "roll back", Text: "dry run: " + c.Rollback().String(), Kind: AdviceRow}
}
