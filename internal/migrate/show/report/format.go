package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/shell"
)

// probeTotals counts the API probes of all paths, and returns the longest time without a response in milliseconds.
func (m Migration) probeTotals() (sent, failed int, longest float64) {
	for _, a := range m.Availability {
		sent += a.Sent
		failed += a.Failed
		longest = max(longest, a.Longest)
	}
	return sent, failed, longest
}

// byPath splits the availability measurements, which are sorted by path to the API, into one slice per path.
func (m Migration) byPath() (split [][]probe.Availability) {
	for i, a := range m.Availability {
		if i == 0 || a.Path != m.Availability[i-1].Path {
			split = append(split, nil)
		}
		split[len(split)-1] = append(split[len(split)-1], a)
	}
	return split
}

var pathNames = map[probe.Path]string{
	probe.ByName:        "by the API's DNS name",
	probe.LoadBalancer:  "through the load balancer",
	probe.LocalBalancer: "through muster-agent on the node",
}

// describePath returns the name of a path and its totals over all probe sources.
func describePath(paths []probe.Availability) (name, figures string) {
	var sum probe.Availability
	for _, a := range paths {
		a.Timeline = nil
		sum.Add(a)
	}
	name, ok := pathNames[paths[0].Path]
	if !ok {
		name = "path " + string(paths[0].Path)
	}
	return name, fmt.Sprintf("from %s, %s sent, %s failed, longest gap %s", humanize.Count(len(paths), "probe source"),
		humanize.Thousands(sum.Sent), humanize.Thousands(sum.Failed), FormatGap(sum.Longest))
}

// lastProbe returns when the newest recorded probe was sent, to within [probe.CellTime]; zero if that is not recorded.
func (m Migration) lastProbe() (last time.Time) {
	for _, a := range m.Availability {
		if n := len(a.Timeline); n > 0 && a.Timeline[n-1].At > last.Unix() {
			last = time.Unix(a.Timeline[n-1].At, 0)
		}
	}
	return last
}

// DescribeProbes returns the totals of all probes, and how old they are. They reach the journal only when an action ends.
func (m Migration) DescribeProbes() string {
	sent, failed, longest := m.probeTotals()
	if sent == 0 {
		return "no probes recorded"
	}
	text := fmt.Sprintf("%s, %s failed, longest gap %s", humanize.Count(sent, "probe"), humanize.Thousands(failed), FormatGap(longest))
	if last := m.lastProbe(); !last.IsZero() && !m.State.Final() {
		text += "; the newest is from " + m.Ago(last)
	}
	return text
}

// DescribeAvailability says in whole sentences what the probes of a run that is over have measured, and where none have.
func (m Migration) DescribeAvailability() (text string) {
	switch sent, failed, longest := m.probeTotals(); {
	case sent == 0:
		return "The API's availability is unknown, because no probe was recorded."
	case failed == 0:
		text = fmt.Sprintf("Muster sent %s to the API, and none failed.", humanize.Count(sent, "probe"))
	default: // the share of failed probes can be far above the share of the time in which the API was down
		text = fmt.Sprintf("Muster sent %s to the API. The longest gap was %s.", humanize.Count(sent, "probe"), FormatGap(longest))
	}
	return text + m.describeUnmeasured()
}

// describeUnmeasured says from where no probe was sent, and to how many addresses. Both are usual: probes from workers need
// --probe-image, and an operator's machine reaches no private address.
func (m Migration) describeUnmeasured() (sentences string) {
	var sources []string
	addresses := 0
	for _, u := range m.Unmeasured {
		if strings.HasPrefix(u.ProbeSource, probe.OperatorProbeSource+", ") {
			addresses++
		} else {
			sources = append(sources, probe.DescribeSource(u.ProbeSource))
		}
	}

	switch {
	case slices.Equal(sources, []string{"workers"}):
		sentences = " They were all sent from the machine that ran Muster."
	case len(sources) > 0:
		sentences = " No probe was sent from " + humanize.FirstFew(sources, ", ") + "."
	}
	if addresses > 0 {
		sentences += fmt.Sprintf(" They left out %d of the API's addresses, which Muster could not reach when the run began.", addresses)
	}

	return sentences
}

