package report

import (
	"fmt"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// A Loss is something that an operator has let the run destroy, change or leave behind.
type Loss struct {
	What string `json:"what"`
	// Destroyed means that it ends with its node.
	Destroyed bool `json:"destroyed,omitempty"`
	// Reason is that of the acceptance, or why the run went on without a workload. A journal may lack it.
	Reason string `json:"reason,omitempty"`
	// By has run the process that recorded it, at the time At.
	By string    `json:"by"`
	At time.Time `json:"at"`
}

func (b *builder) addDecisions(e journal.Entry, note runstate.DecisionNote) error {
	for _, d := range note.GivenUp {
		b.m.Losses = append(b.m.Losses, Loss{What: d.Name(), Destroyed: d.Destroys != "", Reason: d.Reason, By: e.By, At: e.Time})
	}

	return nil
}

func (b *builder) addGivenUpWorkload(e journal.Entry, w journal.Workload) error {
	b.m.Losses = append(b.m.Losses, Loss{What: w.Name, Reason: w.Reason, By: e.By, At: e.Time})
	return nil
}

// lossLines returns a sentence for all that one operator has given up at one time and for one reason. What is destroyed comes first.
func (m Migration) lossLines() []string {
	var groups []Loss
	names := map[Loss][]string{}
	for _, loss := range m.Losses {
		group := loss
		group.What, group.At = "", loss.At.Truncate(time.Minute)
		if names[group] == nil {
			groups = append(groups, group)
		}
		names[group] = append(names[group], humanize.Line(loss.What))
	}

	var destroyed, others []string
	for _, g := range groups {
		text := fmt.Sprintf("by %s at %s: %s.", humanize.Line(g.By), g.At.UTC().Format("2006-01-02 15:04 UTC"), strings.Join(names[g], "; "))
		if g.Reason != "" {
			text += " Reason: " + strings.TrimSuffix(strings.Join(strings.Fields(g.Reason), " "), ".") + "."
		}

		if g.Destroyed {
			destroyed = append(destroyed, "Loss accepted "+text)
		} else {
			others = append(others, "Given up "+text)
		}
	}

	return append(destroyed, others...)
}
