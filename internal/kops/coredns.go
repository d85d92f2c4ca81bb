package kops

import (
	"slices"
	"strings"
)

// The labels of a Node's role. A control-plane node also has the first as a taint with the effect NoSchedule, and no value
// (v1.36.2:upup/pkg/fi/cloudup/populate_instancegroup_spec.go:296).
const (
	controlPlaneRoleKey = "node-role.kubernetes.io/control-plane"
	workerRoleKey       = "node-role.kubernetes.io/node"
)

// CoreDNSOnControlPlane returns the field that lets CoreDNS run on a control-plane node and answer from its /etc/hosts; "" if there is
// none (v1.36.2:upup/models/cloudup/resources/addons/coredns.addons.k8s.io/k8s-1.12.yaml.template:80 and 134).
func (s Spec) CoreDNSOnControlPlane() (field string) {
	dns := s.Cluster.At("kubeDNS")
	terms := dns.At("affinity", "nodeAffinity", "requiredDuringSchedulingIgnoredDuringExecution", "nodeSelectorTerms").Items()
	corefile := dns.At("externalCoreFile").Text()
	switch karpenter := s.Cluster.At("karpenter", "enabled"); {
	case corefile != "" && !strings.Contains(corefile, "/etc/hosts"), len(terms) > 0 && !slices.ContainsFunc(terms, admitsControlPlane):
		return ""
	case slices.ContainsFunc(dns.At("tolerations").Items(), toleratesControlPlane):
		return dns.At("tolerations").Path
	case karpenter.IsTrue(): // v1.36.2:upup/pkg/fi/cloudup/template_functions.go:470
		return karpenter.Path
	}
	return ""
}

// HasTokenIssuerAt reports whether the issuer of service account tokens is at the API's internal name, as it is by default
// (v1.36.3:pkg/model/components/discovery.go:49).
func (s Spec) HasTokenIssuerAt(internalName string) bool {
	if issuer := s.Cluster.At("kubeAPIServer", "serviceAccountIssuer").Text(); issuer != "" {
		return strings.Contains(issuer, "://"+internalName)
	}

	discovery := s.Cluster.At("serviceAccountIssuerDiscovery")
	return discovery.At("discoveryStore").Text() == "" && !discovery.At("discoveryService").IsSet()
}

func toleratesControlPlane(toleration Field) bool {
	key, effect := toleration.At("key").Text(), toleration.At("effect").Text()
	exists := toleration.At("operator").Text() == "Exists"
	return (effect == "" || effect == "NoSchedule") && (key == "" && exists || key == controlPlaneRoleKey && toleration.At("value").Text() == "")
}

// admitsControlPlane reports whether a term of a node selector may match a control-plane node, as far as the labels of roles show.
func admitsControlPlane(term Field) bool {
	return !slices.ContainsFunc(term.At("matchExpressions").Items(), func(e Field) bool {
		key, operator := e.At("key").Text(), e.At("operator").Text()
		return key == controlPlaneRoleKey && operator == "DoesNotExist" || key == workerRoleKey && (operator == "Exists" || operator == "In")
	})
}
