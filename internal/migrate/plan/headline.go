package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

// Headline is what a plan does to a cluster, as it would go into a change ticket. Every view of a plan takes its summary from here.
type Headline struct {
	From, To       cluster.DNSMode
	ToKops         kops.Release // 0 for the usual one
	Upgrade        bool         // only kOps changes
	Steps, Minutes int
	Replaced       Replacements
	// Downtime has an element for each step that causes API downtime.
	Downtime []StepDowntime
	// Approvals are the numbers of the steps that wait for approval.
	Approvals []int
	// RollbackUntil is the last step up to which a rollback is always possible; 0 if there is none.
	RollbackUntil int
	// NoRollback is the first step after which no rollback exists, and NoRollbackWhy the reason; zero if there is no such step.
	NoRollback    int
	NoRollbackWhy string
	// Installs names what the plan leaves on nodes.
	Installs []string
}

// StepDowntime is the API downtime of one step.
type StepDowntime struct {
	Step int
	Downtime
}

// Headline derives the summary from the steps. It uses none of the totals that a file stores beside them, except how often a worker
// is replaced, which the steps do not tell.
func (f File) Headline() Headline {
	h := Headline{From: f.Problem.StartMode(), To: f.Problem.To, ToKops: f.Problem.ToKops, Upgrade: f.Problem.Upgrade, Steps: len(f.Steps), Installs: f.softwareInstalledOnNodes()}
	h.Replaced.MaxPerWorker = f.Replaced.MaxPerWorker
	for _, s := range f.StepsToRun() {
		h.Minutes += s.Cost.Minutes
		h.Replaced.Total += s.Cost.Replaced
		if s.ID.Replaces() == cluster.RoleControlPlane {
			h.Replaced.ControlPlane += s.Cost.Replaced
		}
		if d := f.DowntimeOf(s); !d.IsZero() {
			h.Downtime = append(h.Downtime, StepDowntime{s.Number, d})
		}
		if s.NeedsApproval {
			h.Approvals = append(h.Approvals, s.Number)
		}
		if s.Irreversible && h.NoRollback == 0 {
			h.NoRollback, h.NoRollbackWhy = s.Number, f.Problem.whyNoRollback(s.ID)
		}
		if h.NoRollback == 0 && s.Number <= len(f.Rollbacks) { // an interrupted search leaves the later steps unknown
			h.RollbackUntil = s.Number
		}
	}
	h.Replaced.Workers = h.Replaced.Total - h.Replaced.ControlPlane
	return h
}

// DescribeModes returns the DNS modes of the nodes before and after the plan: "gossip -> None".
func (p Problem) DescribeModes() string {
	return Headline{From: p.StartMode(), To: p.To, ToKops: p.ToKops, Upgrade: p.Upgrade}.DescribeModes()
}

// StartMode returns the DNS mode of the nodes before the plan, for display. From is that of the spec, in which None may be set
// and not applied.
func (p Problem) StartMode() cluster.DNSMode {
	if p.From != cluster.None || p.Upgrade || len(p.Starts) == 0 {
		return p.From
	}
	all := func(holds func(State) bool) bool {
		return !slices.ContainsFunc(p.Starts, func(s Start) bool { return !holds(s.State) })
	}
	switch {
	case all(func(s State) bool { return s.RunningWorkers.Has(Gossip) }):
		return cluster.Gossip
	case all(func(s State) bool { return s.ControlPlane.WithGossip() > 0 }):
		return cluster.Hybrid
	}
	return p.From
}

// DowntimeOf returns a step's downtime. A stored plan may lack it.
func (f File) DowntimeOf(s Planned) Downtime {
	hasNothingToRevert := s.Reverts && s.ID.Replaces() != "" && s.Cost.Replaced == 0
	if hasNothingToRevert {
		return Downtime{}
	}

	return cmp.Or(s.Downtime, f.Problem.Downtime(s.ID))
}

// KeepsControlPlane reports whether the plan ends with workers of kOps 1.36 and the original control plane.
func (pl Plan) KeepsControlPlane() bool {
	replaces := func(s Planned) bool { return s.ID.Replaces() == cluster.RoleControlPlane }
	return pl.Problem.To == cluster.Hybrid && pl.Problem.Via != Lab && !slices.ContainsFunc(pl.Steps, replaces)
}

func (f File) softwareInstalledOnNodes() (all []string) {
	if f.Problem.Endpoints == Addresses && f.Problem.To != cluster.Gossip && len(f.Steps) > 0 {
		all = append(all, "muster-agent")
	}
	for _, t := range f.Problem.steps() {
		if t.installs != "" && slices.ContainsFunc(f.Steps, func(s Planned) bool { return s.ID == t.ID }) {
			all = append(all, t.installs)
		}
	}
	return all
}

