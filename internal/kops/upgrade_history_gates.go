package kops

import (
	_ "embed"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

//go:embed feature_gates.txt
var featureGateChanges string

// removedFeatureGates returns the changes after which a component does not start with a feature gate. A gate that is off is named
// when Kubernetes locks it, and not again.
func removedFeatureGates() (changes []Change) {
	locked := map[string]bool{}
	for line := range strings.Lines(featureGateChanges) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		words := strings.Fields(line)
		version, verb, names := words[0], words[1], words[2:]
		for _, name := range names {
			locked[name] = locked[name] || verb == "locks"
		}
		minor, _ := strconv.Atoi(strings.TrimPrefix(version, "1."))
		isRefused := func(name string, on bool) bool {
			return slices.Contains(names, name) && (locked[name] && !on) == (verb == "locks")
		}

		inFields := Change{
			kubernetes: minor, once: true, fix: removeFound, when: featureGatesWhere(isRefused),
			text:   fmt.Sprintf("Remove FIELD: Kubernetes %s %s the feature gate, and its component would not start.", version, verb),
			source: "https://kubernetes.io/docs/reference/command-line-tools-reference/feature-gates-removed/",
		}
		inScripts := inFields
		inScripts.fix, inScripts.inEditor, inScripts.when = nil, true, scriptedGatesWhere(isRefused)
		changes = append(changes, inFields, inScripts)
	}
	return changes
}

// isOn reports whether a feature gate is true in any spelling that the components accept.
func isOn(gate Field) bool {
	on, _ := strconv.ParseBool(gate.Text())
	return on
}

func isNotOn(gate Field) bool { return !isOn(gate) }

// featureGatesWhere finds the feature gates of every component that pass test.
func featureGatesWhere(test func(name string, on bool) bool) condition {
	return func(c Cluster) (found []place) {
		add := func(component Field, group string) {
			for name, f := range component.At("featureGates").Entries() {
				if test(name, isOn(f)) {
					found = append(found, place{group: group, path: component.At("featureGates").Path, entry: name})
				}
			}
		}
		for _, component := range []string{"kubelet", "masterKubelet", "kubeAPIServer", "kubeControllerManager", "kubeScheduler", "kubeProxy"} {
			add(c.field(component), "")
		}
		for _, g := range c.Spec.Groups {
			add(g.Spec.At("kubelet"), g.Name)
		}
		return found
	}
}

// removedFlags returns the changes after which a component does not start with a setting that kOps still passes on.
func removedFlags() (changes []Change) {
	for _, flag := range []struct {
		kubernetes int
		what       string
		when       condition
	}{
		{14, "plugin", admissionPlugins("Initializers")},
		{15, "flag", kubeletHas("allowPrivileged")},
		{19, "API version", runtimeConfigOf("auditregistration.k8s.io/v1alpha1")},
		{19, "flag", whenFieldSet("kubeAPIServer.auditDynamicConfiguration")},
		{20, "API version", runtimeConfigOf("settings.k8s.io/v1alpha1")},
		{20, "plugin", admissionPlugins("PodPreset")},
		{21, "API version", runtimeConfigOf("batch/v2alpha1")},
		{21, "plugin", admissionPlugins("DenyEscalatingExec", "DenyExecOnPrivileged")},
		{21, "flag", kubeletHas("enableCadvisorJsonEndpoints")},
		{22, "flag", whenFieldSet("kubeControllerManager.horizontalPodAutoscalerUseRestClients")},
		{23, "flag", kubeletHas("seccompProfileRoot")},
		{24, "flag", anyOf(kubeletHas("imagePullProgressDeadline"), whenFieldSet("kubeAPIServer.targetRamMb"))},
		{24, "flag", fieldsWhere(Field.IsSet, "kubeAPIServer.address", "kubeAPIServer.insecureBindAddress")},
		{27, "API version", runtimeConfigOf("resource.k8s.io/v1alpha1")},
		{27, "flag", whenFieldSet("kubeControllerManager.podEvictionTimeout")},
		{29, "API version", runtimeConfigOf("flowcontrol.apiserver.k8s.io/v1alpha1")},
		{30, "plugin", admissionPlugins("SecurityContextDeny")},
		{31, "API version", runtimeConfigOf("resource.k8s.io/v1alpha2")},
		{31, "plugin", admissionPlugins("PersistentVolumeLabel")},
		{31, "flag", fieldsWhere(Field.IsSet, "kubeControllerManager.horizontalPodAutoscalerDownscaleDelay", "kubeControllerManager.horizontalPodAutoscalerUpscaleDelay")},
	} {
		changes = append(changes, Change{
			kubernetes: flag.kubernetes, once: true, when: flag.when, fix: removeFound,
			text:   fmt.Sprintf("Remove FIELD: Kubernetes 1.%d removes the %s, and its component would not start.", flag.kubernetes, flag.what),
			source: changelog(flag.kubernetes),
		})
	}
	return changes
}
