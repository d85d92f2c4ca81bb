package labcmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/node/identity"
	"github.com/muster-dev/muster/internal/rehearse/labctl"
)

func newLabStatus(s console.Streams, dir *string) *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the lab's nodes, their processes, and how they reach the API",
		Args:  console.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return printLabStatus(cmd.Context(), s, *dir, output) },
	}
	cmd.Flags().StringVarP(&output, "output", "o", "", "json prints the status as JSON")
	return cmd
}

func printLabStatus(ctx context.Context, s console.Streams, dir, output string) error {
	if err := console.CheckOutput(output, "json"); err != nil {
		return err
	}
	st, err := labctl.Client{Dir: dir}.Status(ctx)
	if err != nil {
		return err
	}
	if output == "json" {
		return console.WriteJSON(s.Out, st)
	}
	fmt.Fprintf(s.Out, "The lab of %s has been running for %s in %s.\n\n", st.Cluster, humanize.Duration(time.Since(st.Since).Round(time.Second)), st.Dir)
	var rows [][]string
	for _, n := range st.Nodes {
		rows = append(rows, []string{n.Name, n.Role, n.Addr, workingPaths(n), describeProcesses(n)})
	}
	s.Table([]string{"NODE", "ROLE", "ADDRESS", "PATHS TO THE API", "PROCESSES (PID)"}, rows)
	return nil
}

// workingPaths lists the paths on which a worker reaches the API. It is empty for the control plane, which sends no probes.
func workingPaths(n labctl.NodeStatus) string {
	if n.Role != string(identity.Worker) {
		return ""
	}
	return console.OrNone(lists.Strings(n.Working))
}

func describeProcesses(n labctl.NodeStatus) string {
	var all []string
	for name, process := range n.Components {
		all = append(all, fmt.Sprintf("%s (%d)", name.Display(), process.PID))
	}
	slices.Sort(all)
	return console.OrNone(all)
}
