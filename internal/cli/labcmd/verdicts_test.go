package labcmd

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/show/explain"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

func TestAuditPlanAndRehearsalNeverContradictOneAnother(t *testing.T) {
	for _, file := range fixture.SampleManifests(t) {
		t.Run(filepath.Base(file), func(t *testing.T) { compareVerdictsOn(t, file) })
	}
}

func TestAuditPlanAndRehearsalAgreeOnTheTestClustersOfKops(t *testing.T) {
	for _, file := range fixture.GoldenFiles(t, "in-v1alpha2.yaml") {
		t.Run(file.Name(), func(t *testing.T) { compareVerdictsOn(t, file.Path) })
	}
}

func compareVerdictsOn(t *testing.T, file string) {
	m, err := console.Streams{}.ReadManifest(t.Context(), file)
	if err != nil {
		t.Fatal(err)
	}
	t.Run("of no known kOps", func(t *testing.T) { compareVerdicts(t, m, "") })
	t.Run("of kOps 1.36", func(t *testing.T) { compareVerdicts(t, m, "1.36") })
}

func compareVerdicts(t *testing.T, m console.Manifest, version string) {
	planTo := func(to cluster.DNSMode) plan.Plan {
		o := rehearseOptions{release: cmdflags.Release(version)}
		found, err := o.planOf(t.Context(), console.Streams{}, m, plan.Options{To: to})
		if err != nil {
			t.Fatal(err)
		}
		return found
	}
	in := audit.Input{Spec: m.Spec, Version: version}
	audited, found := audit.Run(in, nil), planTo(cluster.None)
	rehearsal := manifestTarget(m, found)
	if refused := rehearsal.RefusalReason(); (refused != "") != (found.Refused != nil) {
		t.Errorf("the plan's refusal is %+v, the rehearsal's %q", found.Refused, refused)
	}
	if from := found.Problem.From; from != audited.DNSMode || found.Refused == nil && from != rehearsal.StartMode() {
		t.Errorf("audit sees %s, the plan begins in %s, the rehearsal in %s", audited.DNSMode, from, rehearsal.StartMode())
	}
	for _, assumption := range audited.Assumed {
		if assumed := rehearsal.InitialEvidence().Assumed; !strings.HasPrefix(assumption, assumed[0]) {
			t.Errorf("audit takes %q for granted, the rehearsal %q", assumption, assumed)
		}
	}
	if ready := audit.ReadyFor(in, audited, kops.Release137); len(ready.Blockers) == 0 && len(found.Steps) > 0 {
		t.Errorf("nothing blocks 1.37, and the plan has %d steps", len(found.Steps))
	}
	ready := audit.ReadyFor(in, audited, kops.Release136)
	if ready.Plan != "" {
		if refused := planTo(ready.Plan).Refused; refused != nil {
			t.Errorf("audit sends to a plan to %s, and there is none: %s", ready.Plan, refused.Why)
		}
	}
	plain, err := plan.WhyNot(t.Context(), found, "reconcile")
	if err != nil {
		t.Fatal(err)
	}
	// Many of kOps's manifests name an image that it cannot boot, or too old a Kubernetes. No order of steps changes that.
	isTooOld := func(line string) bool { return strings.Contains(line, "needs at least Kubernetes") }
	if slices.ContainsFunc(ready.Blockers, isTooOld) && found.Refused == nil && len(found.Steps) > 0 {
		t.Errorf("blockers of 1.36: %q; but there is a plan", ready.Blockers)
	}
	aboutOrder := slices.DeleteFunc(ready.Blockers, func(line string) bool { return strings.Contains(line, "MU707") || isTooOld(line) })
	if plain.Safe() != (len(aboutOrder) == 0) {
		t.Errorf("blockers of 1.36: %q; of a plain update plan says: %s", aboutOrder, explain.Proposal(plain))
	}
}
