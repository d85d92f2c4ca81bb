package kops

import (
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

// evictionLists are the kubelet's lists of pairs, with what stands between key and value. As flags, which they were up to kOps
// 1.35, they could have empty entries.
var evictionLists = []struct{ field, separator string }{
	{"evictionHard", "<"}, {"evictionSoft", "<"}, {"evictionSoftGracePeriod", "="}, {"evictionMinimumReclaim", "="},
}

func findMalformedEvictionLists(s subject) (specFields []match) {
	for _, kubelet := range append(s.clusterAndGroupFields("kubelet"), s.field("masterKubelet")) {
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
