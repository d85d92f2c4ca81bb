package runstate

import (
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// TerraformFlag is the flag with which Muster runs Terraform, and replaces the nodes itself.
const TerraformFlag = "terraform"

// HasTerraformFlag reports whether a run was started with [TerraformFlag].
func HasTerraformFlag(b journal.BegunDetail) bool {
	return slices.ContainsFunc(b.Flags, func(f journal.Flag) bool { return f.Name == TerraformFlag })
}

// stepClock is what the journal tells of the progress of the current step.
type stepClock struct {
	// worked is how long processes have worked since the step or its latest batch began, until the entry at last.
	worked time.Duration
	last   time.Time
	// isIdle is true while the run waits for the operator, or has no process.
	isIdle bool

	// nodesLeft is how many replacements have not finished. It is valid once a roll has told, and until then counts down from 0.
	nodesLeft  int
	knowsNodes bool
	// began has the latest start of each replacement, by its action, and took the times of those that have finished.
	began map[string]time.Time
	took  []time.Duration

	// isInRoll is true from the start of a roll until its nodes are replaced or returned to service.
	isInRoll bool
}

// trackTime updates p.clock with an entry that is about to be applied.
func (p *Position) trackTime(e journal.Entry) {
	c := &p.clock
	if e.Kind != journal.Begun {
		c.worked = c.workedUntil(e.Time)
	}
	c.last = e.Time

	// Apply reports a detail that cannot be decoded.
	switch {
	case e.Kind == journal.Begun:
		var d journal.BegunDetail
		_ = e.Decode(&d)
		if d.Pass != p.Pass.Number {
			*c = stepClock{last: e.Time}
		}
		if !p.hasOpenReplacement(func(OpenAction) bool { return true }) { // an action begins anew
			c.worked = 0
		}
		c.isIdle, p.drivesTerraform = false, HasTerraformFlag(d)

	case e.Kind == journal.Ended, e.Kind == journal.Note && (e.Result == EndedPaused || e.Result == EndedWaiting):
		c.isIdle = true

	case e.Kind == journal.Note && e.Result == "on":
		c.isIdle = false

	case e.Action == "" && (e.Kind == journal.Intent || e.Kind == journal.Outcome):
		*c = stepClock{last: e.Time}

	case e.Kind == journal.Intent:
		c.beginAction(e)

	case e.Kind == journal.Outcome:
		c.endAction(e)
	}
}

func (c *stepClock) beginAction(e journal.Entry) {
	var d journal.IntentDetail
	_ = e.Decode(&d)

	switch {
	case e.Action == RollID:
		c.isInRoll = true
		if d.Expected > 0 {
			c.nodesLeft, c.knowsNodes = d.Expected, true
		}

	case d.Replaces > 0 || IsCanaryLaunch(e.Action):
		if _, isResumed := c.began[e.Action]; !isResumed {
			c.worked = 0
		}
		if c.began == nil {
			c.began = map[string]time.Time{}
		}
		c.began[e.Action] = e.Time
	}
}

func (c *stepClock) endAction(e journal.Entry) {
	began, isReplacement := c.began[e.Action]

	switch {
	case e.Action == RollID && e.Result == ResultDone:
		c.isInRoll, c.nodesLeft, c.knowsNodes = false, 0, true

	case e.Action == RollID:
		var d journal.OutcomeDetail
		_ = e.Decode(&d)
		c.isInRoll = e.Result != EndedPaused && d.Cleanup == nil

	case isReplacement && e.Result == ResultDone:
		c.nodesLeft--
		c.took = append(slices.Clip(c.took), e.Time.Sub(began))
	}
}

func (c *stepClock) workedUntil(now time.Time) time.Duration {
	if c.isIdle || c.last.IsZero() {
		return c.worked
	}

	return c.worked + max(now.Sub(c.last), 0)
}

// countNodesLeft returns how many replacements have not finished, given the number that the plan has for the step.
func (c *stepClock) countNodesLeft(planned int) int {
	if c.knowsNodes {
		return max(c.nodesLeft, 0)
	}

	return max(planned+c.nodesLeft, 0)
}

// usualTime returns the median time of the finished replacements, which a blocked drain or the soak does not distort; 0 if there are none.
func (c *stepClock) usualTime() time.Duration {
	if len(c.took) == 0 {
		return 0
	}

	return slices.Sorted(slices.Values(c.took))[(len(c.took)-1)/2]
}

// IsInRoll reports whether a roll may have nodes cordoned or half replaced, as it does after its process was killed.
func (p *Position) IsInRoll() bool { return p.clock.isInRoll }
