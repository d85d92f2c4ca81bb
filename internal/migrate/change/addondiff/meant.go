package addondiff

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/addons"
)

// This file tells what a person has meant from what programs write by themselves.

// keysOfTools are those of the fields, labels and annotations that only programs write. Muster itself removes the last one while it keeps
// dns-controller.
var keysOfTools = []string{
	"caBundle", "deployment.kubernetes.io/revision", "deprecated.daemonset.template.generation", "kubernetes.io/change-cause",
	"kubectl.kubernetes.io/last-applied-configuration", "kubectl.kubernetes.io/restartedAt", addons.ManagedByLabel,
}

// marksOfTools begin the keys with which deployment tools, dashboards and backups mark an object as theirs, or restart its pods.
var marksOfTools = []string{
	"app.kubernetes.io/instance", "applyset.kubernetes.io/", "argocd.argoproj.io/", "cattle.io/", "config.k8s.io/", "field.cattle.io/",
	"helm.toolkit.fluxcd.io/", "kapp.k14s.io/", "kustomize.toolkit.fluxcd.io/", "meta.helm.sh/", "objectset.rio.cattle.io/", "pulumi.com/",
	"reloader.stakater.com/last-reloaded-from", "[STAKATER_", "velero.io/",
}

// retiredKeys are the labels and annotations of older manifests that have no effect any more (v1.21.5:upup/models/cloudup/resources/addons,
// and pkg/model/components/addonmanifests/remap.go).
var retiredKeys = []string{
	"addon.kops.k8s.io/version", "addonmanager.kubernetes.io/mode", "kubernetes.io/cluster-service",
	"scheduler.alpha.kubernetes.io/critical-pod", "scheduler.alpha.kubernetes.io/tolerations", "seccomp.security.alpha.kubernetes.io/pod",
}

// isWrittenByTools reports whether the value of a key is never a person's. today is its value in today's manifest.
func isWrittenByTools(key string, today any) bool {
	if slices.Contains(keysOfTools, key) {
		return true
	}

	for _, prefix := range marksOfTools {
		if strings.HasPrefix(key, prefix) {
			return true
		}
	}
	return today == nil && slices.Contains(retiredKeys, key)
}

// withoutWhatToolsWrite returns a copy of a value that no manifest has, without the members for which [isWrittenByTools] holds.
func withoutWhatToolsWrite(value any) any {
	members, isMap := value.(map[string]any)
	if !isMap {
		return value
	}

	rest := map[string]any{}
	for key, member := range members {
		if !isWrittenByTools(key, nil) {
			rest[key] = withoutWhatToolsWrite(member)
		}
	}
	return rest
}

// wasCreatedByHand tells a copy that a person has made, such as with kubectl expose, from what kOps or a controller has created.
func (a Addon) wasCreatedByHand(id ID, o Object) bool {
	managers := managersOf(o)
	if o.at("metadata", "ownerReferences") != nil || managers.includeKops() {
		return false
	}

	// Until kOps 1.22, kubectl apply created the objects, and nothing pruned them. Those manifests have an empty creationTimestamp, which
	// no copy of a live object has (v1.21.5:upup/pkg/fi/cloudup/tests/bootstrapchannelbuilder/simple).
	wouldBeGone := a.Applied && Manifest{Addon: a.Addon}.prunes(id, o)
	if !wouldBeGone && o.wasAppliedFromAManifestOfKops() {
		return false
	}

	return slices.ContainsFunc(managers, manager.isPerson)
}

func (o Object) wasAppliedFromAManifestOfKops() bool {
	applied := o.lastApplied()
	created, hasKey := asMap(applied["metadata"])["creationTimestamp"]
	return hasKey && created == nil && applied.Addon() != ""
}

// lastApplied returns the object that kubectl apply was last given for a live one; nil if there is none.
func (o Object) lastApplied() (applied Object) {
	annotation := o.text("metadata", "annotations", "kubectl.kubernetes.io/last-applied-configuration")
	if json.Unmarshal([]byte(annotation), &applied) != nil {
		return nil
	}
	return applied
}

// loggingFlag matches the flags that only change what a program logs.
var loggingFlag = regexp.MustCompile(`^--?(v|vmodule|(also)?log[a-z_-]*|stderrthreshold)(=|$)|^\d+$`)

// wouldBeMissed reports whether an edit has given an add-on work or data of the operator's, which ends with the add-on. Any other edit
// only changes how the add-on runs, such as its resources, its image or its permissions.
func (e Edit) wouldBeMissed() bool {
	if e.Today == nil {
		return false
	}

	last := e.Path.Last()
	isContainer := len(e.Path) > 1 && e.Path[len(e.Path)-2] == "containers"
	switch {
	case isContainer, e.Path[0] == "data", e.Path[0] == "binaryData":
		return true
	case last == "subjects":
		return !isEmpty(e.Today)
	case last == "args", last == "command":
		flags, _ := e.Today.([]any)
		return slices.ContainsFunc(flags, func(flag any) bool { return !loggingFlag.MatchString(fmt.Sprint(flag)) })
	}
	return false
}
