package kops

import (
	"net/url"
	"slices"
	"strings"
)

func findGCEGroupsWithoutZones(s subject) (specFields []match) {
	for _, g := range s.Groups {
		zones := g.field("zones")
		specFields = append(specFields, zones.when(s.isOnCloud(gce) && len(zones.Items()) == 0)...)
	}
	return specFields
}

func findCalicoWithoutVXLANOnAzure(s subject) (specFields []match) {
	mode := s.field("networking", "calico", "encapsulationMode")
	return mode.withUnset().when(s.isOnCloud(azure) && mode.Text() != "" && mode.Text() != "vxlan")
}

// azureURLWithoutAccount finds azureblob://CONTAINER/CLUSTER. With a folder between the two, the old form looks like the new one.
func azureURLWithoutAccount(s subject) []match {
	base := s.field("configBase")
	rest, isAzure := strings.CutPrefix(base.Text(), "azureblob://")
	return base.when(isAzure && strings.Count(strings.Trim(rest, "/"), "/") < 2)
}

// everyClusterOn returns an upgrade check that matches every cluster on cloud c, whatever else its spec has.
func everyClusterOn(c string) func(subject) []match {
	return func(s subject) []match { return match{}.when(s.isOnCloud(c)) }
}

func findKubernetesNewerThanKops(s subject) (specFields []match) {
	version := s.field("kubernetesVersion")
	return version.when(parseSemver(version.Text()).atLeast(1, int(s.release)+1))
}

func findAddonWithFileURL(s subject, addon match) (specFields []match) {
	isFile := func(addon Field) bool { return strings.HasPrefix(addon.At("manifest").Text(), "file://") }
	m := addon.at("manifest")
	// kops edit cannot remove one element of a list.
	if addons := s.field("addons"); !slices.ContainsFunc(addons.Items(), func(a Field) bool { return !isFile(a) }) {
		m = m.withKopsEditFlags(addons.withUnset().edit...)
	}
	return m.when(isFile(addon.Field))
}

// unsupportedFileRepository finds a URL that is not HTTP. kOps 1.37 also takes the object store of the cluster's own cloud
// (v1.37.0:pkg/apis/kops/validation/validation.go:797).
func unsupportedFileRepository(s subject) []match {
	m := s.field("assets", "fileRepository")
	u, err := url.Parse(m.Text())
	if err != nil || u.Host == "" {
		return m.when(m.IsSet())
	}
	cloud, objectStore := map[string]string{"s3": aws, "gs": gce, "azureblob": azure}[u.Scheme]
	supported := u.Scheme == "http" || u.Scheme == "https" || objectStore && s.isOnCloud(cloud) && s.release.Has(ObjectStoreRepository)
	return m.when(!supported)
}

func findKubeProxyWithCalicoBPF(s subject) (specFields []match) {
	proxy := s.field("kubeProxy", "enabled")
	return proxy.withSet("false").when(s.field("networking", "calico", "bpfEnabled").IsTrue() && !proxy.IsFalse())
}

func findOmittedAuthorization(s subject) (specFields []match) {
	m := s.field("authorization")
	return m.when(!m.At("rbac").IsSet() && !m.At("alwaysAllow").IsSet())
}

// pinnedAddons finds the pins of those add-ons whose manifests changed with their default version.
func pinnedAddons(s subject) []match {
	return findAny(isSet("awsLoadBalancerController", "version"), isSet("cloudConfig", "awsEBSCSIDriver", "version"), isSet("karpenter", "image"))(s)
}

const channelsBinary = "/opt/kops/bin/channels"

func findHooksUsingChannelsBinary(s subject) (specFields []match) {
	for _, hooks := range s.clusterAndGroupFields("hooks") {
		for _, hook := range hooks.Items() {
			unit := match{Field: hook.At("manifest"), group: hooks.group}
			specFields = append(specFields, unit.when(strings.Contains(unit.Text(), channelsBinary))...)
		}
	}
	return specFields
}
