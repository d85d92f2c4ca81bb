package drift

import (
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/unapplied"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
)

// The fields below spec from which kOps writes each file, as a manifest names them.
var (
	// v1.36.2:pkg/model/resources/nodeup.go, and BootConfig in pkg/apis/nodeup/config.go
	userDataSources      = []string{"egressProxy", "assets", "configBase", "api.loadBalancer", "cloudConfig.openstack"}
	groupUserDataSources = []string{"additionalUserData", "compressUserData"}

	// v1.36.2:pkg/apis/nodeup/config.go, NewConfig, and pkg/nodemodel/nodeupconfigbuilder.go, BuildConfig
	nodeConfigSources = []string{
		"kubernetesVersion", "kubelet", "kubeProxy", "containerd", "hooks", "fileAssets", "sysctlParameters", "packages", "ntp", "updatePolicy",
		"networking", "nonMasqueradeCIDR", "serviceClusterIPRange", "egressProxy", "dnsZone", "gossipConfig", "assets", "warmPool", "cloudConfig",
		"kubeDNS.nodeLocalDNS", "serviceAccountIssuerDiscovery.discoveryService",
	}
	controlPlaneConfigSources = []string{
		"kubeAPIServer", "kubeControllerManager", "kubeScheduler", "masterKubelet", "etcdClusters", "api", "additionalSans", "masterPublicName",
		"authentication", "authorization", "encryptionConfig", "clusterDNSDomain", "serviceAccountIssuerDiscovery", "addons",
	}
	groupConfigSources = []string{
		"kubelet", "nodeLabels", "taints", "containerd", "hooks", "fileAssets", "sysctlParameters", "packages", "volumeMounts", "updatePolicy", "warmPool",
	}

	// addonSources are by the beginning of an add-on's name (v1.36.2:upup/models/cloudup/resources/addons, and the conditions in
	// upup/pkg/fi/cloudup/bootstrapchannelbuilder).
	addonSources = map[string][]string{
		"authentication.":               {"authentication"},
		"aws-cloud-controller.":         {"cloudControllerManager", "egressProxy"},
		"aws-ebs-csi-driver.":           {"cloudConfig", "cloudLabels"},
		"aws-load-balancer-controller.": {"awsLoadBalancerController", "cloudLabels"},
		"azure-cloud-":                  {"cloudControllerManager", "cloudConfig"},
		"certmanager.":                  {"certManager"},
		"cluster-autoscaler.":           {"clusterAutoscaler"},
		"coredns.":                      {"kubeDNS"},
		"dns-controller.":               {"externalDns", "dnsControllerGossipConfig", "dnsZone", "egressProxy"},
		"eks-pod-identity-webhook.":     {"podIdentityWebhook", "iam.serviceAccountExternalPermissions"},
		"external-dns.":                 {"externalDns"},
		"gcp-":                          {"cloudControllerManager", "cloudConfig"},
		"hcloud-cloud-controller.":      {"cloudControllerManager"},
		"karpenter.":                    {"karpenter", "cloudLabels"},
		"kops-controller.":              {"useHostCertificates", "egressProxy"},
		"kube-dns.":                     {"kubeDNS"},
		"metrics-server.":               {"metricsServer"},
		"networking.":                   {"networking"},
		"node-problem-detector.":        {"nodeProblemDetector"},
		"node-termination-handler.":     {"nodeTerminationHandler"},
		"nodelocaldns.":                 {"kubeDNS"},
		"nvidia.":                       {"containerd.nvidiaGPU"},
		"openstack.":                    {"cloudControllerManager", "cloudConfig", "useHostCertificates"},
		"snapshot-controller.":          {"snapshotController"},
		"storage-":                      {"cloudConfig"},
	}
	// everyAddonSources select a manifest's variant, or give its service accounts IAM roles.
	everyAddonSources = []string{"kubernetesVersion", "serviceAccountIssuerDiscovery", "iam.useServiceAccountExternalPermissions"}
)

// isWrittenByAnEdit reports whether an unapplied edit of the spec is one from which kOps writes a file, or a template's user data.
func (c Cluster) isWrittenByAnEdit(file preview.Resource) bool {
	for _, edit := range c.Unapplied {
		if c.writes(edit, file) {
			return true
		}
	}
	return false
}

func (c Cluster) writes(edit unapplied.Change, file preview.Resource) bool {
	if group, ok := strings.CutPrefix(file.Name, "nodeupconfig-"); ok {
		return c.writesNodeConfig(edit, group)
	}
	if group, ok := strings.CutPrefix(file.Name, "nodeupscript-"); ok { // the user data of Karpenter's nodes
		return writesUserData(edit, group)
	}
	if addon, ok := strings.CutPrefix(file.Name, c.Name+"-addons-"); ok {
		return writesAddon(edit, addon)
	}

	switch {
	case strings.HasPrefix(file.Name, "manifests-etcdmanager-"):
		return editsCluster(edit, "etcdClusters", "egressProxy", "useHostCertificates")
	case strings.HasPrefix(file.Name, "manifests-channels-"):
		return editsCluster(edit, "addons", "egressProxy")
	case file.Type == templateTask, file.Type == "InstanceTemplate":
		group, _ := c.groupOf(file)
		return writesUserData(edit, group.Name)
	}
	return false
}

func writesUserData(edit unapplied.Change, group string) bool {
	return editsCluster(edit, userDataSources...) || editsGroup(edit, group, groupUserDataSources...)
}

func (c Cluster) writesNodeConfig(edit unapplied.Change, group string) bool {
	if editsCluster(edit, nodeConfigSources...) || editsGroup(edit, group, groupConfigSources...) {
		return true
	}
	return !c.isWorkerGroup(group) && editsCluster(edit, controlPlaneConfigSources...)
}

func (c Cluster) isWorkerGroup(name string) bool {
	for _, g := range c.Spec.Groups {
		if g.Name == name {
			return g.Spec.At("role").Text() == string(cluster.RoleNode)
		}
	}
	return false
}

func writesAddon(edit unapplied.Change, addon string) bool {
	if edit.Group != "" {
		addsGroup := edit.Field == "" && edit.Kind == unapplied.Added
		switch {
		case strings.HasPrefix(addon, "cluster-autoscaler."): // which lists the groups
			return addsGroup
		case strings.HasPrefix(addon, "karpenter."): // which has a node pool for each of its groups
			return addsGroup || editsGroup(edit, edit.Group, "kubelet", "nodeLabels", "taints")
		}
		return false
	}

	isChannel := addon == "bootstrap" // which gets an entry for each add-on that is turned on
	for prefix, sources := range addonSources {
		if (isChannel || strings.HasPrefix(addon, prefix)) && editsCluster(edit, sources...) {
			return true
		}
	}
	return editsCluster(edit, everyAddonSources...)
}

func editsCluster(edit unapplied.Change, fields ...string) bool {
	return editsGroup(edit, "", fields...)
}

// editsGroup reports whether an edit is about one of some fields below a group's spec, or about a part of one.
func editsGroup(edit unapplied.Change, group string, fields ...string) bool {
	if edit.Group != group {
		return false
	}

	path := strings.ReplaceAll(edit.Field, "[", ".") + "."
	return slices.ContainsFunc(fields, func(field string) bool { return strings.HasPrefix(path, "spec."+field+".") })
}
