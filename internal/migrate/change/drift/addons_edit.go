package drift

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
)

// A section is the part of the spec from which kOps renders a container, or a ConfigMap.
type section struct {
	path string
	// fields has the section's field for each flag, variable, key of a ConfigMap, resource such as requests.cpu, and the image.
	fields map[string]string
}

// addonSections are by the name of a container or a ConfigMap. They are from the templates in v1.35.1:upup/models/cloudup/resources/addons.
var addonSections = map[string]section{
	"coredns": {"kubeDNS", map[string]string{
		"Corefile": "externalCoreFile", "image": "coreDNSImage", "requests.cpu": "cpuRequest", "requests.memory": "memoryRequest", "limits.memory": "memoryLimit",
	}},
	"autoscaler":     {"kubeDNS", map[string]string{"image": "cpaImage"}},
	"node-local-dns": {"kubeDNS.nodeLocalDNS", map[string]string{"Corefile": "externalCoreFile"}},
	"node-cache":     {"kubeDNS.nodeLocalDNS", map[string]string{"image": "image", "requests.cpu": "cpuRequest", "requests.memory": "memoryRequest"}},
	"cluster-autoscaler": {"clusterAutoscaler", map[string]string{
		"image": "image", "requests.cpu": "cpuRequest", "requests.memory": "memoryRequest", "--expander": "expander",
		"--aws-use-static-instance-list": "awsUseStaticInstanceList", "--balance-similar-node-groups": "balanceSimilarNodeGroups",
		"--cordon-node-before-terminating": "cordonNodeBeforeTerminating", "--emit-per-nodegroup-metrics": "emitPerNodegroupMetrics",
		"--ignore-daemonsets-utilization": "ignoreDaemonSetsUtilization", "--max-node-provision-time": "maxNodeProvisionTime",
		"--new-pod-scale-up-delay": "newPodScaleUpDelay", "--scale-down-delay-after-add": "scaleDownDelayAfterAdd",
		"--scale-down-unneeded-time": "scaleDownUnneededTime", "--scale-down-unready-time": "scaleDownUnreadyTime",
		"--scale-down-utilization-threshold": "scaleDownUtilizationThreshold", "--skip-nodes-with-local-storage": "skipNodesWithLocalStorage",
		"--skip-nodes-with-custom-controller-pods": "skipNodesWithCustomControllerPods", "--skip-nodes-with-system-pods": "skipNodesWithSystemPods",
	}},
	"cilium-agent": {"networking.cilium", map[string]string{"requests.cpu": "cpuRequest", "requests.memory": "memoryRequest"}},
	"cilium-config": {"networking.cilium", map[string]string{
		"auto-direct-node-routes": "autoDirectNodeRoutes", "bpf-lb-sock": "bpfLBSock", "bpf-lb-sock-hostns-only": "bpfLBSockHostNSOnly",
		"cluster-id": "clusterID", "cluster-name": "clusterName", "cni-exclusive": "cniExclusive", "debug": "debug",
		"disable-endpoint-crd": "disableEndpointCRD", "enable-bpf-masquerade": "enableBPFMasquerade",
		"enable-endpoint-health-checking": "enableEndpointHealthChecking", "enable-ipv4-masquerade": "masquerade", "enable-l7-proxy": "enableL7Proxy",
		"enable-local-redirect-policy": "enableLocalRedirectPolicy", "enable-service-topology": "enableServiceTopology",
		"identity-change-grace-period": "identityChangeGracePeriod", "monitor-aggregation": "monitorAggregation",
		"preallocate-bpf-maps": "preallocateBPFMaps", "tofqdns-dns-reject-response-code": "toFQDNsDNSRejectResponseCode",
	}},
	"calico-config": {"networking.calico", map[string]string{"veth_mtu": "mtu"}},
	"calico-node": {"networking.calico", map[string]string{
		"requests.cpu": "cpuRequest", "FELIX_AWSSRCDSTCHECK": "awsSrcDstCheck", "FELIX_BPFEXTERNALSERVICEMODE": "bpfExternalServiceMode",
		"FELIX_BPFLOGLEVEL": "bpfLogLevel", "FELIX_CHAININSERTMODE": "chainInsertMode", "FELIX_IPTABLESBACKEND": "iptablesBackend",
		"FELIX_LOGSEVERITYSCREEN": "logSeverityScreen", "FELIX_PROMETHEUSGOMETRICSENABLED": "prometheusGoMetricsEnabled",
		"FELIX_PROMETHEUSMETRICSENABLED": "prometheusMetricsEnabled", "FELIX_PROMETHEUSMETRICSPORT": "prometheusMetricsPort",
		"FELIX_PROMETHEUSPROCESSMETRICSENABLED": "prometheusProcessMetricsEnabled", "FELIX_WIREGUARDENABLED": "wireguardEnabled",
		"IP_AUTODETECTION_METHOD": "ipv4AutoDetectionMethod", "IP6_AUTODETECTION_METHOD": "ipv6AutoDetectionMethod",
	}},
	"aws-node":          {"networking.amazonVPC", map[string]string{"image": "image", anyVariable: "env"}},
	"aws-vpc-cni-init":  {"networking.amazonVPC", map[string]string{"image": "initImage"}},
	"aws-eks-nodeagent": {"networking.amazonVPC", map[string]string{"image": "networkPolicyAgentImage"}},
	"aws-node-termination-handler": {"cloudProvider.aws.nodeTerminationHandler", map[string]string{
		"requests.cpu": "cpuRequest", "requests.memory": "memoryRequest", "limits.memory": "memoryLimit", "TAINT_NODE": "taintNode",
		"DELETE_SQS_MSG_IF_NODE_NOT_FOUND": "deleteSQSMsgIfNodeNotFound", "ENABLE_PROMETHEUS_SERVER": "prometheusEnable",
		"EXCLUDE_FROM_LOAD_BALANCERS": "excludeFromLoadBalancers", "POD_TERMINATION_GRACE_PERIOD": "podTerminationGracePeriod",
	}},
	"aws-cloud-controller-manager": {"cloudControllerManager", map[string]string{"image": "image", "requests.cpu": "cpuRequest", "--v": "logLevel"}},
	"metrics-server":               {"metricsServer", map[string]string{"image": "image"}},
	"ebs-plugin":                   {"cloudProvider.aws.ebsCSIDriver", map[string]string{"--volume-attach-limit": "volumeAttachLimit"}},
}

