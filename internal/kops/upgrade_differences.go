package kops

import "slices"

// differences is what kOps changed, release by release, that can stop a cluster or surprise its operator. It was compiled from
// the release notes, the API and its validation, the model, the add-ons and nodeup of 1.34.3, 1.35.1, 1.36.2, 1.36.3 and 1.37.0.
// test/upgrade compares the rows of kind Refused with the real binaries.
//
// The tables of this package are functions, so that the node binaries do not build them at startup.
func differences() []difference {
	return slices.Concat(differencesIntroducedIn135(), differencesIntroducedIn136(), differencesIntroducedIn137())
}

func differencesIntroducedIn135() []difference {
	return []difference{
		{
			id: "pod-infra-image", since: Release135, impact: Refused, find: findPodInfraContainerImage,
			why:    "refuses this field",
			fix:    "remove it; to keep a pause image of your own, then set spec.containerd.sandboxImage with kOps 1.35 or newer",
			source: "v1.35.1:pkg/apis/kops/validation/validation.go:920",
		},
		{
			id: "gce-zones", since: Release135, impact: Refused, find: findGCEGroupsWithoutZones,
			why:    "refuses an instance group without zones on GCE",
			fix:    "list the zones in which its instances run",
			source: "v1.35.1:pkg/apis/kops/validation/gce.go:48",
		},
		{
			id: "azure-calico", since: Release135, impact: Refused, find: findCalicoWithoutVXLANOnAzure,
			why:    "refuses any encapsulation but vxlan on Azure",
			fix:    "remove the field: kOps 1.35 and newer then use vxlan",
			source: "v1.35.1:pkg/apis/kops/validation/validation.go:1628",
		},
		{
			id: "azure-store-url", since: Release135, impact: Refused, find: azureURLWithoutAccount,
			why:    "reads the first part of an azureblob:// URL as the storage account",
			fix:    "write it, and KOPS_STATE_STORE, as azureblob://ACCOUNT/CONTAINER/..., and unset AZURE_STORAGE_ACCOUNT; only kOps 1.35.1 and newer read that form",
			source: "v1.35.1:util/pkg/vfs/context.go:493",
		},
		{
			id: "group-pod-infra-image", since: Release135, impact: Changes, find: inEachGroup(findGroupPodInfraContainerImage),
			why:    "ignores this field",
			fix:    "set spec.containerd.sandboxImage if nodes cannot pull the default pause image",
			source: "v1.35.1:pkg/model/components/containerd.go:71",
		},
		{
			id: "dropped-program", since: Release135, impact: Changes, find: findScriptsUsingDroppedPrograms,
			why:    "does not install brctl, conntrack or pigz, one of which this script runs",
			fix:    "add its package to spec.packages",
			source: "v1.35.1:nodeup/pkg/model/packages.go",
		},
		{
			id: "packages", since: Release135, impact: Changes, find: everyCluster,
			why:    "does not install bridge-utils, conntrack, libltdl or pigz on nodes",
			fix:    "add those that you use to spec.packages",
			source: "v1.35.1:nodeup/pkg/model/packages.go",
		},
	}
}

