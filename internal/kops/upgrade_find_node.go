package kops

import (
	"regexp"
	"slices"
	"strings"
)

// InotifyWatches limits how many files the processes of one user can watch. KeptSysctl is its value up to kOps 1.35
// (v1.35.1:nodeup/pkg/model/sysctls.go:118). Without it, Linux allows 1% of the memory for watches (fs/notify/inotify/inotify_user.c),
// which is about 30,000 on a node with 4 GiB.
const (
	InotifyWatches = "fs.inotify.max_user_watches"
	KeptSysctl     = InotifyWatches + "=524288"
)

// IsInotifyWatches reports whether an entry of spec.sysctlParameters sets [InotifyWatches], in any spelling of sysctl.conf.
func IsInotifyWatches(entry string) bool {
	return inotifyWatchesLine.MatchString(entry)
}

var inotifyWatchesLine = regexp.MustCompile(`(?m)^\s*-?fs[./]inotify[./]max_user_watches\s*=`)

func hasInotifyWatches(sysctls match) bool {
	return slices.ContainsFunc(sysctls.Items(), func(f Field) bool { return IsInotifyWatches(f.Text()) })
}

// findLostInotifyWatches names a field only if the step that sets DNS mode None cannot keep the value: if there is no such step, or if
// the cluster's entry would override that of an instance group (v1.36.2:pkg/apis/nodeup/config.go:417).
func findLostInotifyWatches(s subject) []match {
	ofCluster := s.field("sysctlParameters")
	if hasInotifyWatches(ofCluster) {
		return nil
	}

	var lacking []match
	someHaveIt := false
	for _, g := range s.Groups {
		ofGroup := g.field("sysctlParameters")
		if hasInotifyWatches(ofGroup) {
			someHaveIt = true
		} else if g.role() != "Bastion" {
			lacking = append(lacking, ofGroup)
		}
	}

	switch {
	case someHaveIt:
		return lacking
	case s.field("topology", "dns", "type").Text() == "None":
		return []match{ofCluster}
	}
	return []match{{detail: ", as Muster's migration to None does for you"}}
}

// droppedPrograms are the programs that kOps 1.35 no longer installs, each with a part of its package's name on all systems.
var droppedPrograms = []struct {
	call        *regexp.Regexp
	packageName string
}{
	{regexp.MustCompile(`(?m)(^|[\s/=;|&(])brctl\s`), "bridge-utils"},
	{regexp.MustCompile(`(?m)(^|[\s/=;|&(])conntrack\s+(-[A-Z]|--(dump|delete|flush|count|stats|event))`), "conntrack"},
	{regexp.MustCompile(`(?m)(^|[\s/=;|&(])(un)?pigz(\s|$)`), "pigz"},
}

// findScriptsUsingDroppedPrograms finds the scripts that run one on the node itself. Pods have the programs of their images.
func findScriptsUsingDroppedPrograms(s subject) (scripts []match) {
	var installed strings.Builder
	for _, packages := range s.clusterAndGroupFields("packages") {
		for _, p := range packages.Items() {
			installed.WriteString(p.Text() + " ")
		}
	}

	for _, at := range [][2]string{{"hooks", "manifest"}, {"fileAssets", "content"}, {"additionalUserData", "content"}} {
		for _, list := range s.clusterAndGroupFields(at[0]) {
			for _, item := range list.Items() {
				script := match{Field: item.At(at[1]), group: list.group}
				for _, p := range droppedPrograms {
					scripts = append(scripts, script.when(p.call.MatchString(script.Text()) && !strings.Contains(installed.String(), p.packageName))...)
				}
			}
		}
	}

	return scripts
}
