package kops

import (
	"fmt"
	"slices"
	"strings"
)

// pinnedVersions and pinnedImages are the fields with which a spec keeps a component from being upgraded with kOps
// (v1.29.2:pkg/apis/kops/v1alpha2). etcd, containerd and Cilium have rules of their own.
var (
	pinnedVersions = []string{
		"networking.calico.version", "cloudConfig.awsEBSCSIDriver.version", "awsLoadBalancerController.version", "nodeTerminationHandler.version",
	}
	pinnedImages = []string{
		"kubeAPIServer.image", "kubeControllerManager.image", "kubeScheduler.image", "kubeProxy.image", "cloudControllerManager.image",
		"clusterAutoscaler.image", "kubeDNS.coreDNSImage", "kubeDNS.cpaImage", "kubeDNS.nodeLocalDNS.image", "metricsServer.image",
		"certManager.image", "nodeProblemDetector.image", "karpenter.image", "authentication.aws.image",
		"networking.amazonvpc.imageName", "networking.amazonvpc.initImageName", "networking.amazonvpc.networkPolicyAgentImage",
	}
)

// pins are the changes for versions and images that the spec has chosen.
func pins() []Change {
	const addons = "v1.35.2:upup/models/cloudup/resources/addons"
	isOwnImage := func(f Field) bool { return f.Text() != "" && !isPublicImage(f) }

	return []Change{
		{when: anyOf(fieldsWhere(Field.IsSet, pinnedVersions...), fieldsWhere(isPublicImage, pinnedImages...)), fix: removeFound, source: addons,
			text: "Remove FIELD, so that kOps chooses the version: each release writes its manifests for its own versions, and for the stage's Kubernetes. " +
				"If you have pinned a version that is newer than this stage's, remove the pin only in the stage that catches up with it."},
		{when: fieldsWhere(isOwnImage, pinnedImages...), source: addons,
			text: "In this and every later stage, set FIELD to your copy of the version that the stage's kOps installs by default, or remove the field: " +
				"each release writes its manifests for its own versions."},
		{when: fieldsWhere(Field.IsSet, "assets.containerRegistry", "assets.fileRepository"), source: "v1.36.2:docs/operations/asset-repository.md",
			text: "In this and every later stage, copy the new images and files to FIELD with kops get assets --copy, after the edit of the Kubernetes version and before the update."},
		{kubernetes: 25, once: true, when: anyOf(fieldsWhere(hasOnlyTheOldRegistry, "containerd.registryMirrors"), whenFieldSet("egressProxy")), source: registryFreeze,
			text: "Make sure that nodes can pull from registry.k8s.io with FIELD: Kubernetes's images move there from k8s.gcr.io."},

		{kubernetes: 24, when: containerdVersionsWhere(func(c Field) bool { return parseSemver(c.At("version").Text()).before(1, 6) }),
			fix: removeContainerdPin, source: "https://kubernetes.io/blog/2022/11/18/upcoming-changes-in-kubernetes-1-26/#cri-api-removal",
			text: "Remove FIELD, so that kOps chooses containerd and runc: with a containerd before 1.6, no node registers from Kubernetes 1.26 on."},
		{kops: 24, once: true, when: containerdVersionsWhere(lacksRunc), fix: removeContainerdPin, source: "v1.26.6:upup/pkg/fi/cloudup/runc.go:53",
			text: "Remove FIELD, so that kOps chooses containerd and runc: kOps now refuses that version without a version of runc."},
	}
}

// isPublicImage reports whether an image comes from a registry of its makers, so that nodes can pull kOps's default too.
func isPublicImage(image Field) bool {
	host, _, hasPath := strings.Cut(image.Text(), "/")
	onDockerHub := !hasPath || !strings.ContainsAny(host, ".:")
	isEKS := strings.HasPrefix(host, "602401143452.dkr.ecr.")
	isKubernetes := strings.Contains(image.Text(), "gcr.io/k8s-") || strings.HasPrefix(image.Text(), "gcr.io/google")
	isPublic := slices.Contains([]string{"k8s.gcr.io", "registry.k8s.io", "docker.io", "quay.io", "ghcr.io", "public.ecr.aws"}, host)

	return image.Text() != "" && (onDockerHub || isEKS || isKubernetes || isPublic)
}