// probeAge warns that an unfinished run may have newer probes than its journal; empty if it cannot.
func (m Migration) probeAge() string {
	last := m.lastProbe()
	if last.IsZero() || m.State.Final() {
		return ""
	}
	return "The newest probe is from " + m.Ago(last) + ". " + probeDelay
}

const probeDelay = "Probes are recorded only when an action or the process ends. The terminal of muster reconcile shows them live."

// FormatTransition returns what the plan does, with an arrow between the DNS modes before and after it.
func (m Migration) FormatTransition(arrow string) string {
	return strings.Replace(m.Modes, "->", arrow, 1)
}

// statusText returns the verdict if there is one, and otherwise the state. A rollback or an abort is not shown as a failure.
func (m Migration) statusText() string {
	switch {
	case m.State == journal.StateDone && m.Verdict == journal.Pass:
		return string(journal.Pass)
	case m.State == journal.StateStopped:
		return string(journal.Fail)
	}
	return m.State.String()
}

// statusColor returns the class of the tag that has the statusText.
func (m Migration) statusColor() string {
	if text := m.statusText(); text == string(journal.Pass) || text == string(journal.Fail) {
		return text
	}
	return string(journal.Unknown)
}

// verdictLines returns the state and what it means, a sentence or two a line.
func (m Migration) verdictLines() []string {
	lines := []string{m.Summary()}
	if m.View != nil && m.View.Stop.Urgent {
		lines = append(lines, m.View.Stop.DescribeUrgency())
	}
	if m.Outage != nil {
		lines = append(lines, m.Outage.Headline()+".")
	}
	if detail := m.Detail(); detail != "" {
		lines = append(lines, "At "+strings.TrimSuffix(detail, ".")+".")
	}
	if m.Status == StepDone && m.Verdict != journal.Pass {
		lines = append(lines, "The result is unknown: "+m.Why+".")
	}
	if m.State.Final() && slices.ContainsFunc(m.TemporaryChanges, func(b TemporaryChange) bool { return b.RemovedAt.IsZero() }) {
		lines = append(lines, "A temporary change MAY STILL BE IN PLACE.")
	}
	return lines
}

// costLines returns what the run has cost the applications, for the header.
func (m Migration) costLines() []string {
	lines := m.lossLines()
	if o := m.Workloads.Outages; o != nil {
		lines = append(lines, o.Summary()+".")
	}

	return lines
}

// shell returns how commands name the cluster. A report is read on other machines, too.
func (m Migration) shell() shell.Target {
	if m.Via == string(plan.Lab) {
		return shell.Target{Lab: "DIR"}
	}
	return shell.Target{Name: m.Cluster}
}

func (m Migration) describeStepStatus(s MigrationStep) string {
	switch {
	case s.Status == StepNotBegun:
		return "not started"
	case s.Status == StepRolledBack:
		return "rolled back"
	case s.Status == StepDone:
		return s.Status
	case m.State.Active() && s.Ended.Equal(m.latestStepEndTime()):
		return "in progress"
	case s.Status == StepStopped && m.State == journal.StateStopped:
		return s.Status
	}
	return "unfinished"
}

func (m Migration) latestStepEndTime() time.Time {
	return slices.MaxFunc(m.Steps, func(a, b MigrationStep) int { return a.Ended.Compare(b.Ended) }).Ended
}

func (m Migration) countChecks() (passed, all int) {
	for _, s := range m.Steps {
		p, n := s.countChecks()
		passed, all = passed+p, all+n
	}
	return passed, all
}

func (m Migration) countPlannedSteps() (done, all int) {
	for _, s := range m.Steps {
		if s.Direction != journal.Forward {
			continue
		}
		all++
		if s.Status == StepDone {
			done++
		}
	}
	return done, all
}

func (m Migration) describeReplacementsPerWorker() string {
	switch n := m.Replacements.MaxPerWorker; n {
	case 0:
		return "no workers"
	case 1:
		return "each worker at most once"
	default:
		return fmt.Sprintf("each worker up to %d times", n)
	}
}

