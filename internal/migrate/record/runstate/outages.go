package runstate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// ResultOutages is the result of an [OutageNote].
const ResultOutages = "workload-outages"

// A WorkloadOutage is a time in which a workload wanted pods, and had none that was ready.
type WorkloadOutage struct {
	From time.Time `json:"from"`
	// To is zero while it lasts. An outage that ends when it begins is withdrawn.
	To time.Time `json:"to,omitzero"`
	// Estimated means that Muster did not observe the workload throughout, so that the times come from its pods alone.
	Estimated bool `json:"estimated,omitempty"`
}

// An OutageNote is the detail of a note with the news of one observation. Its keys are workloads, such as "Deployment shop/web". A run's
// first note says that the measurement has begun, and may have no news.
type OutageNote struct {
	journal.NoteDetail
	// Outages have begun, changed or ended. Each takes the place of its workload's open outage, if there is one.
	Outages map[string]WorkloadOutage `json:"outages,omitempty"`
	// Stopping has the UIDs of a workload's ready pods when all of them are about to be evicted, so that a process which is killed leaves
	// a trace of the outage. An empty list withdraws that.
	Stopping map[string][]string `json:"stopping,omitempty"`
}

// An OutageLog is the sum of a journal's [OutageNote]s.
type OutageLog struct {
	// Began is the time of the first note; zero if there is none. Updated is that of the last one, or else of the run's start.
	Began, Updated time.Time
	// IsPartial means that the run had stopped pods or instances before the first note, as a run of an earlier release may have.
	IsPartial bool
	// Outages has those of each workload, oldest first. Only the last can be open.
	Outages map[string][]WorkloadOutage
	// Stopping has the workloads that a killed process was about to take down.
	Stopping map[string]LastPods
}

// LastPods are the ready pods of a workload at the time when all of them were about to be evicted.
type LastPods struct {
	UIDs []string
	At   time.Time
}

// OutageLogOf reads the outages of workloads from a journal.
func OutageLogOf(entries []journal.Entry) OutageLog {
	l := OutageLog{Outages: map[string][]WorkloadOutage{}, Stopping: map[string]LastPods{}}
	for _, e := range entries {
		l.Updated = cmp.Or(l.Updated, e.Time)

		var note OutageNote
		switch {
		case e.Kind == journal.Outcome && e.Action == RollID:
			clear(l.Stopping) // the roll has observed what became of those pods
		case e.Result == ResultStoppingPods, e.Result == ResultTerminating:
			l.IsPartial = l.IsPartial || l.Began.IsZero()
		case e.Result == ResultOutages && e.Decode(&note) == nil:
			l.add(note, e.Time)
		}
	}

	return l
}

func (l *OutageLog) add(note OutageNote, at time.Time) {
	l.Began, l.Updated = cmp.Or(l.Began, at), at

	for name, outage := range note.Outages {
		all := l.Outages[name]
		if last := len(all) - 1; last >= 0 && all[last].To.IsZero() {
			all = all[:last]
		}
		if outage.To.IsZero() || outage.To.After(outage.From) {
			all = append(all, outage)
		}

		l.Outages[name] = all
		if len(all) == 0 {
			delete(l.Outages, name)
		}
	}

	for name, uids := range note.Stopping {
		l.Stopping[name] = LastPods{uids, at}
		if len(uids) == 0 {
			delete(l.Stopping, name)
		}
	}
}

// Outages says how long each workload has been down during a run.
type Outages struct {
	// Since is set if the measurement covers only the later part of the run.
	Since time.Time `json:"since,omitzero"`
	// Workloads has those that are still down first, and then the others, the longest first.
	Workloads []WorkloadDowntime `json:"workloads"`
}

// WorkloadDowntime is the sum of one workload's outages.
type WorkloadDowntime struct {
	Name string `json:"name"`
	// Total counts an open outage up to the journal's last entry. Estimated means that one of the outages is.
	Total     time.Duration    `json:"totalNs"`
	Estimated bool             `json:"estimated,omitempty"`
	StillDown bool             `json:"stillDown,omitempty"`
	Outages   []WorkloadOutage `json:"outages"`
}

// outagesOf returns nil if the run has not measured the outages.
func outagesOf(entries []journal.Entry) *Outages {
	log := OutageLogOf(entries)
	if log.Began.IsZero() {
		return nil
	}

	o := &Outages{Workloads: []WorkloadDowntime{}}
	if log.IsPartial {
		o.Since = log.Began
	}

	end := entries[len(entries)-1].Time.Truncate(time.Second)
	for _, name := range slices.Sorted(maps.Keys(log.Outages)) {
		d := WorkloadDowntime{Name: name, Outages: log.Outages[name]}
		for _, outage := range d.Outages {
			d.Total += max(0, cmp.Or(outage.To, end).Sub(outage.From))
			d.Estimated, d.StillDown = d.Estimated || outage.Estimated, outage.To.IsZero()
		}
		o.Workloads = append(o.Workloads, d)
	}

	rank := func(d WorkloadDowntime) int {
		if d.StillDown {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(o.Workloads, func(a, b WorkloadDowntime) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.Total, a.Total))
	})

	return o
}

// Summary returns a sentence without its period that says how many workloads were down.
func (o *Outages) Summary() string {
	when := "during the run"
	if !o.Since.IsZero() {
		when = "since " + formatMinute(o.Since) + ", when Muster began to measure"
	}

	switch n := len(o.Workloads); n {
	case 0:
		if o.Since.IsZero() {
			when = "while Muster replaced nodes"
		}
		return "No workload was down " + when
	case 1:
		return "1 workload was down " + when
	default:
		return humanize.Count(n, "workload") + " were down " + when
	}
}

// Lines returns the summary, and an indented line for each of at most some workloads, or for all with 0. It returns none if o is nil.
func (o *Outages) Lines(most int) []string {
	if o == nil {
		return nil
	}

	shown, summary := o.Workloads, o.Summary()
	switch {
	case len(shown) == 0:
		summary += "."
	case most > 0 && len(shown) > most:
		shown, summary = shown[:most], summary+". The report has all; the worst are:"
	default:
		summary += ":"
	}

	lines := []string{summary}
	for _, d := range shown {
		lines = append(lines, "  "+humanize.Line(d.Name)+": "+d.Describe())
	}

	return lines
}

// Describe says how long and how often the workload was down, such as "2 min 10 s, in 2 outages".
func (d WorkloadDowntime) Describe() string {
	total := humanize.Duration(max(d.Total, time.Second))
	if d.Estimated {
		total = "about " + total + " (estimated)"
	}

	parts := []string{total, "once"}
	if len(d.Outages) > 1 {
		parts[1] = fmt.Sprint("in ", len(d.Outages), " outages")
	}
	if d.StillDown {
		parts[0] += " so far"
		parts = append(parts, "STILL DOWN when last seen")
	}

	return strings.Join(parts, ", ")
}

func formatMinute(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }
