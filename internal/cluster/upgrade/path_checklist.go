package upgrade

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

// Prerequisite is something to do before a stage.
type Prerequisite struct {
	Text string `json:"text"`
	// Source is TAG:PATH:LINE in kOps's repository, or a URL.
	Source string `json:"source"`
}

// checklist has the changes that a path has not reached yet, so that each is listed once, at the last possible stage.
type checklist struct {
	start   Start
	changes []kops.Change
	systems map[string]kops.OS // by instance group, after the stages so far
}

// newChecklist returns the changes in kOps to prepare for, which takeDue hands out to the stages of an upgrade path.
func newChecklist(start Start) *checklist {
	return &checklist{start: start, changes: kops.History(), systems: start.Systems()}
}

// takeDue returns what to do before an upgrade stage, and removes it from the checklist. last marks the final stage.
func (c *checklist) takeDue(from, to kops.Versions, last bool) []Prerequisite {
	due := c.replaceImages(from.Kops, to, last)
	minor, _ := c.start.Cluster.KubernetesMinor()
	cluster := kops.Cluster{Name: c.start.Cluster.Name, Shell: c.start.Shell.WithKops(shell.KopsOfVersion(c.start.kopsPatch(to.Kops))), Cloud: string(c.start.Cluster.Cloud), Kubernetes: minor, Spec: c.start.Spec}
	c.changes = slices.DeleteFunc(c.changes, func(change kops.Change) bool {
		if !change.IsDue(from, to) {
			return false
		}
		if text, source := change.Advice(cluster); text != "" {
			due = append(due, Prerequisite{Text: text, Source: source})
		}
		return true
	})
	return slices.Concat(due, c.recentDifferences(from.Kops, to.Kops), c.skippedCilium(from.Kops, to.Kops), c.skippedOnGCE(from.Kops, to.Kops))
}

// recentDifferences returns the spec's problems that [kops.CheckSpec] says block an upgrade from one kOps release to the other.
func (c *checklist) recentDifferences(from, to kops.Release) (due []Prerequisite) {
	for _, p := range kops.CheckSpec(c.start.Spec, to) {
		if p.Impact.Blocks() && p.Since > from {
			due = append(due, Prerequisite{Text: fmt.Sprintf("%s; %s.", p, p.Fix), Source: p.Source})
		}
	}
	return due
}

// replaceImages returns the images to replace while still on kOps from, because the stage's kOps cannot boot them. The
// last stage also replaces the systems that the migration's kOps cannot boot, which saves one more rolling update.
func (c *checklist) replaceImages(from kops.Release, stage kops.Versions, last bool) (due []Prerequisite) {
	to := stage.Kops
	if last {
		to = max(to, kops.MigrationRelease)
	}
	boots := func(os kops.OS) bool {
		_, until, known := os.Releases()
		return known && until >= to
	}
	var dropped []kops.OS
	groups := map[kops.OS][]string{}
	for _, name := range slices.Sorted(maps.Keys(c.systems)) {
		os := c.systems[name]
		if boots(os) && (os.RunsContainerd(2, 1) || !c.installsContainerd21(stage)) {
			continue
		}
		if groups[os] == nil {
			dropped = append(dropped, os)
		}
		groups[os] = append(groups[os], name)
	}
	for _, os := range dropped {
		successor := c.successor(os, max(from, kops.OldestReleaseWithUpgradePath))
		for _, name := range groups[os] {
			c.systems[name] = successor
		}
		why, source := fmt.Sprintf("kOps %s cannot boot %s", to, os), "v1.36.2:util/pkg/distributions/identify.go"
		if boots(os) {
			why = fmt.Sprintf("kOps %s installs containerd 2.1 or later, which needs a newer glibc than %s has", stage.Kops, os)
			source = "v1.34.0:pkg/model/components/containerd.go"
		}
		due = append(due, Prerequisite{
			Text:   fmt.Sprintf("Change spec.image of %s to %s: %s.", describeGroups(groups[os], len(c.start.Cluster.Groups)), successor, why),
			Source: source,
		})
	}
	return due
}

// installsContainerd21 reports whether nodes get containerd 2.1 or later by default, and the spec leaves it at that.
func (c *checklist) installsContainerd21(v kops.Versions) bool {
	containerd := c.start.Spec.Cluster.At("containerd")
	chosen := containerd.At("version").IsSet() || containerd.At("packages").IsSet() || containerd.At("skipInstall").IsTrue()
	return !chosen && v.DefaultsToContainerd21()
}

// successor returns the newest system that a release can boot in place of another: of the same distribution if there is one
// that the migration's kOps supports too, else Ubuntu, which is kOps's default.
func (c *checklist) successor(old kops.OS, r kops.Release) kops.OS {
	for _, os := range kops.SuccessorSystems() {
		breaksCNI := os == kops.OS{Distribution: kops.Ubuntu, Version: "22.04"} && !r.Has(kops.AmazonVPCOnUbuntu2204) && c.start.Spec.Cluster.At("networking", "amazonvpc").IsSet()
		if os.SupportedBy(r) && !breaksCNI && (os.Distribution == old.Distribution || os.Distribution == kops.Ubuntu) {
			return os
		}
	}
	return kops.OS{Distribution: kops.Ubuntu, Version: "20.04"}
}

func describeGroups(names []string, groupsInCluster int) string {
	switch len(names) {
	case 1:
		return "instance group " + names[0]
	case groupsInCluster:
		return "every instance group"
	}
	return "instance groups " + strings.Join(names, ", ")
}

// skippedCilium warns of a stage in which kOps skips a minor version of Cilium. No path avoids that: no release of kOps has
// Cilium 1.14 or 1.17.
func (c *checklist) skippedCilium(from, to kops.Release) []Prerequisite {
	was, will := kops.DefaultCilium(from), kops.DefaultCilium(to)
	if !c.start.Spec.Cluster.At("networking", "cilium").IsSet() || was == 0 || will <= was+1 {
		return nil
	}
	return []Prerequisite{{
		Text:   fmt.Sprintf("Try this stage on a test cluster: kOps takes Cilium from 1.%d to 1.%d, and Cilium tests only upgrades by one minor version.", was, will),
		Source: "https://docs.cilium.io/en/stable/operations/upgrade/",
	}}
}

// skippedOnGCE explains the stage that goes past the releases with which no gossip worker joins.
func (c *checklist) skippedOnGCE(from, to kops.Release) []Prerequisite {
	broken := kops.NoGossipJoinOnGCE
	if !c.start.losesWorkersWith(broken.First()) || broken.EndedBefore(from) || !broken.EndedBefore(to) {
		return nil
	}
	return []Prerequisite{{
		Text:   fmt.Sprintf("Use no kOps from %s up to this one, and try this stage on a test cluster: on GCE no gossip worker joins with %[1]s to 1.34.2, or with 1.35.0.", broken.First()),
		Source: "https://github.com/kubernetes/kops/pull/18307",
	}}
}
