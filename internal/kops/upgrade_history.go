package kops

import (
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/lists"
)

// Versions are a release of kOps and a minor version of Kubernetes.
type Versions struct {
	Kops       Release
	Kubernetes int
}

// Change is a change in kOps 1.19 to 1.35, or in their Kubernetes versions, that some clusters have to prepare for.
type Change struct {
	// kops and kubernetes are the versions from which the change is in effect; it needs both. 0 is any version.
	kops       Release
	kubernetes int
	// once: the change matters only in the stage that brings it. Otherwise it matters for as long as the condition holds.
	once bool
	when condition
	// text has FIELD for the fields that the condition found.
	text   string
	source string

	// A change with neither fix nor inEditor is advice. inEditor: the edit takes a decision, or kops edit has no flags for it.
	fix      fix
	inEditor bool
	// The other fields are those of [Advice].
	withNewKops bool
	replace     Nodes
	afterUpdate AfterUpdate
}

// Advice is what to do about a change in one cluster.
type Advice struct {
	Text string
	// Source is TAG:PATH:LINE in kOps's repository, or a URL.
	Source string
	// Edits make the change.
	Edits []Edit
	// InEditor has the objects that the operator has to edit: instance groups by name, and the cluster as "".
	InEditor []string
	// WithNewKops is true if only the stage's kOps knows the field. Otherwise the previous one edits, since it accepts the rest of the spec.
	WithNewKops bool
	// Replace has the nodes that have to be replaced with the edits before the stage.
	Replace Nodes
	// AfterUpdate is what the stage has to do besides its update.
	AfterUpdate AfterUpdate
}

// Nodes selects nodes to replace. The zero value selects none.
type Nodes int

// The selections of nodes.
const (
	ControlPlaneNodes Nodes = iota + 1
	AllNodes
)

// AfterUpdate is an addition to the commands of a stage. The zero value adds nothing.
type AfterUpdate int

// The additions to a stage.
const (
	// Prune deletes, after the rolling update, the cloud resources that the update has replaced.
	Prune AfterUpdate = iota + 1
	// UpdateAgain repeats the update and exports the kubeconfig, since only then does kOps know the API's new address.
	UpdateAgain
	// ApplyAgain repeats terraform apply.
	ApplyAgain
)

// History returns what clusters have to prepare for on their way to the releases that [CheckSpec] knows.
func History() []Change {
	return slices.Concat(classicBalancerChanges(), takenPaths(), requiredChanges(), pins(), stricterValidation(), removedFeatureGates(), removedFlags(),
		removedKubeletFlags(), movedFiles(), changedContents(), containerdChanges(), ignoredFields(), changedBehavior())
}

// IsDue reports whether the change matters for an upgrade between the given versions.
func (c Change) IsDue(from, to Versions) bool {
	return c.inEffect(to) && (!c.once || !c.inEffect(from))
}

// Advice returns what to do about the change in a cluster; ok is false if the cluster is not affected.
func (c Change) Advice(cluster Cluster) (_ Advice, ok bool) {
	found := lists.Union(nil, c.when(cluster)) // each once, though several instance groups share it
	if len(found) == 0 {
		return Advice{}, false
	}

	advice := Advice{
		Text: strings.ReplaceAll(c.text, "FIELD", describe(found)), Source: c.source,
		WithNewKops: c.withNewKops, Replace: c.replace, AfterUpdate: c.afterUpdate,
	}
	if c.fix != nil {
		advice.Edits = c.fix(cluster, found)
	}
	for _, p := range found {
		if c.inEditor && !p.isOutsideSpec {
			advice.InEditor = lists.Union(advice.InEditor, []string{p.group})
		}
	}

	return advice, true
}

// inEffect reports whether the versions of kOps and Kubernetes in v are new enough to have the change.
func (c Change) inEffect(v Versions) bool {
	return v.Kops >= c.kops && v.Kubernetes >= c.kubernetes
}

