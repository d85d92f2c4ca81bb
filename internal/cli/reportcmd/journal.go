package reportcmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/report"
)

// NewJournal returns the muster journal command, which shows every action, check and approval of a migration.
func NewJournal(s console.Streams) *cobra.Command {
	var f statestore.RunTarget
	var run, output string
	cmd := &cobra.Command{
		Use:   "journal NAME",
		Short: "Show every action, check and approval of a run",
		Long: `journal shows the journal of the current run, or of the last one. Each action has
an entry before it starts (intent), one for each check, and one for its outcome.

Each entry contains the hash of the previous one. If the hashes do not match,
for example because an entry was edited, journal fails and shows nothing.

` + console.ExitCodes,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := console.CheckOutput(output, "text", "json"); err != nil {
				return err
			}
			if err := f.Resolve(cmd, args); err != nil {
				return err
			}
			st, err := f.Open(cmd.Context(), s)
			if err != nil {
				return err
			}
			r, err := f.Entries(cmd.Context(), st, run)
			if err != nil {
				return err
			}
			if output == "json" {
				return console.WriteJSON(s.Out, r.Entries)
			}
			printJournal(s.Out, r)
			return nil
		},
	}
	f.AddTo(cmd)
	cmd.Flags().StringVar(&run, "run", "", "`run` to show (default: the current one, or the last)")
	cmd.Flags().StringVarP(&output, "output", "o", "text", "text or json")
	return cmd
}

// kindLabels are the kinds of entries that the text names differently from the JSON.
var kindLabels = map[journal.Kind]string{journal.Begun: "started", journal.Gate: "check"}

// printJournal prints a line for each entry, grouped by day and operator, and then by step.
func printJournal(w io.Writer, r runstate.Record) {
	fmt.Fprintf(w, "run %s   %s   %s   %s, hashes verified\n", r.ID, r.Plan.Problem.Cluster, r.Plan.Problem.DescribeModes(), console.Count(len(r.Entries), "entry", "entries"))
	under, step := "", ""
	for _, e := range r.Entries {
		if now := e.Time.UTC().Format(time.DateOnly) + " (times in UTC)   by " + e.By; now != under {
			under, step = now, ""
			fmt.Fprintf(w, "\n%s\n", now)
		}
		if e.Step != "" && e.Step != step {
			step = e.Step
			fmt.Fprintf(w, "step %s\n", step)
		}
		line := fmt.Sprintf("%5d  %s  %-8s%s", e.Seq, e.Time.UTC().Format(time.TimeOnly), cmp.Or(kindLabels[e.Kind], string(e.Kind)), entryText(e))
		fmt.Fprintln(w, strings.TrimRight(strings.Join(strings.FieldsFunc(line, unicode.IsControl), " "), " "))
	}
}

// entryText is an entry's detail on one line. Evidence may be the console of a machine,
// and only its lines are counted.
func entryText(e journal.Entry) string {
	var d struct {
		Direction journal.Direction `json:"direction"`
		After     int               `json:"after"`
		What      string            `json:"what"`
		Name      string            `json:"name"`
		Reason    string            `json:"reason"`
		Why       string            `json:"why"`
		Error     string            `json:"error"`
		Evidence  string            `json:"evidence"`
	}
	if len(e.Detail) > 0 && json.Unmarshal(e.Detail, &d) != nil {
		return "(unreadable details)"
	}
	switch e.Kind {
	case journal.Begun:
		switch {
		case d.Direction == journal.Back && d.After == 0:
			return "rollback of all steps"
		case d.Direction == journal.Back:
			return fmt.Sprintf("rollback of the steps after step %d", d.After)
		case d.After > 0:
			return fmt.Sprintf("%s, from step %d", d.Direction.Label(), d.After+1)
		default:
			return d.Direction.Label()
		}
	case journal.Intent:
		return joinNonEmptyWithColons(e.Action, d.What)
	case journal.Gate:
		return fmt.Sprintf("%-8s", e.Result) + joinNonEmptyWithColons(d.Name, d.Reason)
	case journal.Outcome:
		message := joinNonEmptyWithColons(strings.TrimSpace(e.Action+" "+report.DescribeResult(e.Result)), d.Error)
		if d.Evidence != "" {
			message += fmt.Sprintf("; muster report cluster has %s of evidence", console.Count(strings.Count(strings.TrimSpace(d.Evidence), "\n")+1, "line", "lines"))
		}
		return message
	case journal.Ended:
		if d.Why == e.Result {
			d.Why = ""
		}
		return joinNonEmptyWithColons(report.DescribeResult(e.Result), d.Why)
	default:
		return joinNonEmptyWithColons(d.What)
	}
}

func joinNonEmptyWithColons(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(p string) bool { return p == "" }), ": ")
}