// String returns the figures in one line: "gossip -> None, 14 steps, about 55 min, 43 nodes replaced, no API downtime".
func (h Headline) String() string {
	return fmt.Sprintf("%s, %s, about %s, %s replaced, %s",
		h.DescribeModes(), humanize.Count(h.Steps, "step"), humanize.Minutes(h.Minutes), humanize.Count(h.Replaced.Total, "node"), h.DescribeDowntime())
}

// DescribeModes returns the DNS modes before and after the plan: "gossip -> None".
func (h Headline) DescribeModes() string {
	if h.Upgrade {
		return "upgrade to kOps " + h.ToKops.String()
	}
	return DNSMode(h.From) + " -> " + describeTarget(h.To, h.ToKops)
}

// DowntimeMinutes estimates the API downtime of all steps together.
func (h Headline) DowntimeMinutes() (minutes int) {
	for _, d := range h.Downtime {
		if d.Cause == NoDeregistration {
			d.Minutes *= h.Replaced.ControlPlane
		}
		minutes += d.Minutes
	}
	return minutes
}

// DescribeDowntime returns "no API downtime", or how much there is.
func (h Headline) DescribeDowntime() string {
	if len(h.Downtime) == 0 {
		return "no API downtime"
	}
	return "about " + humanize.Minutes(h.DowntimeMinutes()) + " of API downtime"
}

// DescribeRollback completes the sentence "Rollback is", with a phrase such as "possible until step 9 starts".
func (h Headline) DescribeRollback() string {
	switch {
	case h.RollbackUntil == h.Steps:
		return "possible after every step"
	case h.NoRollback == 1:
		return "not possible"
	case h.RollbackUntil == 0:
		return "unknown, because the search for it was interrupted"
	case h.NoRollback != h.RollbackUntil+1:
		return fmt.Sprintf("possible until step %d starts, and unknown afterwards", h.RollbackUntil+1)
	}
	return fmt.Sprintf("possible until step %d starts", h.NoRollback)
}

// DescribeApprovals returns a sentence that names the steps that wait for approval.
func (h Headline) DescribeApprovals() string {
	numbers := lists.Map(h.Approvals, strconv.Itoa)
	switch len(numbers) {
	case 0:
		return "No step needs approval."
	case 1:
		return "Step " + numbers[0] + " needs approval."
	}
	return "Steps " + joinWithCommasAndAnd(numbers) + " need approval."
}

// DescribeInstalls returns a phrase such as "installs muster-agent on nodes", which follows "The plan".
func (h Headline) DescribeInstalls() string {
	return "installs " + cmp.Or(joinWithCommasAndAnd(h.Installs), "nothing") + " on nodes"
}

func joinWithCommasAndAnd(items []string) string {
	if len(items) < 2 {
		return strings.Join(items, "")
	}
	return strings.Join(items[:len(items)-1], ", ") + " and " + items[len(items)-1]
}

// Labels returns the short notes shown next to a step, such as "needs approval".
func (f File) Labels(s Planned) (marks []string) {
	ofRollback := s.Reverts && f.Problem.To != cluster.Gossip
	if !ofRollback && s.Number == f.firstWithoutRollback() {
		s.NeedsApproval, s.Irreversible = true, true // also if the file does not say so; see [Plan.StepsToRun]
	}
	if s.NeedsApproval {
		marks = append(marks, "needs approval")
	}
	if !f.DowntimeOf(s).IsZero() {
		marks = append(marks, "API downtime")
	}
	if s.Irreversible {
		marks = append(marks, "no rollback afterwards")
	}
	if s.Temporary && !ofRollback {
		marks = append(marks, "temporary until step "+f.RemovedInStep(s))
	}
	return marks
}

// RemovedInStep returns the number of the step that removes a temporary change.
func (f File) RemovedInStep(s Planned) string {
	for _, t := range f.Steps {
		if s.IsEndedBy(t.ID) {
			return fmt.Sprint(t.Number)
		}
	}
	return string(s.Undo)
}

// DescribeWorkerReplacements says how often the plan replaces a worker at most.
func (f File) DescribeWorkerReplacements() string {
	switch n := f.Replaced.MaxPerWorker; n {
	case 0:
		return "no worker replaced"
	case 1:
		return "each worker replaced once"
	case 2:
		return "each worker replaced twice"
	default:
		return fmt.Sprintf("each worker replaced %d times", n)
	}
}