const (
	validationGo = ":pkg/apis/kops/validation/validation.go:"
	notesOf      = "v1.36.2:docs/releases/"
	removedAPIs  = "https://kubernetes.io/docs/reference/using-api/deprecation-guide/"
	replaceCNI   = " Replace FIELD with another CNI, such as Calico or Cilium; that interrupts the pod network. kOps leaves the old CNI's DaemonSet behind, so delete it " +
		"once the update has ended. Try this on a test cluster."
)

// requiredChanges are the settings that kOps refuses, or with which a component does not start.
func requiredChanges() []Change {
	return []Change{
		// etcd
		{kubernetes: 13, fix: removeFound, when: etcdFields(isEtcd2, "version"), source: "v1.19.3:pkg/model/components/etcd.go:69",
			text: "Move to etcd 3 by removing FIELD. The API is down meanwhile; see https://kops.sigs.k8s.io/etcd3-migration/."},
		{kops: 23, fix: removeFound, when: etcdFields(equalTo("Legacy"), "provider"), source: "v1.23.4" + validationGo + "1064",
			text: "Move to etcd-manager by removing FIELD. The API is down meanwhile; see https://kops.sigs.k8s.io/etcd3-migration/."},
		{fix: removeFound, when: etcdFields(Field.IsSet, "manager", "image"), source: "v1.35.2:pkg/model/components/etcdmanager/model.go:382",
			text: "Remove FIELD: kOps would keep that etcd-manager and ask it for newer etcd versions."},

		// Networking
		{kops: 19, inEditor: true, replace: AllNodes, when: whenFieldSet("networking.romana"), source: "v1.19.3" + validationGo + "646", text: "kOps 1.19 removes Romana." + replaceCNI},
		{kops: 23, inEditor: true, replace: AllNodes, when: whenFieldSet("networking.lyftvpc"), source: "v1.23.4" + validationGo + "813", text: "kOps 1.23 removes the Lyft CNI." + replaceCNI},
		{kubernetes: 23, inEditor: true, replace: AllNodes, when: whenFieldSet("networking.weave"), source: "v1.23.4" + validationGo + "738", text: "kOps refuses Weave from Kubernetes 1.23 on." + replaceCNI},
		{kubernetes: 26, inEditor: true, when: whenFieldSet("networking.external"), source: "v1.26.6" + validationGo + "814",
			text: "Replace FIELD with spec.networking.cni: kOps refuses it from Kubernetes 1.26 on."},
		{kubernetes: 28, inEditor: true, replace: AllNodes, when: whenFieldSet("networking.canal"), source: "v1.28.7" + validationGo + "1134", text: "kOps refuses Canal from Kubernetes 1.28 on." + replaceCNI},
		{fix: removeFound, when: whenFieldSet("networking.cilium.version"), source: "v1.26.6" + validationGo + "995",
			text: "Remove FIELD, so that Cilium is upgraded with kOps: each release accepts only its own versions."},
		{kops: 20, fix: set("certManager.enabled", "true"), withNewKops: true, when: unlessCertManagerEnabled(whenFieldTrue("networking.cilium.hubble.enabled")), source: "v1.20.3" + validationGo + "740",
			text: "Set spec.certManager.enabled to true in this stage: Hubble needs it."},
		{kops: 28, once: true, fix: keepServiceRange, when: derivedServiceRange, source: notesOf + "1.28-NOTES.md:33",
			text: "Set spec.serviceClusterIPRange to the range in use: kOps 1.28 no longer derives it from FIELD."},

		// The API load balancer
		{kubernetes: 19, fix: set("api.loadBalancer.class", "Network"), withNewKops: true, when: sslCertificateOnClassicELB, source: "v1.19.3" + validationGo + "228",
			text: "Set spec.api.loadBalancer.class to Network in this stage, which replaces the load balancer: FIELD needs an NLB from Kubernetes 1.19 on."},
		{kops: 27, once: true, inEditor: true, when: securityGroupOverrideOnNLB, source: "v1.27.3:pkg/apis/kops/validation/aws.go:173",
			text: "Copy the sources that your security group allows into spec.kubernetesApiAccess, whose default is every address. Then remove FIELD: kOps 1.27 to 1.31 refuse it for an NLB."},

		// IAM, authentication and authorization
		{kops: 19, fix: setFound("false"), when: legacyIAM, source: "v1.19.3" + validationGo + "210",
			text: "Set spec.iam.legacy to false, and put what workloads need of the nodes' roles into spec.additionalPolicies: kOps 1.19 removes legacy IAM permissions."},
		{kubernetes: 19, fix: addNodeAuthorizer, when: withoutNodeAuthorizer, source: "v1.19.3" + validationGo + "465", text: "Add Node and RBAC to FIELD."},
		{kubernetes: 19, fix: removeFound, when: anyOf(whenFieldSet("kubeAPIServer.basicAuthFile"), whenFieldFalse("kubeAPIServer.disableBasicAuth")),
			source: "v1.19.3:nodeup/pkg/model/kube_apiserver.go:305", text: "Remove FIELD: Kubernetes 1.19 removes basic authentication."},
		{kops: 20, fix: removeFound, when: whenFieldSet("nodeAuthorization"), source: "v1.20.3" + validationGo + "151", text: "Remove FIELD: kops-controller authorizes nodes now."},
		{kops: 28, fix: removeFound, when: anyOf(whenFieldTrue("kubeAPIServer.enableBootstrapTokenAuth"), kubeletHas("bootstrapKubeconfig")), source: "v1.28.7" + validationGo + "732",
			text: "Remove FIELD: kOps 1.28 refuses bootstrap tokens."},

		// The container runtime and the kubelet
		{kubernetes: 24, fix: removeFound, when: usesDocker, source: "v1.24.5" + validationGo + "1368",
			text: "Move from Docker to containerd: remove FIELD, and change the pods and hooks that use Docker. Kubernetes 1.24 removes dockershim. " +
				"Registry mirrors now belong in spec.containerd."},
		{kops: 23, kubernetes: 20, fix: removeFound, when: kubeletHas("cpuCFSQuotaPeriod"), source: "v1.23.4" + validationGo + "676", text: "Remove FIELD: kOps refuses it."},
		{kubernetes: 24, fix: removeFound, when: kubeletHas("networkPluginName", "networkPluginMTU", "nonMasqueradeCIDR"), source: "v1.24.5" + validationGo + "724",
			text: "Remove FIELD: the kubelet of Kubernetes 1.24 has no such flag."},

		// The control plane
		{kubernetes: 24, inEditor: true, when: whenFieldSet("kubeAPIServer.experimentalEncryptionProviderConfig"), source: "https://github.com/kubernetes/kubernetes/pull/108423",
			text: "Rename FIELD to encryptionProviderConfig: Kubernetes 1.24 removes the flag, and without the file the API server cannot read what it has encrypted."},
		{kubernetes: 24, fix: removeFound, when: whenFieldSet("kubeAPIServer.insecurePort"), source: "v1.24.5" + validationGo + "633", text: "Remove FIELD: Kubernetes 1.24 has no insecure port."},
		{kubernetes: 25, fix: removeFound, when: admissionPlugins("PodSecurityPolicy"), source: "v1.25.4" + validationGo + "605",
			text: "Move to Pod Security Admission, and then remove FIELD: Kubernetes 1.25 removes the plugin, and no longer enforces your policies."},
		{kubernetes: 25, fix: removeFound, when: whenFieldSet("kubeControllerManager.experimentalClusterSigningDuration"), source: "v1.29.2" + validationGo + "842",
			text: "Remove FIELD: Kubernetes 1.25 removes the flag. From kOps 1.28 on, you can set ClusterSigningDuration instead."},
		{kubernetes: 26, fix: moveAdmissionControl, when: whenFieldSet("kubeAPIServer.admissionControl"), source: "v1.26.6" + validationGo + "601", text: "Replace FIELD with enableAdmissionPlugins."},
		{kubernetes: 23, fix: removeFound, when: whenFieldTrue("kubeScheduler.usePolicyConfigMap"), source: "v1.29.2" + validationGo + "855",
			text: "Remove FIELD: Kubernetes 1.23 removes scheduler policies. A KubeSchedulerConfiguration can take their place."},
		{kops: 29, fix: removeFound, when: whenFieldFalse("kubeScheduler.usePolicyConfigMap"), source: "v1.29.2" + validationGo + "855", text: "Remove FIELD: kOps refuses it."},

		// Add-ons
		{kops: 20, fix: set("certManager.enabled", "true"), withNewKops: true, when: unlessCertManagerEnabled(metricsServerWithTLSVerification), source: "v1.20.3" + validationGo + "1322",
			text: "Set spec.certManager.enabled to true in this stage: metrics-server needs it for a certificate."},
		{kubernetes: 24, fix: setFound("true"), when: whenFieldFalse("cloudConfig.awsEBSCSIDriver.enabled"), source: "v1.24.5:pkg/apis/kops/validation/aws.go:74",
			text: "Set FIELD to true, and uninstall an EBS CSI driver of your own: kOps refuses the external cloud controller manager without its driver."},
		{kops: 34, once: true, when: whenFieldTrue("karpenter.enabled"), source: notesOf + "1.34-NOTES.md:58",
			text: "Uninstall Karpenter, and disable the node termination handler: kOps 1.34 installs Karpenter 1.x. See https://kops.sigs.k8s.io/operations/karpenter/."},

		// kOps itself
		{kops: FirstReleaseWithoutGossip, fix: removeFound, when: fieldsWhere(Field.IsSet, "gossipConfig", "dnsControllerGossipConfig"),
			source: "https://github.com/kubernetes/kops/pull/18601", text: "Remove FIELD: kOps 1.37 refuses the settings of gossip."},
		{kops: 27, once: true, when: onClouds(openStack), source: notesOf + "1.27-NOTES.md:38",
			text: "If the state store is in S3, switch to DNS mode None with kOps 1.26, or give workers S3_* variables that can only read, through cloud-init: " +
				"kOps no longer does, and gossip workers do not join without them."},
		{kubernetes: 10, once: true, when: onClouds(), source: "v1.36.2:channels/stable:199",
			text: "Export KOPS_RUN_OBSOLETE_VERSION=1 for this stage only: kOps's stable channel requires Kubernetes 1.11."},
	}
}

