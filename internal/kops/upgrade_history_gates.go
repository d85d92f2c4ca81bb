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
		changes = append(changes, Change{
			kubernetes: minor, once: true,
			when: featureGatesWhere(func(name string, on bool) bool {
				return slices.Contains(names, name) && (locked[name] && !on) == (verb == "locks")
			}),
			text:   fmt.Sprintf("Remove FIELD: Kubernetes %s %s the feature gate, and its component would not start.", version, verb),
			source: "https://kubernetes.io/docs/reference/command-line-tools-reference/feature-gates-removed/",
		})
	}
	return changes
}

// featureGatesWhere finds the feature gates of every component that pass test.
func featureGatesWhere(test func(name string, on bool) bool) condition {
	return func(c Cluster) (found []string) {
		add := func(component Field, suffix string) {
			for name, f := range component.At("featureGates").Entries() {
				if on, _ := strconv.ParseBool(f.Text()); test(name, on) {
					found = append(found, f.Path+suffix)
				}
			}
		}
		for _, component := range []string{"kubelet", "masterKubelet", "kubeAPIServer", "kubeControllerManager", "kubeScheduler", "kubeProxy"} {
			add(c.field(component), "")
		}
		for _, g := range c.Spec.Groups {
			add(g.Spec.At("kubelet"), " of instance group "+g.Name)
		}
		return found
	}
}

// removedFlags returns the changes after which a component does not start with a flag that kOps still passes on.
func removedFlags() (changes []Change) {
	for _, flag := range []struct {
		kubernetes int
		when       condition
	}{
		{19, whenFieldSet("kubeAPIServer.auditDynamicConfiguration")},
		{21, kubeletHas("enableCadvisorJsonEndpoints")},
		{22, whenFieldSet("kubeControllerManager.horizontalPodAutoscalerUseRestClients")},
		{23, kubeletHas("seccompProfileRoot")},
		{24, anyOf(kubeletHas("imagePullProgressDeadline"), fieldsWhere(Field.IsSet, "kubeAPIServer.experimentalEncryptionProviderConfig", "kubeAPIServer.targetRamMb"))},
		{27, whenFieldSet("kubeControllerManager.podEvictionTimeout")},
		{31, fieldsWhere(Field.IsSet, "kubeControllerManager.horizontalPodAutoscalerDownscaleDelay", "kubeControllerManager.horizontalPodAutoscalerUpscaleDelay")},
	} {
		changes = append(changes, Change{
			kubernetes: flag.kubernetes, once: true, when: flag.when,
			text:   fmt.Sprintf("Remove FIELD: Kubernetes 1.%d removes the flag, and its component would not start.", flag.kubernetes),
			source: fmt.Sprintf("https://github.com/kubernetes/kubernetes/blob/master/CHANGELOG/CHANGELOG-1.%d.md", flag.kubernetes),
		})
	}
	return changes
}
