package findings

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/humanize"
)

// entryDays is how long a printed entry is valid, which leaves time for a change board.
const entryDays = 30

// PrintEntries prints a file for --accept with the blockers that the operator may accept, and nothing if there are none. Unless all is true, it
// has only those that the tables show.
func PrintEntries(w io.Writer, blockers []audit.Finding, all bool) {
	shown := slices.DeleteFunc(slices.Clone(blockers), func(f audit.Finding) bool { return !acceptingHelps(f) })
	if len(shown) == 0 {
		return
	}

	total := len(shown)
	if !all {
		shown, _ = audit.Abridge(shown)
	}

	fmt.Fprintf(w, "\nTo let such a change happen, accept it with --accept; see: %s\n", ExplainCommand(shown[0]))
	fmt.Fprint(w, "Save the entries that you agree to in a file, with your own reasons:\n\naccept:\n")

	until, printed := time.Now().UTC().AddDate(0, 0, entryDays), map[string]bool{}
	for _, f := range shown {
		if entry := formatEntry(f, until); !printed[entry] {
			printed[entry] = true
			fmt.Fprintln(w, entry)
		}
	}

	if omitted := total - len(shown); omitted > 0 {
		fmt.Fprintf(w, "# and %s more, which muster migrate --dry-run -v prints\n", humanize.Thousands(omitted))
	}
}

func acceptingHelps(f audit.Finding) bool {
	isAdvised := f.IsForTheOperatorToJudge() || strings.Contains(f.Next, "accept this finding")
	return isAdvised && f.CanBeAccepted() && !f.IsImpossible
}

// formatEntry returns the entry for one finding. It keeps an edit that can be kept. YAML knows all escapes of a string in Go.
func formatEntry(f audit.Finding, until time.Time) string {
	decision := "reason: reviewed and accepted"
	switch {
	case f.CanBeMadeAgain:
		decision = "reason: the edit is needed, keep: true"
	case f.ID == audit.DataOnNode, f.ID == audit.VolumeOnNode:
		decision = "reason: its data on the node can be lost"
	case f.ID == audit.PodIsLost:
		decision = "reason: the pod can be deleted"
	}

	return fmt.Sprintf("- {id: %s, subject: %+q,\n   %s, until: %s}", f.ID, f.Subject, decision, until.Format(time.DateOnly))
}