// stricterValidation is what kOps used to accept or ignore, and refuses from some release on.
func stricterValidation() []Change {
	const groupGo = ":pkg/apis/kops/validation/instancegroup.go:"
	return []Change{
		{kops: 22, once: true, inEditor: true, when: groupsWhere("taints", hasRepeatedTaintKey), source: "v1.22.6" + groupGo + "157", text: "Keep one taint for each key in FIELD: kOps 1.22 refuses more."},
		{kops: 22, fix: removeFound, when: fieldsWhere(func(f Field) bool { return f.Text() != "" && f.Text() != "kube-system" }, "externalDns.watchNamespace"),
			source: "v1.22.6" + validationGo + "1477", text: "Remove FIELD: kOps accepts only kube-system."},
		{kops: 23, inEditor: true, when: allOf(fieldsWhere(isAbsent, "kubelet.shutdownGracePeriod"), whenFieldSet("kubelet.shutdownGracePeriodCriticalPods")),
			source: "v1.23.4" + validationGo + "682", text: "Set spec.kubelet.shutdownGracePeriod, at least as long as FIELD."},
		{kops: 25, fix: setFound("1"), when: controlPlaneGroupsOfSeveralNodes, source: "v1.25.4" + groupGo + "53", text: "Set FIELD to 1: each control-plane node needs an instance group of its own."},
		{kops: 25, inEditor: true, when: fieldsWhere(isBucketWithDots, "serviceAccountIssuerDiscovery.discoveryStore"), source: "v1.25.4:pkg/apis/kops/validation/legacy.go:430",
			text: "Move FIELD to a bucket without dots in its name. That changes the issuer of service account tokens."},
		{kops: 25, inEditor: true, when: internalBalancerWithoutPrivateSubnet, source: "v1.25.4" + validationGo + "270", text: "Add a subnet of type Private: FIELD is Internal, and needs one."},
		{kops: 26, inEditor: true, when: misplacedAuditWebhook, source: "v1.26.6" + validationGo + "682", text: "Set spec.kubeAPIServer.auditPolicyFile, and put the file of FIELD into the same directory."},
		{kops: 26, fix: removeFound, when: allOf(fieldsWhere(isNotTrue, "networking.cilium.enableEncryption"), whenFieldSet("networking.cilium.encryptionType")),
			source: "v1.26.6" + validationGo + "1039", text: "Remove FIELD: kOps refuses it without enableEncryption."},
		{kops: 26, fix: removeFound, when: inQueueMode(fieldsWhere(Field.IsFalse, "nodeTerminationHandler.enableSpotInterruptionDraining", "nodeTerminationHandler.enableScheduledEventDraining")),
			source: "v1.26.6" + validationGo + "1685", text: "Remove FIELD: kOps refuses false in the node termination handler's mode with an SQS queue."},
		{kops: 26, fix: removeFound, when: inQueueMode(allOf(fieldsWhere(isNotTrue, "nodeTerminationHandler.enableRebalanceDraining"), whenFieldTrue("nodeTerminationHandler.enableRebalanceMonitoring"))),
			source: "v1.26.6" + validationGo + "1688", text: "Remove FIELD: with an SQS queue, the node termination handler cannot only monitor."},
		{kops: 26, fix: setFound("true"), when: allOf(whenFieldTrue("karpenter.enabled"), fieldsWhere(isNotTrue, "iam.useServiceAccountExternalPermissions")),
			source: "v1.26.6" + validationGo + "286", text: "Set FIELD to true: Karpenter needs an IAM role for its service account."},
		{kops: 27, fix: removeFound, when: awsOnlyBalancerFields, source: "v1.27.3" + validationGo + "222", text: "Remove FIELD: kOps refuses it outside AWS."},
		{kops: 28, fix: removeFound, when: entriesWhere(lacksValue, "sysctlParameters"), source: "v1.28.7" + validationGo + "215", text: "Remove FIELD: kOps refuses entries without =, comments included."},
		{kops: 28, fix: removeFound, when: allOf(onClouds(gce), whenFieldSet("networkCIDR")), source: "v1.28.7" + validationGo + "955", text: "Remove FIELD: kOps refuses it on GCE."},
		{kops: 34, fix: removeFound, when: allOf(fieldsWhere(isNotTrue, "networking.cilium.bpfLBSock"), whenFieldTrue("networking.cilium.bpfLBSockHostNSOnly")),
			source: "v1.34.3" + validationGo + "1288", text: "Remove FIELD: kOps refuses it without bpfLBSock."},
	}
}

