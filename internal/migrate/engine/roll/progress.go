package roll

import (
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
)

// Progress is how far a roll has come.
type Progress struct {
	// Done of Total nodes have been replaced, or were up to date.
	Done, Total int
	// Left is the estimated time until all are; 0 if there is no estimate.
	Left time.Duration
	// Validated is false if the cluster fails validation, and the roll goes on only to replace broken instances.
	Validated bool
	// Working are the IDs of the control-plane instances that are available.
	Working []string
}

func (p Progress) String() string {
	text := fmt.Sprintf("%s of %s nodes are up to date", humanize.Thousands(p.Done), humanize.Thousands(p.Total))
	if p.Left > 0 {
		text += ", about " + humanize.Minutes(max(int(p.Left.Round(time.Minute).Minutes()), 1)) + " left"
	}
	return text
}

// replacementTimer measures how long replacements take.
type replacementTimer struct {
	n   int
	sum time.Duration
}

// add counts a replacement. One that an earlier process began has no start, and is left out.
func (p *replacementTimer) add(began, ended time.Time) {
	if !began.IsZero() {
		p.n++
		p.sum += ended.Sub(began)
	}
}

// progress counts the replaced and total nodes of a rolling update, and estimates the time left from the average.
func (p *replacementTimer) progress(v *view) Progress {
	progress := Progress{Validated: len(v.blockers()) == 0}

	// The groups without a limit go side by side, and the others share one.
	rounds, left, width := 0, 0, 0
	for _, g := range v.groups {
		for _, i := range g.instances {
			if g.ControlPlane && i.status == available {
				progress.Working = append(progress.Working, i.ID)
			}
		}

		if !g.rolled {
			continue
		}

		old := g.outdatedInstanceCount()
		progress.Done += max(min(g.availableNewNodeCount(), g.Desired-old), 0)
		progress.Total += g.Desired

		if g.budget.Together { // whose nodes in progress end at about the same time as the first
			rounds = max(rounds, countRounds(old-g.count((*instanceView).inProgress), g.budget.Total()))
		} else {
			left, width = left+old, width+min(g.budget.Total(), old)
		}
	}

	if p.n > 0 && !v.Canary {
		rounds = max(rounds, countRounds(left, min(width, v.total)))
		progress.Left = time.Duration(rounds) * p.sum / time.Duration(p.n)
	}
	return progress
}

func countRounds(nodes, atOnce int) int { return (nodes + max(atOnce, 1) - 1) / max(atOnce, 1) }
