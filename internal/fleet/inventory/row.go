package inventory

import (
	"cmp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/verdict"
)

// Status is a cluster's readiness for the kOps release that refuses gossip.
type Status string

// The statuses.
const (
	Blocked        Status = "stuck"     // the operator has to fix or decide something first
	ReadyToMigrate Status = "can-go"    // there is a plan, and no blocker was found
	InProgress     Status = "migrating" // a run is unfinished
	Ready          Status = "ready"     // that kOps may update it now
	Unknown        Status = "unknown"   // something decisive was not observed
	Unreadable     Status = "unread"    // not even its spec could be read
)

// Statuses returns all statuses, in display order.
func Statuses() []Status {
	return []Status{Blocked, InProgress, ReadyToMigrate, Ready, Unknown, Unreadable}
}

// String returns the status as messages word it.
func (s Status) String() string {
	switch s {
	case Blocked:
		return "blocked"
	case ReadyToMigrate:
		return "ready to migrate"
	case Ready:
		return "ready for kOps " + kops.FirstReleaseWithoutGossip.String()
	case Unreadable:
		return "unreadable"
	}
	return string(s)
}

// Row is what is known of one cluster.
type Row struct {
	Name  string `json:"name"`  // empty for a store that could not be listed
	Store string `json:"store"` // URL
	// Labels are metadata.labels and spec.cloudLabels; the former win.
	Labels      map[string]string `json:"labels,omitempty"`
	Cloud       cluster.Cloud     `json:"cloud,omitempty"`
	DNSMode     cluster.DNSMode   `json:"topology,omitempty"`
	KopsVersion string            `json:"kopsVersion,omitempty"`

	Status Status `json:"standing"`
	// Blocker is the first thing to fix; empty if the cluster is [Ready] or [ReadyToMigrate].
	Blocker string `json:"inTheWay,omitempty"`
	// CanStart is what muster audit cluster --fail-on blocker says before it asks kOps. A cluster that is [ReadyToMigrate] cannot start while
	// something is Unread.
	CanStart bool `json:"canStart"`
	// Error is why its store or its cloud could not be read.
	Error string `json:"error,omitempty"`
	// UpgradeStages is the number of upgrades that the cluster needs before a migration can start.
	UpgradeStages int `json:"upgradeStages,omitempty"`
	// Cost is nil if there is no plan, or nothing to do.
	Cost *Cost `json:"cost,omitempty"`

	// Readiness, Findings and NotSeen are those of its audit; nil if it is [Unreadable].
	Readiness *audit.Readiness `json:"readiness,omitempty"`
	Findings  []audit.Finding  `json:"findings,omitzero"`
	NotSeen   []string         `json:"unknown,omitzero"`

	// The other parts of its audit, for people.
	NotChecked      []string `json:"notChecked,omitempty"`
	Unread          []string `json:"-"`
	Verdict         []string `json:"-"`
	MissingKopsNote string   `json:"-"`
}

// Cost is the cost of a migration, according to its plan.
type Cost struct {
	Steps    int `json:"steps"`
	Replaced int `json:"replaced"` // nodes
	Minutes  int `json:"minutes"`  // an estimate, without waits for approval
	// DowntimeMinutes estimates the API downtime that the plan announces.
	DowntimeMinutes int `json:"downtimeMinutes"`
	// FromSpec: the machines were not observed, and are assumed to match the spec.
	FromSpec bool `json:"fromSpec,omitempty"`
}

// Figures returns nodes and time for a table: with a tilde if they rest on the spec alone, and dashes for a nil cost.
func (c *Cost) Figures() (replaced, duration string) {
	if c == nil {
		return "-", "-"
	}
	about := ""
	if c.FromSpec {
		about = "~"
	}
	return about + humanize.Thousands(c.Replaced), about + humanize.Minutes(c.Minutes)
}

