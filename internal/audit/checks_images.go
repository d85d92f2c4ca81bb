package audit

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

// checkImages finds the instance groups whose next instance would not boot under kOps 1.36 or 1.37. Bastions run no nodeup.
func checkImages(in Input, r *Report) { in.checkImagesUpTo(kops.FirstReleaseWithoutGossip, r) }

// checkImageReadiness adds a blocker to out for each image that out's kOps release cannot boot.
func (in Input) checkImageReadiness(out *Readiness) {
	var r Report
	in.checkImagesUpTo(out.Release, &r)
	for _, f := range r.Findings {
		out.addBlocker("%s", f.Summary(in.Spec.Name))
	}
	out.NotChecked = append(out.NotChecked, r.NotChecked...)
}

// checkImagesUpTo reports instance groups whose image is unusable, or would not boot under kOps releases up to last.
func (in Input) checkImagesUpTo(last kops.Release, r *Report) {
	var doubts []cloud.Gap // which describeFailedReads merges by image
	for _, g := range in.Spec.Groups {
		c := imageCheck{in: in, report: r, last: last, group: g, os: in.osOfGroup(g)}
		deprecated := c.addFindingIfAMIDeprecated() // which fails every update, whatever the role and the system
		if g.Role == cluster.RoleBastion {
			continue
		}

		if c.addFindingIfAMIUnusable() || c.os.known && (c.addFindingIfOSUnsupported() || c.addFindingIfGlibcTooOld()) || deprecated {
			continue
		}
		if what, why := c.unverifiedAspect(); why != "" {
			doubts = append(doubts, cloud.Gap{What: what, Subject: g.Name, Why: why})
		}
	}
	for _, line := range describeFailedReads(doubts) {
		r.addNotChecked("%s", line)
	}
}

// imageCheck is the check of one instance group's image.
type imageCheck struct {
	in     Input
	report *Report
	last   kops.Release // the last release to check for
	group  cluster.Group
	os     identifiedOS
}

// addFinding adds a finding that the instance group's image would not boot; next is the suggested fix.
func (c imageCheck) addFinding(next, format string, args ...any) *Finding {
	f := c.report.addFinding("MU707", c.group.Name, format, args...)
	f.Next = next
	return f
}

// templateAMI returns the AMI of the group's launch template; the zero image if it was not described.
func (c imageCheck) templateAMI() (id string, ami cloud.Image) {
	seen, _ := c.in.findCloudGroup(c.group.Name)
	return seen.Template.Image, c.in.Inspection.Images[seen.Template.Image]
}

func (c imageCheck) addFindingIfAMIUnusable() (added bool) {
	id, ami := c.templateAMI()
	wanted := c.in.Inspection.Images[c.group.Image]
	switch {
	case wanted.Unusable != "":
		c.addFinding(c.changeImageAdvice(), "no instance can be launched: spec.image %s %s", c.group.Image, wanted.Unusable)
	case ami.Unusable == "":
		return false
	case kops.IsDynamicImage(c.group.Image) || isAMIID(c.group.Image):
		next := fmt.Sprintf("update the launch template with %s: %s", c.describeCurrentKopsVersion(), c.in.update())
		c.addFinding(next, "no instance can be launched: %s of the launch template %s", id, ami.Unusable)
	default:
		c.addFinding(c.changeImageAdvice(), "no instance can be launched: %s of the launch template %s", id, ami.Unusable)
	}
	return true
}

// addFindingIfAMIDeprecated reports an image name that kOps can no longer resolve, since it does not ask for
// deprecated AMIs (kops#14027).
func (c imageCheck) addFindingIfAMIDeprecated() (added bool) {
	if !c.isDeprecated() {
		return false
	}

	id, _ := c.templateAMI()
	next := "set the same AMI by its ID, which replaces no instance: " + c.in.editGroup(c.group.Name, "--set", "spec.image="+id).String()
	if c.in.isTooOld() {
		next = "follow the upgrade path of " + TooOld + ", which changes spec.image before its first stage"
	}
	c.addFinding(next, `spec.image %s is deprecated, so kops update fails with "could not find Image"`, humanize.Clip(c.group.Image, maxImageName))
	return true
}

func (c imageCheck) isDeprecated() bool {
	_, ami := c.templateAMI()
	return ami.Unlisted && ami.Unusable == "" && strings.Contains(c.group.Image, "/") && namesAMI(c.group.Image, ami)
}

func (c imageCheck) addFindingIfOSUnsupported() (added bool) {
	switch {
	case !c.os.SupportedBy(kops.MigrationRelease) && (!c.os.SupportedBy(c.last) || c.in.reachedDNSMode() != cluster.None):
		c.addFinding(c.changeImageAdvice(), "kOps 1.36 cannot boot %s (%s)", c.os.OS, c.os.source)
	case !c.os.SupportedBy(c.last):
		c.addFinding(c.changeImageAdvice(), "kOps 1.37 cannot boot %s (%s)", c.os.OS, c.os.source).Blocks = c.in.stageOfNextKops()
	default:
		return false
	}
	return true
}