const registryFreeze = "https://kubernetes.io/blog/2023/02/06/k8s-gcr-io-freeze-announcement/"

func hasOnlyTheOldRegistry(mirrors Field) bool {
	return mirrors.At("k8s.gcr.io").IsSet() && !mirrors.At("registry.k8s.io").IsSet() && !mirrors.At("*").IsSet()
}

// containerdVersionsWhere finds containerd.version of the cluster and of its instance groups, if their containerd passes test.
func containerdVersionsWhere(test func(containerd Field) bool) condition {
	return func(c Cluster) []place {
		found := fieldIf(test(c.field("containerd")), "containerd.version")
		for _, g := range c.Spec.Groups {
			if test(g.Spec.At("containerd")) {
				found = append(found, place{group: g.Name, path: "spec.containerd.version"})
			}
		}

		return found
	}
}

func lacksRunc(containerd Field) bool {
	return parseSemver(containerd.At("version").Text()).atLeast(1, 6) && !containerd.At("runc").IsSet() && !containerd.At("skipInstall").IsTrue()
}

// nextEtcd has, by minor version of etcd 3, the version to which a pin is raised. Every release up to 1.27 has those
// (v1.27.3:pkg/model/components/etcdmanager/options.go:79), except that 3.4.13 came with 1.19.
var nextEtcd = map[int]string{0: "3.1.12", 1: "3.2.24", 2: "3.3.17", 3: "3.4.13"}

// RaiseEtcd returns how a pinned etcd gets to kOps's default, which cannot skip a minor version. It goes one minor version in each
// stage, so that the stage's replacement of the control plane does the work. Only if the stage's kOps lacks the version that runs, the
// control plane has to be replaced beforehand.
func RaiseEtcd(c Cluster, to Versions) (all []Advice) {
	const source = "v1.28.7:pkg/model/components/etcdmanager/options.go:79"
	for {
		found := etcdFields(func(f Field) bool { return parseSemver(f.Text()).atLeast(3, 0) && parseSemver(f.Text()).before(3, 5) }, "version")(c)
		if len(found) == 0 {
			return all
		}

		version := parseSemver(c.Spec.fieldAt("", found[0].path).Text())
		next, canRaise := nextEtcd[version[1]]
		if !canRaise {
			if to.Kubernetes < 22 { // the default is still 3.4 or older
				return all
			}
			text := fmt.Sprintf("Remove %s, so that this stage upgrades etcd to 3.5: kOps 1.36 has nothing older. Make sure that etcd's backups are recent.", describe(found))
			return append(all, Advice{Text: text, Source: source, Edits: removeFound(c, found)})
		}

		raise := Advice{Source: source, Edits: setFound(next)(c, found)}
		if hasOldEtcd(to.Kops, version) {
			if to.Kops < 20 { // the previous kOps, which makes the edit, may lack the version
				return all
			}
			raise.Text = fmt.Sprintf("Raise %s to %s: kOps drops old versions of etcd, and etcd cannot skip a minor version.", describe(found), next)
			return append(all, raise)
		}

		raise.Text = fmt.Sprintf("Raise %s to %s, and replace the control plane: kOps %s no longer has the version that runs.", describe(found), next, to.Kops)
		raise.Replace = ControlPlaneNodes
		all, c.Spec = append(all, raise), c.Spec.With(raise.Edits...)
	}
}

// hasOldEtcd reports whether a release still has a version of etcd before 3.4.
func hasOldEtcd(r Release, v semver) bool {
	keptBy127 := slices.Equal(v, semver{3, 2, 24}) || slices.Equal(v, semver{3, 3, 10}) || slices.Equal(v, semver{3, 3, 17})
	return r < 27 || r == 27 && keptBy127
}
