package roll

import (
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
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

	left, width := 0, 0
	for _, g := range v.groups {
		for _, i := range g.instances {
			if g.ControlPlane && i.status == available {
				progress.Working = append(progress.Working, i.ID)
			}
		}

		if g.rolled {
			progress.Done += max(min(g.availableNewNodeCount(), g.Desired-g.outdatedInstanceCount()), 0)
			progress.Total += g.Desired
			left += g.outdatedInstanceCount()
			width += min(g.budget.Total(), g.outdatedInstanceCount())
		}
	}

	if p.n == 0 {
		return progress
	}
	for done := progress.Done; left > 0; {
		batch := limit.Batch(done, min(width, v.total))
		progress.Left += p.sum / time.Duration(p.n)
		done, left = done+batch, left-batch
	}
	return progress
}