func differencesIntroducedIn136() []difference {
	return []difference{
		{
			id: "kubernetes-too-new", since: Release136, impact: Refused, find: findKubernetesNewerThanKops,
			why:    "refuses a Kubernetes version that is newer than itself",
			fix:    "set it to the version that the control plane runs",
			source: "v1.36.2:upup/pkg/fi/cloudup/apply_cluster.go:989",
		},
		{
			id: "file-addon", since: Release136, impact: Refused, find: inEachItem("addons", findAddonWithFileURL),
			why:    "refuses file:// add-on manifests",
			fix:    "remove the entry, which leaves the add-on running; to have kOps keep updating it, copy its files to the state store and list that URL instead",
			source: "v1.36.2:pkg/apis/kops/validation/validation.go:184",
		},
		{
			id: "file-repository", since: Release136, impact: Refused, find: unsupportedFileRepository,
			why:    "refuses this URL of a file repository",
			fix:    "set it to the repository's https:// URL",
			source: "v1.36.2:pkg/apis/kops/validation/validation.go:791",
		},
		{
			id: "calico-bpf", since: Release136, impact: Refused, find: findKubeProxyWithCalicoBPF,
			why: "refuses kube-proxy together with Calico's eBPF mode (spec.networking.calico.bpfEnabled)",
			fix: "set it to false, so that Calico alone implements Services", roll: true,
			source: "v1.36.2:pkg/apis/kops/validation/validation.go:1704",
		},
		{
			id: "etcd-3.4", since: Release136, impact: Refused, find: inEachItem("etcdClusters", findEtcdOlderThan35),
			why: "no longer has etcd 3.4",
			fix: "upgrade etcd to " + commonEtcd35 + "; do not remove the field instead, since the default can be 3.6 and etcd cannot skip a minor version", roll: true,
			source: "v1.36.2:pkg/model/components/etcdmanager/options.go:78",
		},
		{
			id: "etcd-version", since: Release136, only: eachPatch, impact: Refused, find: inEachItem("etcdClusters", findEtcdVersionNotBundled),
			why:    "does not have this version of etcd",
			fix:    "set a version that it has: ",
			source: "v1.36.2:pkg/model/components/etcdmanager/options.go:78",
		},
		{
			id: "runc", since: Release136, impact: Refused, find: findOldContainerdWithoutRunc,
			why: "needs spec.containerd.runc with every version of containerd, and no longer takes runc from one before 1.6",
			fix: "remove the version, so that kOps chooses containerd and runc", roll: true,
			source: "v1.36.2:pkg/nodemodel/wellknownassets/runc.go:41",
		},
		{
			id: "karpenter-size", since: Release136, impact: Refused, find: inEachKarpenterGroup(findNonPositiveMinOrMaxSize),
			why:    "refuses a size of 0 for a Karpenter group",
			fix:    "remove it: without minSize and maxSize, Karpenter scales the group from zero",
			source: "v1.36.2:pkg/apis/kops/validation/instancegroup.go:332",
		},
		{
			id: "karpenter-static-gate", since: Release136, impact: Refused, find: inEachKarpenterGroup(findMinSizeWithoutStaticCapacityGate),
			why:    "refuses minSize for a Karpenter group unless spec.karpenter.featureGates has StaticCapacity=true",
			fix:    "remove it, so that Karpenter keeps scaling the group",
			source: "v1.36.2:pkg/apis/kops/validation/instancegroup.go:349",
		},
		{
			id: "karpenter-role", since: Release136, impact: Refused, find: inEachKarpenterGroup(findKarpenterGroupNotAWSWorkers),
			why:    "accepts Karpenter only for instance groups of role Node on AWS",
			fix:    "remove it, so that kOps creates the group's instances",
			source: "v1.36.2:pkg/apis/kops/validation/instancegroup.go:326",
		},
		{
			id: "containerd-additions", since: Release136, impact: Breaks, find: inEachGroup(additionsOfVersion2),
			why:    "writes containerd 2's configuration in a newer format, in which containerd ignores these settings of " + criPlugin,
			fix:    "keep the old keys until the upgrade is over, and add these with the same values: ",
			source: "v1.36.2:nodeup/pkg/model/containerd.go:499",
		},
		{
			id: "containerd-registry-tls", since: Release136, impact: Breaks, find: inEachGroup(registryTLSWithMirrors),
			why: "writes registryMirrors to /etc/containerd/certs.d, and containerd 1 then rejects TLS settings of registries: no pod starts",
			fix: "move registryMirrors and the registry.configs.*.tls keys into /etc/containerd/certs.d/REGISTRY/hosts.toml with spec.fileAssets, " +
				"and set registry.config_path to /etc/containerd/certs.d in configAdditions",
			source: "v1.36.2:nodeup/pkg/model/containerd.go:554",
		},
		{
			id: "containerd-mirror-file", since: Release136, impact: Breaks, find: inEachGroup(mirrorsWithOwnFile),
			why:    "writes a hosts.toml for each mirrored registry, and its nodeup exits if a file asset has the same path, so that no new node boots",
			fix:    "remove this file asset: ",
			source: "v1.36.2:nodeup/pkg/model/containerd.go, buildRegistryHosts",
		},
		{
			id: "containerd-group-version", since: Release136, last: Release136, impact: Breaks, find: inEachGroup(groupAheadOfContainerd),
			why:    "writes a configuration for this version but installs the cluster's containerd 1, which cannot read it",
			fix:    "remove it: this field never determined which version is installed",
			source: "v1.36.2:nodeup/pkg/model/containerd.go:501",
		},
		{
			id: "eviction-list", since: Release136, impact: Breaks, find: findMalformedEvictionLists,
			why:    "has a nodeup that fails on an empty or incomplete entry in this list, so that no new node boots",
			fix:    "remove the entry, or the extra comma",
			source: "v1.36.2:nodeup/pkg/model/kubelet.go:519",
		},
		{
			id: "cluster-dns-list", since: Release136, only: withFault(TakesOneDNSServer), impact: Breaks, find: findClusterDNSLists,
			why:    "gives the kubelet this list as one invalid address, so that pods on new nodes resolve no name of a Service",
			fix:    "keep one address, which has to answer on every node",
			source: "v1.36.3:nodeup/pkg/model/kubelet.go:307",
		},
		{
			id: "joined-kubelet-entries", since: Release136, impact: Breaks, find: findJoinedKubeletEntries,
			why:    "no longer passes this as a flag, which the kubelet split at its commas, so that the kubelet does not start on new nodes",
			fix:    "write each part as an entry of its own",
			source: "v1.36.3:nodeup/pkg/model/kubelet.go:299",
		},
		{
			id: "etcd-manager-image", since: Release136, impact: Breaks, find: inEachItem("etcdClusters", findEtcdManagerImageWithoutGoRunner),
			why:    "starts etcd-manager with /go-runner, which images before v3.0." + firstGoRunnerImage + " do not have: etcd does not start on a new control-plane node",
			fix:    "remove it, so that kOps chooses the image",
			source: "v1.36.2:pkg/model/components/etcdmanager/model.go:640",
		},
		{
			id: "etcd-manager-custom-image", since: Release136, impact: MayBreak, find: inEachItem("etcdClusters", findEtcdManagerImageWithoutDateTag),
			why:    "needs /go-runner in this image, or etcd does not start",
			fix:    "build it from etcd-manager v3.0." + firstGoRunnerImage + " or newer",
			source: "v1.36.2:pkg/model/components/etcdmanager/model.go:640",
		},
		{
			id: "containerd-of-image", since: Release136, last: Release136, impact: MayBreak, find: inEachGroup(containerdOfImage),
			why:    "needs containerd 2.0 or newer in the image",
			fix:    "if the image has containerd 1, set spec.containerd.version to that version, and spec.containerd.runc.version",
			source: "v1.36.2:nodeup/pkg/model/containerd.go:499",
		},
		{
			id: "asset-mirror", since: Release136, impact: MayBreak, find: findAny(isSet("assets", "fileRepository"), isSet("assets", "containerRegistry")),
			why:    "needs its own files and images in your mirror",
			fix:    "copy them with its kops get assets --copy",
			source: "v1.36.2:docs/operations/asset-repository.md",
		},
		{
			id: "pinned-addon", since: Release136, impact: MayBreak, find: pinnedAddons,
			why:    "writes this add-on's manifest for a newer version, whose flags a pinned image may not know",
			fix:    "remove the pin, or compare it with the release notes",
			source: "v1.36.2:upup/models/cloudup/resources/addons",
		},
		{
			id: "pinned-calico", since: Release136, only: hasCalico332, impact: MayBreak, find: findCalicoPinnedToAnotherMinor,
			why:    "writes the manifest and the roles of a newer Calico, which a pinned image may not work with",
			fix:    "remove the pin, or compare it with the release notes",
			source: "v1.36.3:upup/models/cloudup/resources/addons/networking.projectcalico.org/k8s-1.25.yaml.template",
		},
		{
			id: "cert-manager-role", since: Release136, only: hasCertManager121, impact: MayBreak, find: findTokenRequestRole,
			why:    "deletes the Role cert-manager-tokenrequest, which an issuer with serviceAccountRef.name cert-manager needs",
			fix:    "if you have such an issuer, first copy that Role and its RoleBinding under another name, and without their labels",
			source: "v1.36.3:upup/models/cloudup/resources/addons/certmanager.io/k8s-1.16.yaml.template",
		},
		{
			id: "cert-manager-port", since: Release136, only: hasCertManager121, impact: Changes, find: findUpgradeToCertManager121,
			why:    "renames the port tcp-prometheus-servicemonitor of cert-manager's Service to http-metrics",
			fix:    "change the ServiceMonitors and scrape configurations that name it",
			source: "v1.36.3:upup/models/cloudup/resources/addons/certmanager.io/k8s-1.16.yaml.template:13572",
		},
		{
			id: "kube-router-cpu", since: Release136, impact: Changes, find: isSet("networking", "kuberouter"),
			why:    "raises kube-router's CPU request from 100m to 250m, which can preempt pods on a full node",
			fix:    "leave 150m of CPU free on each node",
			source: "v1.36.2:upup/models/cloudup/resources/addons/networking.kuberouter/k8s-1.12.yaml.template:97",
		},
		{
			id: "inotify", since: Release136, impact: Changes, find: findLostInotifyWatches,
			why:    "no longer sets " + KeptSysctl + ", and pods that watch many files can fail",
			fix:    "add it to spec.sysctlParameters",
			source: "v1.36.2:nodeup/pkg/model/sysctls.go",
		},
		{
			id: "authorization", since: Release136, impact: Changes, find: findOmittedAuthorization,
			why:    "defaults to RBAC where older releases defaulted to AlwaysAllow",
			fix:    "set rbac: {} or alwaysAllow: {}, whichever the cluster has",
			source: "v1.36.2:pkg/apis/kops/v1alpha2/defaults.go:57",
		},
		{
			id: "mirror-path", since: Release136, only: withFault(MissesMirrorPaths), impact: Changes, find: mirrorsWithPath,
			why:    "makes containerd append /v2 to a mirror's path, so that pulls miss the mirror and go to the registry itself",
			fix:    "if nodes cannot reach the registry, use kOps " + Release136.LatestVersion() + " instead",
			source: "v1.36.2:nodeup/pkg/model/containerd.go:758",
		},
		{
			id: "channels-binary", since: Release136, impact: Changes, find: findHooksUsingChannelsBinary,
			why:    "no longer installs " + channelsBinary + " on nodes",
			fix:    "list the add-on in spec.addons instead",
			source: "v1.36.2:docs/releases/1.36-NOTES.md",
		},
		{
			id: "load-balancer-controller", since: Release136, impact: Changes, find: isTrue("awsLoadBalancerController", "enabled"),
			why:    "upgrades the AWS Load Balancer Controller from version 2 to version 3",
			source: "v1.36.2:docs/releases/1.36-NOTES.md",
		},
		{
			id: "azure-addons", since: Release136, impact: Changes, find: everyClusterOn(azure),
			why:    "installs Azure's cloud controller manager and disk CSI driver, and no longer writes a cloud configuration on nodes",
			fix:    "remove those that you installed yourself",
			source: "v1.36.2:docs/releases/1.36-NOTES.md",
		},
		{
			id: "hetzner-addons", since: Release136, impact: Changes, find: everyClusterOn(hetzner),
			why:    "cannot update Hetzner's cloud controller manager and CSI driver in place, because their selectors have changed",
			fix:    "muster migrate deletes their Deployments and DaemonSet, and no volume attaches until kOps has created them again",
			source: "v1.36.2:upup/models/cloudup/resources/addons/hcloud-csi-driver.addons.k8s.io",
		},
		{
			id: "hetzner-min-size", since: Release136, impact: Changes, find: everyClusterOn(hetzner),
			why:    "no longer deletes servers on Hetzner when minSize is lowered",
			fix:    "use kops delete instance",
			source: "v1.36.2:docs/releases/1.36-NOTES.md",
		},
	}
}