func (m Migration) describeNodeReplacements() string {
	if m.Replacements.Total == 0 {
		return "no nodes replaced"
	}
	return humanize.Count(m.Replacements.Total, "node") + " replaced, " + m.describeReplacementsPerWorker()
}

// label identifies a step in a report: a step of the plan by its number, others by direction and number.
func (s MigrationStep) label() string {
	if s.Direction == journal.Forward {
		return fmt.Sprint(s.Number)
	}
	return fmt.Sprintf("%s %d", s.Direction.Label(), s.Number)
}

// key identifies the step in a journal's entries.
func (s MigrationStep) key() string { return journal.StepKey(plan.Planned{Number: s.Number, ID: s.ID}) }

func (s MigrationStep) countChecks() (passed, all int) {
	answers := slices.Clone(s.Preconditions)
	for _, a := range s.Actions {
		answers = append(answers, a.Gates...)
	}
	for _, g := range answers {
		if g.Verdict == journal.Pass {
			passed++
		}
	}
	return passed, len(answers)
}

func (s MigrationStep) describeDurationAndChecks() string {
	parts := []string{}
	if s.Took > 0 {
		parts = append(parts, humanize.Duration(s.Took))
	}
	switch passed, all := s.countChecks(); {
	case all > 0 && passed == all:
		parts = append(parts, humanize.Count(all, "check")+" passed")
	case all > 0:
		parts = append(parts, fmt.Sprintf("%d of %s passed", passed, humanize.Count(all, "check")))
	}
	return strings.Join(parts, ", ")
}

// nodeNote returns the action's node in parentheses; empty if it has none or its description already names it.
func (a MigrationAction) nodeNote() string {
	if a.Node == "" || strings.Contains(a.What, a.Node) {
		return ""
	}
	return "(" + a.Node + ")"
}

func (a MigrationAction) describeOutcome() string {
	parts := []string{"no result recorded"}
	if a.Result != "" {
		parts[0] = DescribeResult(a.Result)
	}
	parts = append(parts, humanize.Duration(a.Took))
	if a.Canary {
		parts = append(parts, "canary")
	}
	if a.Attempts > 1 {
		parts = append(parts, fmt.Sprintf("%d attempts", a.Attempts))
	}
	return strings.Join(parts, ", ")
}

func (r Rollback) describeStepsOrWhyImpossible() string {
	switch {
	case r.WhyImpossible != "":
		return "not possible: " + r.WhyImpossible
	case len(r.Steps) == 0:
		return "nothing to undo"
	default:
		return strings.Join(r.Titles, "; ")
	}
}

// statusText returns how a role's permissions changed.
func (p Permission) statusText() string {
	switch {
	case !p.Changed():
		return "unchanged"
	case p.After == "none":
		return "deleted"
	case len(p.Dropped) > 0 && len(p.Gained) == 0:
		return "reduced"
	default:
		return "changed"
	}
}

func (p Permission) describePermissionCounts() string {
	switch {
	case p.AllowedBefore == nil && p.AllowedAfter == nil:
		return fmt.Sprintf("its permissions were not recorded (digest %s before, %s now)", p.Before, p.After)
	case !p.Changed():
		return humanize.Count(len(p.AllowedAfter), "permission")
	default:
		return fmt.Sprintf("%s before, %d now; %d removed, %d added", humanize.Count(len(p.AllowedBefore), "permission"), len(p.AllowedAfter), len(p.Dropped), len(p.Gained))
	}
}

// DescribeResult returns the result of a journal entry in words.
func DescribeResult(result string) string {
	switch result {
	case "holding": // for approval or for a manual step
		return "waiting"
	case "returned":
		return journal.StateRolledBack.String()
	}
	return result
}

func formatTime(t time.Time) string {
	if t.IsZero() {
		return "never"
	}
	return t.UTC().Format("2006-01-02 15:04:05")
}

// FormatGap formats a time without a response, which is given in milliseconds.
func FormatGap(ms float64) string {
	if ms == 0 {
		return "none"
	}
	return humanize.Duration(time.Duration(ms * float64(time.Millisecond)))
}

func formatLongestTimeWithoutResponse(probesSent int, ms float64) string {
	if probesSent == 0 {
		return "not measured"
	}
	return FormatGap(ms)
}
