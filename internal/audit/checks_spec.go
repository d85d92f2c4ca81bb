package audit

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

// The findings about differences between releases of kOps.
const (
	specRefused = "MU701"
	specBreaks  = "MU702"
)

// checkSpecCompatibility reports what the kOps that migrates, and kOps 1.37, do with the spec apart from DNS.
func checkSpecCompatibility(in Input, r *Report) {
	var first []kops.SpecProblem
	if in.NeedsMigration() {
		first = in.specProblems(in.migrationRelease())
		in.reportProblems(r, first, in.nextStage(migrationStages))
		in.describeUpgrade(r, first, in.migrationRelease())
		in.describeRemovedPermissions(r, in.migrationRelease())
	}
	later := slices.DeleteFunc(in.specProblems(kops.FirstReleaseWithoutGossip), func(p kops.SpecProblem) bool { return slices.ContainsFunc(first, p.Same) })
	in.reportProblems(r, later, in.stageOfNextKops())
}

// specProblems returns the problems that the spec has under a kOps release; nil if there is no manifest.
func (in Input) specProblems(release kops.Release) []kops.SpecProblem {
	if !in.Manifest.Spec.Cluster.IsSet() {
		return nil
	}
	return kops.CheckUpdate(in.Manifest.Spec, in.Version, in.kopsVersionOf(release))
}

// reportProblems adds a finding for each spec problem that kOps refuses or that breaks the cluster, blocking a stage.
func (in Input) reportProblems(r *Report, problems []kops.SpecProblem, blocks Stage) {
	for _, p := range problems {
		if id, ok := map[kops.Impact]string{kops.Refused: specRefused, kops.Breaks: specBreaks}[p.Impact]; ok {
			f := r.addFinding(id, cmp.Or(p.Group, in.Spec.Name), "%s", p)
			f.Blocks, f.Next = blocks, in.fixOf(p)
		}
	}
}

// fixOf tells the operator what to change in the spec to fix p, and with which commands.
func (in Input) fixOf(p kops.SpecProblem) (advice string) {
	if in.isTooOld() { // the cluster's kOps may refuse the change
		return "follow the upgrade path of " + TooOld + " first, and audit again"
	}
	commands := p.EditCommand(in.Shell())
	if p.Roll {
		commands = shell.Chain(commands, in.update(), in.rollingUpdate())
	}

	advice = fmt.Sprintf("%s. With the cluster's current kOps: %s", p.Fix, commands)
	if p.Impact == kops.Breaks && !p.Roll { // the edit changes what nodes get, which would block as a pending change
		advice += ". Then apply that, which replaces no node: " + in.update().String()
	}
	return advice
}

// describeUpgrade adds what an upgrade to a release changes without blocking, and what the spec does not tell.
func (in Input) describeUpgrade(r *Report, problems []kops.SpecProblem, release kops.Release) {
	current, _ := in.release()
	if current > release || !in.Manifest.Spec.Cluster.IsSet() {
		return
	}
	for _, p := range problems {
		text := p.String()
		if p.Fix != "" {
			text += "; " + p.Fix
		}
		switch {
		case p.Impact == kops.Changes && p.IsNew:
			r.addExpectation("kOps upgrade", "%s", text)
		case p.Impact == kops.MayBreak && (p.IsNew || current < release):
			r.addNotChecked("%s", text)
		}
	}
	if current < release {
		r.addNotChecked("whether your own add-ons, hooks and workloads work with what kOps %s upgrades", release)
	}
}

// UpgradeRisks returns what the migration's kOps may break or change without blocking, where a field of the spec is affected and the
// operator can do something about it.
func (in Input) UpgradeRisks() (risks []string) {
	for _, p := range in.specProblems(in.migrationRelease()) {
		if p.IsNew && !p.Impact.Blocks() && len(p.Fields) > 0 && p.Fix != "" {
			risks = append(risks, p.String()+"; "+p.Fix)
		}
	}
	return risks
}

// checkSpecReadiness adds to out how its kOps release treats the spec, apart from DNS, and the nodes' IAM roles.
func (in Input) checkSpecReadiness(out *Readiness) {
	var r Report
	problems := in.specProblems(out.Release)
	in.reportProblems(&r, problems, Nothing)
	for _, f := range r.Findings {
		out.addBlocker("%s %s; %s", f.ID, f.Observed, f.Next)
	}
	if slices.ContainsFunc(in.specProblems(kops.MigrationRelease), func(p kops.SpecProblem) bool { return p.Impact.Blocks() }) {
		out.Plan = "" // no plan exists until the spec is fixed
	}
	in.describeUpgrade(&r, problems, out.Release)
	checkUnappliedChanges(in, &r)
	in.describeRemovedPermissions(&r, out.Release)
	out.Expect, out.NotChecked = append(out.Expect, r.Expect...), append(out.NotChecked, r.NotChecked...)
}
