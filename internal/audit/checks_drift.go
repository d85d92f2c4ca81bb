package audit

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/shell"
)

// The findings about what the migration's updates change besides the DNS mode.
const (
	harmfulDrift    = "MU750"
	harmlessDrift   = "MU751"
	lostPermissions = "MU752"
)

// Previews is what kOps's previews of a migration have shown. It is zero unless they were made.
type Previews struct {
	// KopsBinary and KopsVersion are those of the kOps that migrates.
	KopsBinary, KopsVersion string
	// Refusal is why that kOps refuses the spec; usually empty.
	Refusal string
	// Objection is why one of the plan's limited updates must not run, and what to do, after a semicolon; usually empty.
	Objection string
	// Drift is what an update would change although neither the migration nor the new release asks for it.
	Drift []Drift
	// LostActions are the IAM actions that the migration removes, by inline policy.
	LostActions map[string][]string
	// NotChecked says what the previews could not show, one line each.
	NotChecked []string
}

// Drift is one change that undoes an edit by hand, or applies an edit of the spec.
type Drift struct {
	// Resource is TYPE/NAME, as in kOps's preview.
	Resource string
	// Text describes the change, with the old and the new value.
	Text     string
	Harmless bool
	// Fix says how to keep today's state.
	Fix string
}

// checkPreviews reports what kOps's previews have shown.
func checkPreviews(in Input, r *Report) {
	p := in.Inspection.Previews
	block := func(id, subject, observed, next string) {
		f := r.addFinding(id, subject, "%s", observed)
		f.Next, f.Blocks = cmp.Or(next, f.Next), in.stageOfNextUpdate()
	}
	if p.Refusal != "" {
		block(specRefused, in.Spec.Name, "kOps "+p.KopsVersion+" refuses the spec: "+p.Refusal, in.refusalAdvice(p))
	}
	if observed, next, _ := strings.Cut(p.Objection, "; "); observed != "" {
		block(noSafePlan, in.Spec.Name, observed, next)
	}
	for _, d := range p.Drift {
		if d.Harmless {
			r.addFinding(harmlessDrift, d.Resource, "%s", d.Text)
		} else {
			block(harmfulDrift, d.Resource, d.Text, d.Fix)
		}
	}
	for _, policy := range slices.Sorted(maps.Keys(p.LostActions)) {
		r.addFinding(lostPermissions, policy, "the migration removes %s from this IAM policy", strings.Join(p.LostActions[policy], ", "))
	}
	for _, what := range p.NotChecked {
		r.addNotChecked("%s", what)
	}
}

// FixRunsAnUpdate reports whether the fix of a finding has the operator update the cluster with kOps.
func (f Finding) FixRunsAnUpdate() bool {
	return strings.Contains(f.Next, " update cluster") || strings.Contains(f.Next, " reconcile cluster")
}

// IsDrift reports whether the finding is about a change that any update would make, and that may do harm.
func (f Finding) IsDrift() bool { return f.ID == harmfulDrift }

// IsAboutLostPermissions reports whether the finding's subject is a key of [Previews.LostActions].
func (f Finding) IsAboutLostPermissions() bool { return f.ID == lostPermissions }

// stageOfNextUpdate returns the stage that the next update of a migration belongs to.
func (in Input) stageOfNextUpdate() Stage {
	if in.reachedDNSMode() == cluster.Gossip {
		return ToHybrid
	}
	return ToNone
}

// refusalAdvice says what to do about kOps's refusal. A mirror gets the files of the kOps that copies them.
func (in Input) refusalAdvice(p Previews) string {
	if strings.Contains(p.Refusal, "get assets") {
		return "copy the files of kOps " + p.KopsVersion + " to spec.assets.fileRepository: " + CopyAssets(in.Shell().WithKops(p.KopsBinary)).String()
	}
	return "correct what kOps names; for a field of the spec: " + in.editCluster().String()
}

// CopyAssets returns the command that copies the images and files of the target's kOps to the cluster's mirrors.
func CopyAssets(t shell.Target) shell.Line { return t.Kops("get assets").Add("--copy") }

// checkTemplateSettings finds settings of launch templates that kOps neither reads nor writes. Its preview does not list them, and the
// version that an update creates lacks them.
func checkTemplateSettings(in Input, r *Report) {
	if in.Cloud == nil || !in.NeedsMigration() {
		return
	}
	for _, g := range in.Cloud.Groups {
		if settings := g.Template.NotOfKops; len(settings) > 0 {
			r.addFinding(harmfulDrift, "LaunchTemplate/"+g.ID, "an update would remove what kOps has no field for: %s -> nothing", strings.Join(settings, ", ")).Next =
				"kOps cannot keep these settings, so accept this finding if new nodes can do without them"
		}
	}
}

// reportLifecycleOverrides says what the updates leave alone.
func reportLifecycleOverrides(in Input, r *Report) {
	if overrides := in.Shell().LifecycleOverrides; overrides != "" && in.NeedsMigration() {
		r.addExpectation("Left alone", "every update has --lifecycle-overrides %s", overrides)
	}
}
