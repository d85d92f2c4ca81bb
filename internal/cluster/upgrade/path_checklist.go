package upgrade

import (
	"fmt"
	"slices"

	"github.com/pelletier/go-toml/v2"
	"sigs.k8s.io/yaml"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

// Prerequisite is something to do before a stage.
type Prerequisite struct {
	Text string `json:"text"`
	// Source is TAG:PATH:LINE in kOps's repository, or a URL.
	Source string `json:"source"`
	// Commands make the change, and call kOps as kops-VERSION. Advice has none.
	Commands []string `json:"commands,omitempty"`
	// Notes say what to change if a command opens an editor.
	Notes []string `json:"notes,omitempty"`

	script shell.Script
}

func newPrerequisite(text, source string, script shell.Script) Prerequisite {
	return Prerequisite{Text: text, Source: source, Commands: commandsOf(script), Notes: script.Notes, script: script}
}

// Lines returns the commands as they are pasted.
func (p Prerequisite) Lines() []string { return p.script.Lines() }

// A traveler follows a path. It has the cluster as it is after the stages so far, and the changes that it has not reached yet, so that
// each is listed once, at the last possible stage.
type traveler struct {
	Start
	at                kops.Versions
	kubernetesVersion string // with its patch
	changes           []kops.Change
	images            []Image
	// keepsHealthCheck is true while no update may change the API's Classic Load Balancer.
	keepsHealthCheck bool
	// downgrades is true until the first update, if a newer kOps has updated the cluster.
	downgrades bool
	// hasStarted is true after the first stage, and hasMigrated after the migration.
	hasStarted, hasMigrated bool
	reported                []kops.SpecProblem
}

func newTraveler(start Start, at kops.Versions) *traveler {
	t := &traveler{Start: start, at: at, kubernetesVersion: humanize.Short(start.Cluster.KubernetesVersion), changes: kops.History(), images: start.Images()}
	t.keepsHealthCheck = t.cluster().FailsClassicHealthCheck()

	last, err := kops.ParseAnyRelease(start.KopsVersion)
	t.downgrades = err == nil && last > at.Kops

	return t
}

func (t *traveler) cluster() kops.Cluster {
	minor, _ := t.Cluster.KubernetesMinor()
	return kops.Cluster{Name: t.Cluster.Name, Cloud: string(t.Cluster.Cloud), Kubernetes: minor, Spec: t.Spec, Parsers: parsers}
}

// parsers are the libraries with which Kubernetes and containerd read their files.
var parsers = kops.Parsers{
	YAML:       func(data []byte, into any) error { return yaml.Unmarshal(data, into) },
	StrictYAML: func(data []byte, into any) error { return yaml.UnmarshalStrict(data, into) },
	TOML:       toml.Unmarshal,
}

// editor returns the release that edits the spec before a stage. It is the cluster's own, since kops edit validates the whole spec.
func (t *traveler) editor() kops.Release {
	return max(t.at.Kops, kops.Release(t.at.Kubernetes), kops.OldestReleaseWithUpgradePath)
}

// shellOf returns the target whose commands run a release by its version.
func (t *traveler) shellOf(r kops.Release) shell.Target {
	return t.Shell.WithKops(shell.KopsOfVersion(t.kopsPatch(r)))
}

// prepare returns what to do before the stage to some versions, and what its commands have to add. The stage also makes the changes
// that the release upTo needs, which saves that one a replacement of the nodes.
func (t *traveler) prepare(to kops.Versions, upTo kops.Release) (due []Prerequisite, additions []kops.AfterUpdate) {
	due = t.prepareImages(to, upTo) // first, since kops edit cluster looks up every image
	for _, advice := range kops.RaiseEtcd(t.cluster(), to) {
		due = append(due, t.follow(advice, to.Kops))
	}

	// The stage's kOps edits last, when it accepts the rest of the spec.
	var withNewKops []kops.Advice
	var adviceOnly []Prerequisite
	for _, change := range t.takeDue(to) {
		advice, applies := change.Advice(t.cluster())
		additions = append(additions, advice.AfterUpdate)
		switch {
		case !applies:
		case advice.WithNewKops:
			withNewKops = append(withNewKops, advice)
		case len(advice.Edits)+len(advice.InEditor) == 0:
			adviceOnly = append(adviceOnly, t.follow(advice, to.Kops))
		default:
			due = append(due, t.follow(advice, to.Kops))
		}
	}

	due = append(due, t.recentDifferences(upTo)...)
	for _, advice := range withNewKops {
		due = append(due, t.follow(advice, to.Kops))
	}

	return slices.Concat(adviceOnly, t.newerAddons(to.Kops), t.skippedCilium(to.Kops), t.skippedOnGCE(to.Kops), t.machinesOfTerraform(), due), additions
}

// takeDue removes the changes that the stage to some versions reaches, and returns them.
func (t *traveler) takeDue(to kops.Versions) (due []kops.Change) {
	var later []kops.Change
	for _, change := range t.changes {
		if change.IsDue(t.at, to) {
			due = append(due, change)
		} else {
			later = append(later, change)
		}
	}

	t.changes = later
	return due
}

// follow returns some advice with its commands, and makes its edits in the traveler's spec. next is the stage's kOps.
func (t *traveler) follow(advice kops.Advice, next kops.Release) Prerequisite {
	release := t.editor()
	if advice.WithNewKops {
		release = next
	}

	script := t.Spec.EditScript(t.shellOf(release), release, advice.Edits...)
	for _, group := range advice.InEditor {
		script.Commands = append(script.Commands, kops.EditorCommand(t.shellOf(release), group))
	}
	t.Spec = t.Spec.With(advice.Edits...)

	return newPrerequisite(advice.Text, advice.Source, script.Then(t.replaceScript(release, advice.Replace)))
}

// recentDifferences returns the spec's problems that [kops.CheckSpec] says block an upgrade to a release.
func (t *traveler) recentDifferences(to kops.Release) (due []Prerequisite) {
	for _, p := range kops.CheckSpec(t.Spec, to) {
		if !p.Impact.Blocks() || p.Since <= t.at.Kops || slices.ContainsFunc(t.reported, p.Same) {
			continue
		}
		t.reported = append(t.reported, p)

		script := shell.Script{Commands: []shell.Line{p.EditCommand(t.shellOf(t.editor()))}}
		if p.Roll && t.hasMigrated { // before the migration, the stage replaces the nodes in time
			script = script.Then(t.replaceScript(t.editor(), kops.AllNodes))
		}
		due = append(due, newPrerequisite(fmt.Sprintf("%s. %s.", p, humanize.Capitalize(p.Fix)), p.Source, script))
	}

	return due
}

// skippedCilium warns of a stage in which kOps skips a minor version of Cilium. No path avoids that: no release of kOps has
// Cilium 1.14 or 1.17.
func (t *traveler) skippedCilium(to kops.Release) []Prerequisite {
	was, will := kops.DefaultCilium(t.at.Kops), kops.DefaultCilium(to)
	if !t.Spec.Cluster.At("networking", "cilium").IsSet() || was == 0 || will <= was+1 {
		return nil
	}
	return []Prerequisite{{
		Text:   fmt.Sprintf("Try this stage on a test cluster: kOps takes Cilium from 1.%d to 1.%d, and Cilium tests only upgrades by one minor version.", was, will),
		Source: "https://docs.cilium.io/en/stable/operations/upgrade/",
	}}
}

// skippedOnGCE explains the stage that goes past the releases with which no gossip worker joins.
func (t *traveler) skippedOnGCE(to kops.Release) []Prerequisite {
	broken := kops.NoGossipJoinOnGCE
	if !t.losesWorkersWith(broken.First()) || broken.EndedBefore(t.at.Kops) || !broken.EndedBefore(to) {
		return nil
	}
	return []Prerequisite{{
		Text:   fmt.Sprintf("Use no kOps from %s up to this one, and try this stage on a test cluster: on GCE no gossip worker joins with %[1]s to 1.34.2, or with 1.35.0.", broken.First()),
		Source: "https://github.com/kubernetes/kops/pull/18307",
	}}
}