// addFindingIfGlibcTooOld reports a system on which the containerd that comes with the upgrade does not start. kOps
// 1.37 requires 2.1 (v1.37.0:pkg/apis/kops/validation/validation.go:1980).
func (c imageCheck) addFindingIfGlibcTooOld() (added bool) {
	_, applied, known := majorMinor(c.in.Version)
	if !known {
		applied = int(kops.AssumedRelease)
	}
	if !c.lacksGlibc() || c.installsContainerd21(kops.Release(applied)) {
		return false
	}
	const text = "kOps %s installs containerd 2.1 or later, which needs a newer glibc than %s has (%s)"
	switch {
	case c.installsContainerd21(kops.MigrationRelease):
		c.addFinding(c.changeImageAdvice(), text, kops.MigrationRelease, c.os.OS, c.os.source)
	case c.last.Has(kops.RequiresContainerd21):
		c.addFinding(c.changeImageAdvice(), text, kops.FirstReleaseWithoutGossip, c.os.OS, c.os.source).Blocks = c.in.stageOfNextKops()
	default:
		return false
	}
	return true
}

// lacksGlibc reports whether the group gets containerd's release binary, and its system cannot run that of 2.1.
func (c imageCheck) lacksGlibc() bool {
	return !c.os.RunsContainerd(2, 1) && !c.containerdField("skipInstall").IsTrue() && !c.containerdField("packages").IsSet()
}

// installsContainerd21 reports whether a release up to 1.36 gives the group containerd 2.1 or later.
func (c imageCheck) installsContainerd21(r kops.Release) bool {
	if major, minor, pinned := majorMinor(c.containerdField("version").Text()); pinned {
		return major > 2 || major == 2 && minor >= 1
	}
	return kops.Versions{Kops: r, Kubernetes: c.in.kubernetesMinor()}.DefaultsToContainerd21()
}

// containerdField returns a field of the group's spec.containerd, or else of the cluster's.
func (c imageCheck) containerdField(key string) kops.Field {
	if f := c.instanceGroupSpec().At("containerd", key); f.IsSet() {
		return f
	}
	return c.in.Manifest.Spec.Cluster.At("containerd", key)
}

func (c imageCheck) instanceGroupSpec() kops.Field {
	group, _ := lists.Find(c.in.Manifest.Spec.Groups, func(g kops.InstanceGroup) bool { return g.Name == c.group.Name })
	return group.Spec
}

// unverifiedAspect returns what could not be verified about an image that has no finding, and why; empty if nothing. A
// containerd or a kubelet that the upgrade does not change is no blocker: if the group works today, its image differs
// from the distribution's.
func (c imageCheck) unverifiedAspect() (what, why string) {
	const verify = "; verify that a new instance joins"
	switch {
	case !c.os.known:
		image := cmp.Or(humanize.Clip(c.group.Image, maxImageName), "the default image")
		return "operating system", fmt.Sprintf("%s: %s; kOps 1.36 cannot boot Ubuntu 20.04, Debian 10, Amazon Linux 2 or anything older; %s",
			image, c.os.source, "audit with --kubeconfig while a Node runs that image, or read OS-IMAGE in "+c.in.Shell().Kubectl("get nodes -o wide").String())
	case c.lacksGlibc():
		return "containerd", fmt.Sprintf("containerd 2.1 and later need a newer glibc than %s has%s", c.os.OS, verify)
	case !c.os.RunsKubelet(c.in.kubernetesMinor()):
		return "cgroup version", fmt.Sprintf("%s defaults to cgroup v1, which the kubelet refuses from Kubernetes 1.35 on%s", c.os.OS, verify)
	}
	return "", ""
}

// changeImageAdvice returns the commands that move the group to a supported image.
func (c imageCheck) changeImageAdvice() string {
	if c.in.isTooOld() {
		return "follow the upgrade path of " + TooOld + ", which changes the image in one of its stages"
	}

	image := kops.SupportedImage(string(c.in.Spec.Cloud), c.isARM())
	if c.group.Karpenter { // up to 1.35 kOps does not choose its AMI (v1.35.2:docs/operations/karpenter.md:66)
		return fmt.Sprintf("set spec.amiSelectorTerms of the group's EC2NodeClass and spec.image of %s to an image of %s, and wait until Karpenter has replaced its nodes",
			c.group.Name, kops.RecommendedOS())
	}
	if partition := c.in.Spec.AWSPartition(); image == "" || partition != "" && partition != "aws" {
		return fmt.Sprintf("set spec.image of %s to an image of %s, then update the cluster and roll the group with %s", c.group.Name, kops.RecommendedOS(), c.describeCurrentKopsVersion())
	}
	return fmt.Sprintf("change the instance group to %s with %s: %s", kops.RecommendedOS(), c.describeCurrentKopsVersion(),
		shell.Chain(c.in.editGroup(c.group.Name, "--set", "spec.image="+image), c.in.update(), c.in.rollingUpdate("--instance-group", c.group.Name)))
}

func (c imageCheck) describeCurrentKopsVersion() string {
	if _, minor, known := majorMinor(c.in.Version); known {
		return "kOps " + kops.Release(minor).String()
	}
	return "the cluster's current kOps"
}

// graviton matches the AWS instance types with ARM CPUs, such as m7g.large and im4gn.large.
var graviton = regexp.MustCompile(`^(a1\.|[a-z]+\d+g)`)

func (c imageCheck) isARM() bool {
	_, ami := c.templateAMI()
	return ami.ARM || strings.Contains(c.group.Image, "arm64") || strings.Contains(c.group.Image, "aarch64") ||
		c.in.Spec.Cloud == cluster.AWS && graviton.MatchString(c.instanceGroupSpec().At("machineType").Text())
}
