package audit

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/unapplied"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
)

// The findings about what the migration's updates change besides the DNS mode.
const (
	harmfulDrift    = "MU750"
	harmlessDrift   = "MU751"
	lostPermissions = "MU752"
	harmfulOwn      = "MU753"
	roleIsFull      = "MU725"
)

// Previews is what kOps's previews of a migration have shown. It is zero unless they were made.
type Previews struct {
	// KopsBinary and KopsVersion are those of the kOps that migrates.
	KopsBinary, KopsVersion string
	// Refusal is why that kOps refuses the spec; usually empty.
	Refusal string
	// Objection is why one of the plan's limited updates must not run, and what to do, after a semicolon; usually empty.
	Objection string
	// Drift is what an update would change although not every migration does.
	Drift []Drift
	// KeyProblems are the keysets, secrets and etcd volumes that an update would write. They are not in Drift.
	KeyProblems []KeyProblem
	// ChosenEdits are the unapplied edits that the operator has just chosen, and needs no warning of.
	ChosenEdits []unapplied.Change
	// RestoredLifetimes are the Auto Scaling groups that get their maximum instance lifetime back, which kOps has cleared.
	RestoredLifetimes []string
	// LostActions are the IAM actions that the migration removes, by inline policy.
	LostActions map[string][]string
	FullRoles   []FullRole
	StuckAddons []StuckAddon
	// NotChecked says what the previews could not show, one line each.
	NotChecked []string
	// UnreadAddons says which add-ons could not be checked for lack of a permission; usually empty.
	UnreadAddons string
	// AddonsAreDenied means that a migration requires that permission.
	AddonsAreDenied bool
}

// A FullRole is an IAM role whose inline policies would have too many characters together.
type FullRole struct {
	Name string
	Size int
}

// Drift is one change that undoes an edit by hand, applies an edit of the spec, or is the migration's own and may do harm.
type Drift struct {
	// Resource is TYPE/NAME, as in kOps's preview.
	Resource string
	// Text describes the change, with the old and the new value.
	Text string
	// Values, IsChoice, IsImpossible, CanBeMadeAgain and Row are as in a [Finding].
	Row                    InstanceRow
	Values                 string
	IsChoice, IsImpossible bool
	CanBeMadeAgain         bool

	Harmless, OfMigration bool
	// Fix says how to keep today's state.
	Fix string
}

// findingID returns the ID of the change's finding.
func (d Drift) findingID() string {
	switch {
	case d.Harmless:
		return harmlessDrift
	case d.OfMigration:
		return harmfulOwn
	}
	return harmfulDrift
}

// IsAccepted reports whether an acceptance covers the change's finding.
func (d Drift) IsAccepted(accepted []Acceptance, now time.Time) bool {
	return findAcceptance(Finding{ID: d.findingID(), Subject: d.Resource, Observed: d.Text, Values: d.Values, CanBeMadeAgain: d.CanBeMadeAgain}, accepted, now) != nil
}

// checkPreviews reports what kOps's previews have shown.
func checkPreviews(in Input, r *Report) {
	p := in.Inspection.Previews
	block := func(id, subject, observed, next string) *Finding {
		f := r.addFinding(id, subject, "%s", observed)
		f.Next, f.Blocks = cmp.Or(next, f.Next), in.stageOfNextUpdate()
		return f
	}
	if p.Refusal != "" {
		subject, next := in.describeRefusal(p)
		block(specRefused, subject, "kOps "+p.KopsVersion+" refuses the spec: "+p.Refusal, next)
	}
	for _, role := range p.FullRoles {
		block(roleIsFull, role.Name, fmt.Sprintf("the inline policies of IAM role %s would have %s characters during the migration, and IAM allows %s",
			role.Name, humanize.Thousands(role.Size), humanize.Thousands(iam.MaxInlineSize)), "")
	}
	if observed, next, _ := strings.Cut(p.Objection, "; "); observed != "" {
		block(noSafePlan, in.Spec.Name, observed, next)
	}
	for _, d := range p.Drift {
		if d.Harmless {
			r.addFinding(harmlessDrift, d.Resource, "%s", d.Text)
		} else {
			f := block(d.findingID(), d.Resource, d.Text, d.Fix)
			f.Values, f.IsChoice, f.IsImpossible, f.Row = d.Values, d.IsChoice, d.IsImpossible, d.Row
			f.CanBeMadeAgain = d.CanBeMadeAgain
		}
	}
	if text := p.DescribeRestoredLifetimes(); text != "" {
		r.addExpectation("Instance lifetime", "%s", text)
	}
	for _, policy := range slices.Sorted(maps.Keys(p.LostActions)) {
		r.addFinding(lostPermissions, policy, "the migration removes %s from this IAM policy", strings.Join(p.LostActions[policy], ", "))
		r.addExpectation("IAM permissions", "the policy %s loses %s (%s)", policy, strings.Join(p.LostActions[policy], ", "), lostPermissions)
	}
	for _, what := range p.NotChecked {
		r.addNotChecked("%s", what)
	}
}

// DescribeRestoredLifetimes says what follows from RestoredLifetimes; empty if there is none.
func (p Previews) DescribeRestoredLifetimes() string {
	if len(p.RestoredLifetimes) == 0 {
		return ""
	}
	return "Auto Scaling may replace older instances of " + strings.Join(p.RestoredLifetimes, ", ") + " during the run, because an update sets the spec's maxInstanceLifetime there"
}

// DescribeLostActions returns one short line about LostActions; empty if there is none.
func (p Previews) DescribeLostActions() string {
	var actions []string
	for _, lost := range p.LostActions {
		actions = lists.Union(actions, lost)
	}
	if len(actions) == 0 {
		return ""
	}
	return fmt.Sprintf("The nodes' roles lose %s, which -v lists (%s).", humanize.Count(len(actions), "IAM action"), lostPermissions)
}

// FixRunsAnUpdate reports whether the fix of a finding has the operator update the cluster with kOps.
func (f Finding) FixRunsAnUpdate() bool {
	return strings.Contains(f.Next, " update cluster") || strings.Contains(f.Next, " reconcile cluster")
}

// IsDrift reports whether the finding is about a change that any update would make, and that may do harm.
func (f Finding) IsDrift() bool { return f.ID == harmfulDrift }

// stageOfNextUpdate returns the stage that the next update of a migration belongs to.
func (in Input) stageOfNextUpdate() Stage {
	if in.reachedDNSMode() == cluster.Gossip {
		return ToHybrid
	}
	return ToNone
}

// checkTemplateSettings finds settings of launch templates that kOps neither reads nor writes. Its preview does not list them, and the
// version that an update creates lacks them.
func checkTemplateSettings(in Input, r *Report) {
	if in.Cloud == nil || !in.NeedsMigration() {
		return
	}
	for _, g := range in.Cloud.Groups {
		if settings := g.Template.NotOfKops; len(settings) > 0 {
			f := r.addFinding(harmfulDrift, "LaunchTemplate/"+g.ID, "an update would remove what kOps has no field for: %s -> nothing", strings.Join(settings, ", "))
			f.Next, f.IsChoice = "Muster knows no fix, since kOps cannot keep these settings; accept this finding if new nodes can do without them", true
		}
	}
}

// reportLifecycleOverrides says what the updates leave alone.
func reportLifecycleOverrides(in Input, r *Report) {
	if overrides := in.Shell().LifecycleOverrides; overrides != "" && in.NeedsMigration() {
		r.addExpectation("Left alone", "every update has --lifecycle-overrides %s", overrides)
	}
}
