package runstate

import "fmt"

// Commands returns the command lines that messages suggest for a cluster's run.
type Commands struct {
	// Args name the cluster.
	Args string
	// Short is for an operator who has typed a top-level command: muster status, and not muster reconcile status.
	Short bool
}

func (c Commands) line(verb string) string {
	if c.Short {
		return "muster " + verb + " " + c.Args
	}
	return "muster reconcile " + verb + " " + c.Args
}

// Status returns the command that shows the run's state.
func (c Commands) Status() string { return c.line("status") }

// Approve returns the command that approves a step. It names the step, so that somebody who types it late does not approve
// the one after it.
func (c Commands) Approve(step int) string {
	return fmt.Sprintf("%s --step %d", c.line("approve"), step)
}

// Rollback returns the command of a rollback, without --yes.
func (c Commands) Rollback() string { return c.line("rollback") }

// PreviewRollback is [Commands.Rollback], with a remark that it changes nothing.
func (c Commands) PreviewRollback() string { return c.Rollback() + "   # a dry run" }
