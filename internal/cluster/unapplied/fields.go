package unapplied

import (
	"regexp"
	"slices"
	"strings"
)

// ignored are the fields that differ without an edit, or whose edit is part of a migration.
var ignored = setOf(
	// A migration edits these itself.
	withPrefix("spec.", "topology.dns api.loadBalancer.class"),
	// kOps extends or replaces these (v1.36.2:upup/pkg/fi/cloudup/defaults.go, PerformAssignments).
	withPrefix("spec.", "egressProxy.excludes"),
	// kOps accepts and drops these, so they stay in a spec that an earlier release wrote (v1.35.1:pkg/apis/kops/v1alpha2, fields
	// with conversion-gen=false).
	withPrefix("spec.", `masterInternalName configStore topology.masters topology.nodes topology.bastion.idleTimeoutSeconds kubeDNS.image
		kubeDNS.replicas externalDns.disable etcdClusters[].enableEtcdTLS etcdClusters[].enableTLSAuth networking.calico.majorVersion
		networking.flannel.disableTxChecksumOffloading networking.canal.disableTxChecksumOffloading`),
	withPrefix("spec.networking.cilium.", `accessLog agentLabels allowLocalhost autoIpv6NodeRoutes bpfRoot containerRuntime
		containerRuntimeEndpoint debugVerbose device disableConntrack disableIpv4 disableK8sServices enableTracing envoyLog
		ipv4ClusterCidrMaskSize ipv4Node ipv4Range ipv4ServiceRange ipv6ClusterAllocCidr ipv6Node ipv6Range ipv6ServiceRange k8sApiServer
		k8sKubeconfigPath keepBpfTemplates keepConfig labelPrefixFile labels lb libDir logDriver logOpt logstash logstashAgent
		logstashProbeTimer nat46Range pprof prefilterDevice prometheusServeAddr restore singleClusterRoute socketPath stateDir
		tracePayloadlen enableipv6 enableipv4 containerRuntimeLabels removeCbrBridge restartPods reconfigureKubelet
		nodeInitBootstrapFile cniBinPath`),
	// kOps drops these when it copies the spec (v1.36.2:pkg/apis/kops, fields with json:"-").
	withPrefix("spec.", `containerRuntime docker kubelet.dockerDisableSharedPID masterKubelet.dockerDisableSharedPID
		cloudConfig.awsEBSCSIDriver.enabled`),
	// kOps sorts this list.
	withPrefix("spec.", "kubeAPIServer.oidcRequiredClaim"),
)

// withoutDefault are fields that kOps never fills in: if the completed spec has one, the spec had it.
var withoutDefault = setOf(withPrefix("spec.", `additionalNetworkCIDRs additionalPolicies additionalSans addons assets awsLoadBalancerController
	certManager cloudLabels clusterAutoscaler egressProxy encryptionConfig externalPolicies fileAssets gossipConfig dnsControllerGossipConfig
	hooks karpenter kubernetesApiAccess metricsServer nodePortAccess nodeProblemDetector podIdentityWebhook rollingUpdate
	serviceAccountIssuerDiscovery snapshotController sshAccess sshKeyName sysctlParameters warmPool api.loadBalancer.sslCertificate
	api.loadBalancer.additionalSecurityGroups containerd.configOverride containerd.configAdditions containerd.registryMirrors
	iam.serviceAccountExternalPermissions kubelet.maxPods kubelet.kubeReserved kubelet.systemReserved topology.bastion`))

// freeMaps are the maps of withoutDefault whose keys the operator chooses.
var freeMaps = []string{"spec.additionalPolicies.", "spec.cloudLabels.", "spec.externalPolicies."}

var itemName = regexp.MustCompile(`\[[^]]*\]`)

func isExcludedFromComparison(field string) bool {
	if strings.Contains(field, "[") {
		field = itemName.ReplaceAllString(field, "[]")
	}
	return ignored[field]
}

func hasNoKopsDefault(field string) bool {
	return withoutDefault[field] || slices.ContainsFunc(freeMaps, func(prefix string) bool { return strings.HasPrefix(field, prefix) })
}

// isChoice reports whether an object selects something even if it is empty, as spec.networking.calico does.
func isChoice(field string) bool {
	return slices.Contains([]string{"spec.networking", "spec.authorization", "spec.authentication"}, field[:max(strings.LastIndex(field, "."), 0)])
}

var (
	// publicField matches the fields whose values are shown. Any other string may be a credential.
	publicField = regexp.MustCompile(`(?i)(version|image|type|class|provider|cidr|request|limit|mode|size|level|pods)$`)
	// userDefinedKeys matches the fields below which the operator chooses the keys, so a key does not show whether its
	// value is a secret.
	userDefinedKeys = regexp.MustCompile(`(?i)\.(env|\w*labels|\w*annotations|configAdditions|environment)\b`)
	plainValue      = regexp.MustCompile(`^[\w./:+*,-]{0,120}$`)
)

func isValueSafeToShow(field, value string) bool {
	return value == "" || value == "true" || value == "false" ||
		publicField.MatchString(field) && !userDefinedKeys.MatchString(field) && plainValue.MatchString(value)
}

func withPrefix(prefix, spaceSeparatedNames string) (fields []string) {
	for name := range strings.FieldsSeq(spaceSeparatedNames) {
		fields = append(fields, prefix+name)
	}
	return fields
}

func setOf(lists ...[]string) map[string]bool {
	set := map[string]bool{}
	for _, field := range slices.Concat(lists...) {
		set[field] = true
	}
	return set
}