// Remark returns the first blocker, or else the audit's warning, what it could not read and the API downtime of the migration;
// empty if there is none of these.
func (r Row) Remark() string {
	if r.Blocker != "" {
		return r.Blocker
	}
	var remarks []string
	if len(r.Verdict) > 1 {
		remarks = append(remarks, strings.TrimSuffix(r.Verdict[1], "."))
	}
	if r.Status == ReadyToMigrate && len(r.Unread) > 0 {
		what, _, _ := strings.Cut(r.Unread[0], ": ")
		remarks = append(remarks, "not checked: "+what)
	}
	if r.Cost != nil && r.Cost.DowntimeMinutes > 0 {
		remarks = append(remarks, "API downtime of about "+humanize.Minutes(r.Cost.DowntimeMinutes))
	}
	return strings.Join(remarks, "; ")
}

// ReadyWord answers whether the cluster is ready: yes, no or unknown.
func (r Row) ReadyWord() string {
	switch {
	case r.Readiness != nil && r.Readiness.Ready:
		return "yes"
	case r.Readiness != nil && len(r.Readiness.Blockers) > 0:
		return "no"
	}
	return "unknown"
}

// fill sets what a row takes from the cluster's verdict.
func (r *Row) fill(v verdict.Verdict) {
	report := v.Report
	r.Cloud, r.DNSMode, r.KopsVersion = report.Cloud, report.DNSMode, report.KopsVersion
	r.Findings, r.NotSeen, r.NotChecked = report.Findings, report.Unknown, report.NotChecked
	if report.UpgradePath != nil {
		r.UpgradeStages = len(report.UpgradePath.Stages)
	}
	r.Readiness = new(audit.ReadyFor(v.Input, report, kops.FirstReleaseWithoutGossip))
	r.Cost, r.CanStart, r.Verdict = costOf(v), v.CanStart(), report.VerdictLines()
	r.Unread, r.MissingKopsNote = slices.Concat(v.Unread, report.Denied), report.MissingKopsNote(report.Findings)
	if r.DNSMode == cluster.Public || r.DNSMode == cluster.Private { // it needs no plan
		v.Plan, v.PlanErr = plan.Plan{}, nil
	}
	r.Status, r.Blocker = r.statusAndBlocker(v)
	r.Blocker = audit.ReferToAudit(r.Blocker)
}

// statusAndBlocker returns the status of an audited cluster and its first blocker. A known problem takes precedence
// over what was not observed.
func (r Row) statusAndBlocker(v verdict.Verdict) (Status, string) {
	switch {
	case r.Readiness.Ready:
		return Ready, ""
	case v.Report.Run != nil:
		return InProgress, v.Report.Run.String()
	case len(v.Blockers) > 0:
		return Blocked, r.describeBlocker(v.Blockers[0])
	case v.CanStart():
		return ReadyToMigrate, ""
	}
	uncertainty := r.Error
	switch {
	case uncertainty != "":
	case v.Input.Cloud == nil:
		uncertainty = "the cloud was not read"
	case v.PlanErr != nil:
		uncertainty = humanize.FirstLine(v.PlanErr)
	}
	switch uncertainty = cmp.Or(append([]string{uncertainty, v.Input.Plan.Undecided}, r.Readiness.Unknown...)...); {
	case uncertainty != "":
		return Unknown, uncertainty
	case len(v.Plan.Steps) > 0: // its run checks what is unread before it starts
		return ReadyToMigrate, ""
	case v.Plan.Refused != nil:
		return Blocked, v.Plan.Refused.Why
	}
	return Blocked, cmp.Or(r.Readiness.Blockers...)
}

// describeBlocker names a cluster's first blocker, and the length of its upgrade path if it has one.
func (r Row) describeBlocker(f audit.Finding) string {
	name, stages := f.ID+" "+f.Title, humanize.Count(r.UpgradeStages, "upgrade stage")
	switch {
	case r.UpgradeStages == 0:
		return name
	case f.ID == audit.TooOld:
		return name + ": " + stages
	}
	return name + "; " + audit.TooOld + " too old: " + stages
}
