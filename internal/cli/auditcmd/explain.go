package auditcmd

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	pages "github.com/muster-dev/muster/docs/findings"
	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/lists"
)

// NewExplain returns the command muster explain, which explains an audit finding and its fix, or lists all findings.
func NewExplain(s console.Streams) *cobra.Command {
	ids := lists.Map(audit.Rules(), func(r audit.Rule) string { return r.ID })
	return &cobra.Command{
		Use:   "explain [ID]",
		Short: "Explain a finding and how to fix it, or list all findings",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 1 {
				return console.CommandLinef(cmd, "%s takes one finding, not %d", cmd.CommandPath(), len(args))
			}
			return nil
		},
		ValidArgs: ids,
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return listFindings(s)
			}
			page, ok := pages.Page(strings.ToUpper(args[0]))
			if !ok {
				return console.Usagef("no finding %q; muster explain lists them", args[0])
			}
			_, err := fmt.Fprint(s.Out, s.Reflow(page))
			return err
		},
	}
}

// listFindings prints every finding with its default severity, and what it can block.
func listFindings(s console.Streams) error {
	rows := [][]string{{"ID", "SEVERITY", "TITLE"}}
	for _, r := range audit.Rules() {
		title := r.Title
		if blocks := r.CanBlock(); blocks != audit.Nothing.String() {
			title += " (can block " + blocks + ")"
		}
		rows = append(rows, []string{r.ID, string(r.Severity), title})
	}
	page := newPage(s)
	page.addTableRows(rows)
	return page.print()
}
