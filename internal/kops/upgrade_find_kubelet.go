package kops

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

func findPodInfraContainerImage(s subject) (specFields []match) {
	for _, kubelet := range []string{"kubelet", "masterKubelet"} {
		m := s.field(kubelet, "podInfraContainerImage")
		specFields = append(specFields, m.withUnset().when(m.Text() != "")...)
	}
	return specFields
}

func findGroupPodInfraContainerImage(_ subject, g InstanceGroup) (specFields []match) {
	m := g.field("kubelet", "podInfraContainerImage")
	return m.when(m.Text() != "")
}

// kubeletSections returns every kubelet section of the cluster and its instance groups.
func (s subject) kubeletSections() []match {
	return append(s.clusterAndGroupFields("kubelet"), s.field("masterKubelet"))
}

// findClusterDNSLists finds the values of clusterDNS that have several addresses, and that some node gets. A group's own value takes the
// place of the cluster's, and the control plane has masterKubelet in place of kubelet
// (v1.36.3:upup/pkg/fi/cloudup/populate_instancegroup_spec.go:252).
func findClusterDNSLists(s subject) []match {
	groups := s.Groups
	if len(groups) == 0 {
		groups = []InstanceGroup{{}}
	}

	var all []match
	for _, g := range groups {
		for _, m := range s.clusterDNSOf(g) {
			if strings.Contains(m.Text(), ",") {
				all = append(all, m.withSet(s.chooseDNSServer(m.Text())))
			}
		}
	}
	return all
}

// clusterDNSOf returns the field that the nodes of a group get. For a group without a role, it returns each one that they could get.
func (s subject) clusterDNSOf(g InstanceGroup) []match {
	own, ofWorkers, ofControlPlane := g.field("kubelet", "clusterDNS"), s.field("kubelet", "clusterDNS"), s.field("masterKubelet", "clusterDNS")

	switch {
	case g.role() == "Bastion":
		return nil
	case own.Text() != "":
		return []match{own}
	case g.role() == "":
		return []match{ofWorkers, ofControlPlane}
	case g.isControlPlane():
		return []match{ofControlPlane}
	}
	return []match{ofWorkers}
}

// chooseDNSServer returns the address of a list that is to stay: the first, unless that is a cache on the node which kOps does not run.
// Nothing shows that such a cache is on every node, since pods could fall back to the next address.
func (s subject) chooseDNSServer(list string) string {
	servers := strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })
	runsCache := s.field("kubeDNS", "nodeLocalDNS", "enabled").IsTrue()

	for _, server := range servers {
		if address, err := netip.ParseAddr(server); err == nil && (runsCache || !address.IsLinkLocalUnicast()) {
			return server
		}
	}
	return strings.TrimSpace(strings.Split(list, ",")[0])
}

// findJoinedKubeletEntries finds an entry with a comma in the lists and maps that were flags of the kubelet up to kOps 1.35.
func findJoinedKubeletEntries(s subject) (specFields []match) {
	for _, kubelet := range s.kubeletSections() {
		for _, name := range []string{"allowedUnsafeSysctls", "taints", "tlsCipherSuites", "featureGates", "kubeReserved", "systemReserved"} {
			m := kubelet.at(name)

			entries := m.Items()
			for _, value := range m.Entries() {
				entries = append(entries, value)
			}

			specFields = append(specFields, m.when(slices.ContainsFunc(entries, func(e Field) bool { return strings.Contains(e.Text(), ",") }))...)
		}
	}
	return specFields
}

// evictionLists are the kubelet's lists of pairs, with what stands between key and value. As flags, which they were up to kOps
// 1.35, they could have empty entries.
var evictionLists = []struct{ field, separator string }{
	{"evictionHard", "<"}, {"evictionSoft", "<"}, {"evictionSoftGracePeriod", "="}, {"evictionMinimumReclaim", "="},
}

func findMalformedEvictionLists(s subject) (specFields []match) {
	for _, kubelet := range s.kubeletSections() {
		for _, list := range evictionLists {
			m := kubelet.at(list.field)
			malformed := func(entry string) bool { return !strings.Contains(entry, list.separator) }
			specFields = append(specFields, m.when(m.Text() != "" && slices.ContainsFunc(strings.Split(m.Text(), ","), malformed))...)
		}
	}
	return specFields
}

// imageVolumesDisabled finds control-plane ImageVolume gates set to false. kOps overrides spec.kubelet's gate there.
func imageVolumesDisabled(s subject) (all []match) {
	kubelets := []match{s.field("masterKubelet")}
	for _, g := range s.Groups {
		kubelets = append(kubelets, g.field("kubelet").when(g.isControlPlane())...)
	}
	for _, kubelet := range kubelets {
		gate := kubelet.at("featureGates", "ImageVolume")
		enabled, err := strconv.ParseBool(gate.Text())
		all = append(all, gate.when(err == nil && !enabled)...)
	}
	return all
}