func differencesIntroducedIn137() []difference {
	return []difference{
		{
			id: "containerd-version", since: Release137, impact: Refused, find: findContainerdOlderThan21,
			why:    "needs containerd 2.1.0 or newer",
			fix:    "remove the version, so that kOps chooses containerd and runc",
			source: "v1.37.0:pkg/apis/kops/validation/validation.go:1978",
		},
		{
			id: "nri-timeout", since: Release137, impact: Refused, find: findNonPositiveNRITimeouts,
			why:    "refuses a timeout that is not positive",
			fix:    "remove it, so that containerd uses its default",
			source: "v1.37.0:pkg/apis/kops/validation/validation.go:2049",
		},
		{
			id: "kopeio", since: Release137, impact: Refused, find: isSet("networking", "kopeio"),
			why: "no longer has Kopeio networking",
			fix: "replace it with cni: {} and run the network add-on yourself, or move the workloads to a cluster with another CNI", roll: true,
			source: "v1.37.0:pkg/apis/kops/validation/validation.go:1264",
		},
		{
			id: "etcd-image-without-version", since: Release137, impact: Refused, find: inEachItem("etcdClusters", findEtcdImageWithoutVersion),
			why:    "refuses an etcd image without a version",
			fix:    "remove it with kOps 1.36, which ignores it; kOps 1.37 does not let you",
			source: "v1.37.0:pkg/apis/kops/validation/validation.go:1623",
		},
		{
			id: "karpenter-disabled", since: Release137, impact: Refused, find: inEachKarpenterGroup(findKarpenterGroupWithoutAddon),
			why:    "refuses a Karpenter group unless spec.karpenter.enabled is true",
			fix:    "let kOps install Karpenter with spec.karpenter.enabled, which needs IAM roles for service accounts and no node termination handler; or delete the group",
			source: "v1.37.0:pkg/apis/kops/validation/instancegroup.go:358",
		},
		{
			id: "karpenter-range", since: Release137, impact: Refused, find: inEachKarpenterGroup(invalidRanges),
			why:    "refuses this range for a Karpenter group",
			fix:    "use whole CPUs, nothing negative, and a max that is positive and not below min",
			source: "v1.37.0:pkg/apis/kops/validation/instancegroup.go:372",
		},
		{
			id: "karpenter-excluded-types", since: Release137, impact: Refused, find: inEachKarpenterGroup(findInvalidExcludedInstanceTypes),
			why:    "refuses this pattern for a Karpenter group",
			fix:    "name instance types such as m5.large, or families such as m5.*",
			source: "v1.37.0:pkg/apis/kops/validation/instancegroup.go:372",
		},
		{
			id: "image-volume", since: Release137, impact: Breaks, find: imageVolumesDisabled,
			why:    "mounts etcd's binaries as image volumes, so that etcd does not start without this feature gate",
			fix:    "remove the entry",
			source: "v1.37.0:pkg/model/components/etcdmanager/model.go:283",
		},
		{
			id: "containerd-server-additions", since: Release137, impact: Breaks, find: inEachGroup(additionsOfVersion3),
			why:    "writes containerd 2.3's configuration in a newer format, in which containerd ignores these settings of its sockets and metrics",
			fix:    "keep the old keys until the upgrade is over, and add these with the same values: ",
			source: "v1.37.0:nodeup/pkg/model/containerd.go, containerdConfigVersion",
		},
		{
			id: "containerd-override", since: Release137, impact: MayBreak, find: findOverridesForContainerd1,
			why:    "installs containerd 2, which has no runtime of version 1 and no aufs, and ignores registry.configs.*.tls",
			fix:    "use io.containerd.runc.v2 and overlayfs, and move the TLS settings to each registry's hosts.toml",
			source: "v1.37.0:pkg/apis/kops/validation/validation.go:1978",
		},
		{
			id: "containerd-2.1-of-image", since: Release137, impact: MayBreak, find: inEachGroup(containerdOfImage),
			why:    "needs containerd 2.1 or newer in the image",
			fix:    "check the nodes' CONTAINER-RUNTIME in kubectl get nodes -o wide",
			source: "v1.37.0:pkg/apis/kops/cluster.go:992",
		},
		{
			id: "karpenter-tags", since: Release137, impact: MayBreak, find: isTrue("karpenter", "enabled"),
			why:    "lets Karpenter launch and terminate only instances with the tag KubernetesCluster",
			fix:    "add that tag, with the cluster's name, to each EC2NodeClass that you wrote yourself",
			source: "v1.37.0:pkg/model/iam/iam_builder.go:1190",
		},
		{
			id: "pinned-networking", since: Release137, impact: MayBreak, find: isSet("networking", "amazonvpc", "imageName"),
			why:    "writes this CNI's manifest for a newer version, which a pinned image may not work with",
			fix:    "remove the pin, or compare it with the release notes",
			source: "v1.37.0:upup/models/cloudup/resources/addons",
		},
		{
			id: "gce-ssh-user", since: Release137, impact: Changes, find: everyClusterOn(gce),
			why:    "gives the SSH key to the user ubuntu instead of admin on GCE's Ubuntu images",
			source: "v1.37.0:pkg/model/gcemodel/autoscalinggroup.go:201",
		},
		{
			id: "components-1.37", since: Release137, impact: Changes, find: everyCluster,
			why:    "upgrades containerd to 2.3 and most add-ons unless they are pinned, and needs curl and xz in every image to download nodeup",
			source: "v1.37.0:pkg/model/resources/nodeup.go:160",
		},
		{
			id: "etcd-image", since: Release137, impact: Changes, find: inEachItem("etcdClusters", findEtcdImageWithVersion),
			why:    "runs etcd from this image, which older releases ignored, and lets you change neither it nor the version",
			fix:    "unless you want that, remove it with kOps 1.36",
			source: "v1.37.0:pkg/model/components/etcdmanager/model.go:271",
		},
	}
}
