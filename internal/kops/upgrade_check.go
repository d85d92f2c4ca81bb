package kops

import (
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

// Impact is what a release of kOps does with a spec that has a [SpecProblem].
type Impact int

// The kinds of problems.
const (
	// Refused means that kops update cluster fails.
	Refused Impact = iota + 1
	// Breaks means that kOps accepts the spec, but new nodes or add-ons do not work as before.
	Breaks
	// MayBreak means that they may break, and the spec does not tell.
	MayBreak
	// Changes means that the cluster works, but behaves differently.
	Changes
)

// Blocks reports whether a problem of this kind has to be fixed before the upgrade.
func (k Impact) Blocks() bool { return k == Refused || k == Breaks }

// SpecProblem is a difference between releases of kOps that affects a spec.
type SpecProblem struct {
	// ID names the difference, such as file-addon.
	ID string
	// Since is the release that introduced the difference.
	Since Release
	// IsNew is false if the version that last updated the cluster has the difference too.
	IsNew  bool
	Impact Impact
	// Group is the instance group that has the fields; empty for the Cluster object.
	Group string
	// Fields are paths in the v1alpha2 manifest. A difference that affects every cluster has none.
	Fields []string
	// Why says what happens, and Fix what to change. Each is a sentence without a final stop; Fix is empty if nothing has to.
	Why, Fix string
	// Edit are the flags of kops edit that make the change; none if it takes a decision.
	Edit []string
	// Roll is true if the cluster's present kOps has to apply the change, and replace the nodes, before the upgrade.
	Roll bool
	// Source is where kOps's repository shows the difference.
	Source string
}

// Where names the object and its fields.
func (p SpecProblem) Where() string {
	fields := strings.Join(p.Fields, ", ")
	if p.Group == "" {
		return fields
	}
	return "instance group " + p.Group + ": " + fields
}

// String returns where the problem is, and what happens.
func (p SpecProblem) String() string {
	if len(p.Fields) == 0 {
		return p.Why
	}
	return p.Where() + ": " + p.Why
}

// Same reports whether p and q are the same upgrade problem in the same object, perhaps found for another kOps release.
func (p SpecProblem) Same(q SpecProblem) bool { return p.ID == q.ID && p.Group == q.Group }

// EditCommand returns the command that changes the problem's object. Without flags in Edit it opens an editor.
func (p SpecProblem) EditCommand(t shell.Target) shell.Line {
	return EditorCommand(t, p.Group).Add("%s", p.Edit)
}

// UsesTerraform reports whether Terraform is known to apply the spec.
func (s Spec) UsesTerraform() bool {
	return s.AppliedByTerraform || s.Cluster.At("target", "terraform").IsSet()
}

// UpdateCommands is [Spec.UpdateCommandsOf] the latest patch of a release.
func (s Spec) UpdateCommands(t shell.Target, r Release) []shell.Line {
	return s.UpdateCommandsOf(t, r.LatestVersion())
}

// UpdateCommandsOf returns the commands with which a version of kOps applies the spec, and replaces no node.
func (s Spec) UpdateCommandsOf(t shell.Target, version string) []shell.Line {
	if !s.UsesTerraform() {
		return []shell.Line{s.WithOverrides(t).KopsUpdate().Add("--yes")}
	}
	commands := []shell.Line{t.KopsUpdate().Add("--target terraform --out .")}
	if PatchOf(version).Has(TerraformLacksAddresses) && s.Cluster.At("cloudProvider").Text() == aws {
		commands = append(commands, shell.Command("muster patch terraform . --yes"))
	}
	return append(commands, shell.Command("terraform apply"))
}

// CheckSpec is [CheckUpdate] for the latest patch of a release, and a cluster whose version of kOps is unknown.
func CheckSpec(s Spec, release Release) []SpecProblem {
	return CheckUpdate(s, "", release.LatestVersion())
}

// CheckUpdate returns the problems of a spec if a version of kOps updates it: the differences introduced from kOps 1.35 up to
// that version, one problem for each difference and object. last is the version that last updated the cluster, or empty.
//
// It does not check the DNS mode, the Kubernetes version ([Runs]) or operating systems
// ([OS.SupportedBy]).
func CheckUpdate(s Spec, last, version string) []SpecProblem {
	release, _ := ParseAnyRelease(version)
	updated := subject{Spec: s, version: version, release: release, last: PatchOf(last), next: PatchOf(version)}

	var all []SpecProblem
	for _, d := range differences() {
		if !d.isIn(updated.next) {
			continue
		}
		for _, m := range d.find(updated) {
			p := d.toUpgradeProblem(m, updated)
			if at := slices.IndexFunc(all, p.Same); at >= 0 {
				all[at].Fields, all[at].Edit = lists.Union(all[at].Fields, p.Fields), lists.Union(all[at].Edit, p.Edit)
			} else {
				all = append(all, p)
			}
		}
	}
	return all
}

// difference is one change between kOps releases, with the function that finds the fields it affects.
type difference struct {
	id    string
	since Release
	last  Release // the last release that has it; 0 if all later ones do
	// only, if set, selects the patches of those releases that have it. The problem then names the patch.
	only   func(Patch) bool
	impact Impact
	find   func(subject) []match
	why    string // continues "kOps 1.36 "
	fix    string
	roll   bool
	// source is a tag of kOps, a file and a line.
	source string
}

func (d difference) isIn(p Patch) bool {
	return p.Release().Has(Feature{d.since, d.last}) && (d.only == nil || d.only(p))
}

// withFault selects the patches that have a fault.
func withFault(f Fault) func(Patch) bool { return func(p Patch) bool { return p.Has(f) } }

// eachPatch selects all patches, for a difference whose details depend on the patch.
func eachPatch(Patch) bool { return true }

func (d difference) toUpgradeProblem(m match, s subject) SpecProblem {
	name := s.release.String()
	if d.only != nil {
		name = s.version
	}

	p := SpecProblem{
		ID: d.id, Since: d.since, IsNew: !d.isIn(s.last), Impact: d.impact, Group: m.group, Why: "kOps " + name + " " + d.why, Fix: d.fix + m.detail,
		Edit: m.edit, Roll: d.roll, Source: d.source,
	}
	if m.Path != "" {
		p.Fields = []string{m.Path}
	}
	return p
}