// ignoredFields are fields that a release stops reading, without a message. They were found by comparing the fields that each release
// converts from v1alpha2. spec.topology.masters and nodes are among the changed behavior, since only OpenStack used them at the end.
func ignoredFields() []Change {
	const bastionGo = "v1.25.4:pkg/model/awsmodel/bastion.go:"
	return []Change{
		{kops: 26, once: true, fix: keepIssuer, when: issuerFromInternalName, source: "v1.26.6:pkg/model/components/discovery.go:77",
			text: "Set spec.kubeAPIServer.serviceAccountIssuer to https:// followed by the value of FIELD. " +
				"kOps 1.26 stops using that name as the issuer, which would make every service account token invalid."},
		{kops: 26, once: true, fix: removeFound, replace: AllNodes, when: ownInternalName, source: "v1.25.4:nodeup/pkg/model/kube_apiserver.go:371",
			text: "kOps 1.26 ignores FIELD, and publishes only api.internal followed by the cluster's name. Nodes that use your name lose the API " +
				"when the control plane is replaced, so first remove the field and replace every node."},
		{kops: 26, once: true, inEditor: true, when: whenFieldSet("topology.bastion.loadBalancer.additionalSecurityGroups"), source: bastionGo + "303",
			text: "Add the sources that FIELD allows to spec.sshAccess: kOps 1.26 ignores the field."},
		{kops: 26, once: true, when: whenFieldSet("topology.bastion.idleTimeoutSeconds"), source: bastionGo + "264",
			text: "Have SSH clients send keepalive messages: kOps 1.26 ignores FIELD."},
	}
}