// anyVariable is the key of a field that is a list of all variables.
const anyVariable = "*"

// editForAddon returns the edit of the spec that may give an add-on's manifest what somebody has edited in the cluster.
func (c Cluster) editForAddon(lost addondiff.Edit) (e Edit, ok bool) {
	name, settings := settingsOf(lost)
	s := addonSections[name]

	for _, key := range slices.Sorted(maps.Keys(settings)) {
		value := settings[key]
		switch {
		case key == "Corefile" && !isPublicCorefile(value):
			return e, false
		case key == "--nodes" && len(settings) == 1:
			return c.editOfSizes(value)
		case s.fields[key] != "":
			e.set = append(e.set, "spec."+s.path+"."+s.fields[key]+"="+strings.TrimRight(value, "\n"))
		case s.fields[anyVariable] != "" && slices.Contains(lost.Path, "env") && !secretKey.MatchString(key) && !redact.MayBeCredential(key, value):
			e.set = append(e.set, "spec."+s.path+"."+s.fields[anyVariable]+"="+key+"="+value)
		default:
			return e, false
		}
	}
	return e, len(e.set) > 0
}

// settingsOf returns the name of the container or the ConfigMap that was edited, and its new settings by the keys of [section.fields].
// There are none if the edit is of any other kind.
func settingsOf(lost addondiff.Edit) (name string, settings map[string]string) {
	path := lost.Path
	text, isText := lost.Today.(string)
	if lost.Object.Kind == "ConfigMap" && len(path) == 2 && isText {
		return lost.Object.Name, map[string]string{path.Last(): text}
	}

	at := slices.IndexFunc(path, func(key string) bool { return key == "containers" || key == "initContainers" })
	if at < 0 || at+2 >= len(path) {
		return "", nil
	}
	name, path = strings.Trim(path[at+1], "[]"), path[at+2:]

	variable, isMap := lost.Today.(map[string]any)
	if isMap && path[0] == "env" {
		text, isText = variable["value"].(string)
	}

	items, isList := lost.Today.([]any)
	switch {
	case isText && path[0] == "env":
		return name, map[string]string{strings.Trim(path[1], "[]"): text}
	case isText:
		return name, map[string]string{strings.TrimPrefix(path.String(), "resources."): text}
	case isList:
		settings = map[string]string{}
		for _, item := range items {
			flag, value, _ := strings.Cut(fmt.Sprint(item), "=")
			settings[flag] = value
		}
	}
	return name, settings
}

var groupSizes = regexp.MustCompile(`^(\d+):(\d+):(\S+)$`)

// editOfSizes returns the edit that gives an instance group the sizes of Cluster Autoscaler's flag --nodes.
func (c Cluster) editOfSizes(flag string) (e Edit, ok bool) {
	match := groupSizes.FindStringSubmatch(flag)
	if match == nil || c.Cloud == nil {
		return e, false
	}
	sizes, id := map[string]string{"minSize": match[1], "maxSize": match[2]}, match[3]

	inCloud, _ := lists.Find(c.Cloud.Groups, func(g cloud.Group) bool { return g.ID == id })
	group, found := lists.Find(c.Spec.Groups, func(g kops.InstanceGroup) bool { return g.Name == inCloud.Name })
	if !found {
		return e, false
	}

	e.group = group.Name
	for _, field := range []string{"minSize", "maxSize"} {
		if group.Spec.At(field).Text() != sizes[field] {
			e.set = append(e.set, "spec."+field+"="+sizes[field])
		}
	}
	return e, len(e.set) > 0
}
