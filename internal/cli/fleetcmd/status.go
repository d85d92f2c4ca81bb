package fleetcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/fleet"
	"github.com/muster-dev/muster/internal/fleet/wave"
	"github.com/muster-dev/muster/internal/lists"
)

func newStatus(s console.Streams) *cobra.Command {
	var file waveFile
	var output string
	cmd := &cobra.Command{
		Use:   "status --plan FILE",
		Short: "Show the state of each cluster of a fleet, and the command to run next",
		Args:  console.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := console.CheckOutput(output, "text", "json"); err != nil {
				return err
			}
			f, err := file.open(cmd.Context(), s)
			if err != nil {
				return err
			}
			at, err := f.Status(cmd.Context())
			if err != nil {
				return err
			}
			if err := printStatus(s, output, f, at); err != nil {
				return err
			}
			if advice := file.advice(at); advice != "" && output != "json" {
				fmt.Fprintf(s.Out, "\n%s\n", advice)
			}
			return nil
		},
	}
	file.addTo(cmd)
	cmd.Flags().StringVarP(&output, "output", "o", "text", "text or json")
	return cmd
}

func printStatus(s console.Streams, output string, f fleet.Fleet, at fleet.Status) error {
	if output == "json" {
		return console.WriteJSON(s.Out, at)
	}
	fmt.Fprintf(s.Out, "fleet %s   %s   %d of %d waves done   %d of %d clusters done\n%s\n\n",
		at.Fleet, at.State.Label(), at.Passed, at.Waves, len(at.In(wave.Done)), len(at.Clusters), describeFleetLimits(f.Budget))
	rows := [][]string{{"WAVE", "CLUSTER", "STEPS", "STATE"}}
	for _, c := range at.Clusters {
		state := c.String()
		if len(c.Approved) > 0 {
			state += "; approved: " + lists.Join(c.Approved, func(n int) string { return fmt.Sprint("step ", n) })
		}
		rows = append(rows, []string{fmt.Sprint(c.Wave), console.Cell(c.Name), fmt.Sprintf("%d/%d", c.Done, c.Steps), console.Cell(state)})
	}
	console.FoldRowsTo(s.Out, rows, s.Width())
	return nil
}

// advice describes what a fleet waits for and which command to run; empty if no action is needed.
func (w waveFile) advice(at fleet.Status) string {
	resume := w.command("reconcile").Add("%s", w.reconcileArgs).Add("--yes")
	switch at.State {
	case fleet.Halted, fleet.Incomplete:
		return fmt.Sprintf("%s failed; fix the cause, or leave a cluster out with --skip NAME; then: %s", console.Count(len(at.In(wave.Failed)), "cluster has", "clusters have"), resume.Add("--retry"))
	case fleet.Unknown:
		return "the next wave cannot start while a cluster's journal is unreadable; fix that, or leave the cluster out: " + resume.Add("--skip NAME").String()
	case fleet.Paused:
		return "the fleet was paused " + console.Cell(at.Paused.String()) + "; to end the pause: " + w.command("resume").String()
	case fleet.OutOfHours:
		return "the maintenance window is closed; to wait until it opens: " + resume.Add("--wait").String()
	case fleet.AwaitingApproval:
		return console.Count(len(at.In(wave.AwaitingApproval)), "cluster waits", "clusters wait") + " for approval; approve with: " + w.command("approve").String()
	case fleet.Idle:
		if len(at.In(wave.Paused)) > 0 {
			return "no cluster is being migrated; run muster reconcile resume for each paused cluster; then: " + resume.String()
		}
		return "no cluster is being migrated; to continue: " + resume.String()
	}
	return ""
}