// changedBehavior is what kOps accepts, and what can still break workloads or clients.
func changedBehavior() []Change {
	const (
		eipSource    = "https://github.com/hashicorp/terraform-provider-aws/issues/26715"
		keepProvider = "If your configuration does not limit the version of Terraform's AWS provider, limit it to below 6.0 before terraform init -upgrade. " +
			"Up to kOps 1.28, the aws_eip of a NAT gateway has an argument that 6.0 refuses."
	)

	changes := []Change{
		{kubernetes: 12, when: etcdFields(isAbsent, "provider"), source: "v1.36.2:docs/etcd3-migration.md:31",
			text: "Back up etcd and plan API downtime: this stage moves to etcd-manager, etcd 3 and TLS. See https://kops.sigs.k8s.io/etcd3-migration/."},
		{kops: 19, when: onClouds(), source: notesOf + "1.19-NOTES.md:11",
			text: "From this stage on, run kops export kubecfg --admin before each rolling update: admin credentials now last 18 hours."},
		{kops: 19, when: onClouds(aws), source: notesOf + "1.19-NOTES.md:93",
			text: "Launch templates replace launch configurations. With Terraform, follow https://kops.sigs.k8s.io/releases/1.19-notes/ first, or it may delete etcd's volumes."},
		{kops: 19, when: onClouds(openStack), source: notesOf + "1.19-NOTES.md:26", text: "Remove a Cinder CSI plugin that you installed: kOps now installs one."},
		{kubernetes: 20, when: containerRuntimeUnset, source: "v1.20.3:pkg/model/components/defaults.go:40",
			text: "Change pods that mount /var/run/docker.sock: containerd replaces Docker in this stage."},
		{kops: 20, when: whenFieldTrue("networking.calico.crossSubnet"), source: notesOf + "1.20-NOTES.md:33",
			text: "Delete the Deployment kube-system/k8s-ec2-srcdst after this stage: Calico takes over its job."},
		{kops: 22, fix: set("kubeDNS.nodeLocalDNS.forwardToKubeDNS", "true"), when: nodeLocalDNSForwardingUnset, source: notesOf + "1.22-NOTES.md:39",
			text: "Set spec.kubeDNS.nodeLocalDNS.forwardToKubeDNS to true to keep today's behaviour: the default becomes false."},
		{kops: 22, when: viaTerraform, source: notesOf + "1.22-NOTES.md:99", text: "Upgrade to Terraform 0.15 or later."},
		{kops: 22, when: viaTerraform, source: notesOf + "1.22-NOTES.md:102",
			text: "Terraform now writes the state store's objects. " +
				"If the cluster's name begins with a digit, first move resources as https://kops.sigs.k8s.io/releases/1.22-notes/ says, or Terraform destroys them."},
		{kubernetes: 20, when: fieldsWhere(isAbsent, "kubeDNS.provider"), source: "v1.20.3:upup/pkg/fi/cloudup/bootstrapchannelbuilder/bootstrapchannelbuilder.go",
			text: "If you have changed the ConfigMap of kube-dns, move your settings to spec.kubeDNS: CoreDNS replaces it. Delete its Deployments after this stage."},
		{kubernetes: 22, when: allOf(onClouds(aws), fieldsWhere(isAbsent, "cloudConfig.awsEBSCSIDriver")), source: "v1.24.5:pkg/model/components/awsebscsidriver.go:41",
			text: "If you have installed the EBS CSI driver yourself, uninstall it: kOps now installs one, which also takes over the existing volumes."},
		{kubernetes: 16, when: onClouds(), source: removedAPIs + "#v1-16",
			text: "Move the manifests of Deployments, DaemonSets and StatefulSets to apps/v1: Kubernetes 1.16 removes the beta versions."},
		{kubernetes: 22, when: onClouds(), source: removedAPIs + "#v1-22",
			text: "Upgrade the manifests and controllers that use v1beta1 of Ingress, CustomResourceDefinition, webhooks or RBAC: Kubernetes 1.22 removes it."},
		{kubernetes: 25, when: onClouds(), source: removedAPIs + "#v1-25",
			text: "Upgrade the manifests and controllers that use PodSecurityPolicy, or v1beta1 of CronJob, PodDisruptionBudget or EndpointSlice: Kubernetes 1.25 removes them."},
		{kubernetes: 26, when: onClouds(), source: removedAPIs + "#v1-26",
			text: "If manifests have a HorizontalPodAutoscaler of autoscaling/v2beta2, move them to autoscaling/v2."},
		{kubernetes: 24, when: onClouds(), source: "https://github.com/kubernetes/kubernetes/blob/master/CHANGELOG/CHANGELOG-1.24.md#urgent-upgrade-notes",
			text: "If a tool reads the token Secret of a new ServiceAccount, have it create that Secret: Kubernetes no longer does."},
		{kops: 22, when: whenFieldSet("networking.cilium"), source: notesOf + "1.22-NOTES.md:93", text: "If nodes run RHEL 8, move them to a newer kernel: Cilium no longer supports it."},
		{kops: 23, when: whenFieldSet("networking.cilium"), source: notesOf + "1.23-NOTES.md:31", text: "Check that nothing reads the status of CiliumNetworkPolicies: Cilium stops updating it."},
		{kubernetes: 23, when: whenFieldSet("addons"), source: notesOf + "1.22-NOTES.md:85",
			text: "Replace entries of FIELD that are kOps's legacy add-ons with managed add-ons."},
		{kubernetes: 24, when: onClouds(), source: notesOf + "1.24-NOTES.md:40",
			text: "Change selectors and tolerations from node-role.kubernetes.io/master to node-role.kubernetes.io/control-plane; the label kubernetes.io/role is removed too."},
		{kubernetes: 24, when: allOf(onClouds(aws), inTreeCloudProvider), source: notesOf + "1.23-NOTES.md:5",
			text: "If anything relies on the names of Nodes, change it: new Nodes are named after their instance ID."},
		{kubernetes: 24, when: inTreeCloudProvider, source: "v1.24.5:pkg/model/components/awscloudcontrollermanager.go:42",
			text: "Check load balancers and volumes after this stage: the external cloud controller manager replaces the in-tree cloud provider."},
		{kops: 24, when: whenFieldTrue("certManager.enabled"), source: notesOf + "1.24-NOTES.md:70",
			text: "Convert cert-manager's resources to cert-manager.io/v1: this stage removes the older API versions."},
		{kops: 24, when: withoutNFSPackage, source: notesOf + "1.24-NOTES.md:36",
			text: "If pods mount NFS volumes, add nfs-common or nfs-utils to spec.packages of their instance groups: kOps no longer installs it."},
		{kops: 24, when: allOf(onClouds(aws), viaTerraform), source: notesOf + "1.24-NOTES.md:30",
			text:        "Terraform replaces each aws_s3_bucket_object with an aws_s3_object of the same key. The second apply restores any object that the first one deleted last.",
			afterUpdate: ApplyAgain},
		{kops: 22, when: allOf(onClouds(aws), viaTerraform, withPrivateSubnets), source: eipSource, text: keepProvider},
		{kops: 24, when: allOf(onClouds(aws), viaTerraform, withPrivateSubnets), source: eipSource, text: keepProvider},
		{kops: 24, when: whenFieldTrue("clusterAutoscaler.enabled"), source: notesOf + "1.24-NOTES.md:82",
			text: "Keep a node that is no Spot Instance: the cluster autoscaler no longer runs on those."},
		{kops: 25, when: onClouds(openStack), source: notesOf + "1.25-NOTES.md:17", text: "If you take volume snapshots, set spec.snapshotController.enabled to true: Cinder's snapshotter now needs it."},
		{
			kops: 26, when: groupsWhere("role", equalTo("Bastion"), aws), source: notesOf + "1.26-NOTES.md:22",
			text: "Give SSH clients the bastion's new address afterwards: an NLB replaces its load balancer.",
		},
		{kubernetes: 26, when: whenFieldTrue("iam.useServiceAccountExternalPermissions"), source: notesOf + "1.26-NOTES.md:28",
			text: "Give pods on the control plane IAM roles of their own: only those on the host's network still reach the metadata service."},
		{kops: 26, when: groupsWhere("image", func(f Field) bool { return strings.Contains(f.Text(), "Flatcar") }), source: notesOf + "1.26-NOTES.md:72",
			text: "Flatcar no longer reboots by itself to apply updates; install its update operator if you rely on that."},
		{kops: 26, fix: set("clusterAutoscaler.createPriorityExpanderConfig", "false"), withNewKops: true, when: fieldsWhere(equalTo("priority"), "clusterAutoscaler.expander"), source: notesOf + "1.26-NOTES.md:77",
			text: "Set spec.clusterAutoscaler.createPriorityExpanderConfig to false in this stage, or kOps overwrites the priority expander's ConfigMap."},
		{kops: 26, fix: setFound("false"), when: terminationHandlerModeUnset, source: notesOf + "1.26-NOTES.md:36",
			text: "Set FIELD to false to keep the node termination handler's mode: the default becomes the mode with an SQS queue."},
		{kubernetes: 27, when: metadataHTTPTokensUnset, source: notesOf + "1.27-NOTES.md:16",
			text: "If pods use the node's IAM role, set spec.instanceMetadata.httpTokens of their instance groups to optional, or they lose it: " +
				"the default becomes IMDSv2 with a hop limit of 1."},
		{kops: 27, when: etcdFields(isAbsent, "manager", "backupRetentionDays"), source: notesOf + "1.27-NOTES.md:7",
			text: "To keep etcd's backups for more than 90 days, set FIELD in this stage: older ones are deleted."},
		{kops: 27, when: onClouds(openStack), source: notesOf + "1.27-NOTES.md:31", text: "Check the type of each subnet: nodes in one of type Public now get floating IPs, whatever spec.topology says."},
		{kops: 28, when: allOf(onClouds(aws), fieldsWhere(isAbsent, "nodeTerminationHandler.enabled")), source: notesOf + "1.28-NOTES.md:7",
			text: "Allow your credentials SQS and EventBridge, or set FIELD to false: kOps now installs the node termination handler."},
		{kops: 29, when: allOf(viaKops, networkLoadBalancer), afterUpdate: Prune, source: notesOf + "1.29-NOTES.md:12",
			text: "The API gets a new address: the update creates a second NLB, with a security group. Give that address to every client, and to " +
				"your own DNS records, as soon as the update has ended. The last command deletes the old NLB."},
		{kops: 29, when: allOf(viaTerraform, networkLoadBalancer), afterUpdate: UpdateAgain, source: "https://github.com/kubernetes/kops/issues/16276",
			text: "Plan API downtime: Terraform replaces the API's NLB, since AWS cannot add a security group to it. Give the new address to every " +
				"client, and to your own DNS records. The second update puts it into the API's certificate."},
		{kops: 29, when: onClouds(gce), afterUpdate: Prune, source: notesOf + "1.29-NOTES.md:58", text: "The default StorageClass becomes balanced-csi."},
		{kops: 28, when: whenFieldSet("hooks"), source: notesOf + "1.28-NOTES.md:31",
			text: "On RHEL and its relatives, check that FIELD does not need wget, curl, python2 or git: kOps stops installing them."},
		{kops: 31, when: whenFieldSet("cloudConfig.spotinstProduct"), source: notesOf + "1.31-NOTES.md:19", text: "Ocean's controller replaces Spotinst's, whose resources are deleted."},
		{kops: 34, when: whenFieldSet("hooks"), source: notesOf + "1.34-NOTES.md:60",
			text: "Check that FIELD does not need crictl, nerdctl, ebtables, ethtool, socat or conntrack: kOps 1.34 and 1.35 stop installing them."},
	}
	for i := range changes {
		changes[i].once = true
	}
	return changes
}
