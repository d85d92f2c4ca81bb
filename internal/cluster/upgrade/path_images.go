package upgrade

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

// Image is what is known about the spec.image of an instance group that has one.
type Image struct {
	Group, Name string
	// OS is zero if it is not known.
	OS  kops.OS
	ARM bool
	// Bastion is true if the group runs no nodeup, and so may have any system.
	Bastion bool
	State   ImageState
	// ID is that of a deprecated AMI.
	ID string
}

// ImageState is whether kOps finds an image in the cloud.
type ImageState int

// The states of an image.
const (
	NotLookedUp ImageState = iota
	Found
	// Deprecated means that kOps finds the AMI only by its ID.
	Deprecated
	// Gone: no instance can be launched from it.
	Gone
)

// imageChange is what a stage does about the images of some instance groups. The groups for which it is the same share a prerequisite.
type imageChange struct {
	text, source string // the text has %s for the groups
	// One of these is set, unless the change is advice: the new spec.image, a command that prints it, or that the operator has to choose it.
	image    string
	lookUp   shell.Line
	inEditor bool
}

// prepareImages returns what to do about the images before the stage to some versions, after which kOps upTo has to boot them.
func (t *traveler) prepareImages(to kops.Versions, upTo kops.Release) (due []Prerequisite) {
	var changes []imageChange
	groups := map[imageChange][]string{}
	pinsFlatcar := false
	for i := range t.images {
		image := &t.images[i]
		change, needed := t.replaceImage(image, to, upTo)
		if !needed && !t.hasStarted {
			change, needed = t.pinImage(*image)
			pinsFlatcar = pinsFlatcar || needed && kops.IsFlatcarImage(image.Name)
		}
		if !needed && image.OS == (kops.OS{}) && !image.Bastion && upTo > to.Kops {
			change, needed = checkUnknownSystem(), true
		}

		if needed && groups[change] == nil {
			changes = append(changes, change)
		}
		if needed {
			groups[change] = append(groups[change], image.Group)
		}
	}

	for _, change := range changes {
		text := strings.Replace(change.text, "%s", describeGroups(groups[change], len(t.Cluster.Groups)), 1)
		due = append(due, newPrerequisite(text, change.source, t.imageScript(change, groups[change])))
	}
	if pinsFlatcar && !t.Spec.Cluster.At("kubelet", "volumePluginDirectory").IsSet() {
		due = append(due, t.follow(kops.Advice{
			Text:   "Set spec.kubelet.volumePluginDirectory: kOps does that only if spec.image has the word Flatcar.",
			Source: "v1.36.2:upup/pkg/fi/cloudup/apply_cluster.go:199",
			Edits:  []kops.Edit{kops.SetField("", "spec.kubelet.volumePluginDirectory", kops.FlatcarPluginDirectory)},
		}, to.Kops))
	}

	return due
}

func (t *traveler) imageScript(change imageChange, groups []string) (script shell.Script) {
	release := t.editor()
	target := t.shellOf(release)
	if !change.lookUp.IsZero() {
		lookUp := shell.Script{Commands: []shell.Line{shell.Capture("ami", change.lookUp)}}
		return lookUp.Then(kops.SetImageScript(target, release, groups))
	}

	var edits []kops.Edit
	for _, group := range groups {
		switch {
		case change.image != "":
			edits = append(edits, kops.SetField(group, "spec.image", change.image))
		case change.inEditor:
			script.Commands = append(script.Commands, kops.EditorCommand(target, group))
		}
	}

	script = script.Then(t.Spec.EditScript(target, release, edits...))
	script.Notes = slices.Compact(script.Notes)
	return script
}

// pinImage returns the change that names an AMI by its ID, if kOps may no longer find it by its name.
func (t *traveler) pinImage(image Image) (_ imageChange, needed bool) {
	const source = "https://github.com/kubernetes/kops/issues/14027"
	owner, name, isNamed := kops.SplitAMIName(image.Name)
	switch {
	case image.State == Deprecated:
		return imageChange{
			text:   `Set spec.image of %s to the ID of its AMI. The AMI is deprecated, so kOps fails with "could not find Image" for its name.`,
			source: source, image: image.ID,
		}, true
	case image.State == NotLookedUp && isNamed && t.Cluster.Cloud == cluster.AWS:
		return imageChange{
			text: `Set spec.image of %s to the ID of its AMI. A public AMI is deprecated after two years at the latest, and kOps then fails with ` +
				`"could not find Image" for its name. If the ID is None, the AMI is gone: set a newer image of the same system.`,
			source: source,
			lookUp: t.Shell.AWS("ec2 describe-images --owners %s --filters %s --include-deprecated --query %s --output text", owner, "Name=name,Values="+name, "Images[0].ImageId"),
		}, true
	}

	return imageChange{}, false
}

// replaceImage returns the change to another system, if the image is gone, or if kOps upTo cannot boot it. It updates the image.
func (t *traveler) replaceImage(image *Image, to kops.Versions, upTo kops.Release) (change imageChange, needed bool) {
	_, until, supported := image.OS.Releases()
	runsNodeup := image.OS != kops.OS{} && !image.Bastion
	var why string
	switch {
	case image.State == Gone:
		why, change.source = "no instance can be launched from its image", "https://github.com/kubernetes/kops/issues/17437"
	case runsNodeup && (!supported || until < upTo):
		why, change.source = fmt.Sprintf("kOps %s cannot boot %s", upTo, image.OS), "v1.36.2:util/pkg/distributions/identify.go"
	case runsNodeup && !image.OS.RunsContainerd(2, 1) && t.installsContainerd21(kops.Versions{Kops: upTo, Kubernetes: to.Kubernetes}):
		why = fmt.Sprintf("kOps %s installs containerd 2.1 or later, which needs a newer glibc than %s has", upTo, image.OS)
		change.source = "v1.34.0:pkg/model/components/containerd.go"
	default:
		return imageChange{}, false
	}

	successor := t.successor(image.OS, t.editor())
	change.text = fmt.Sprintf("Change spec.image of %%s to %s: %s.", successor, why)
	if image.OS.HasCgroupV1() && !successor.HasCgroupV1() {
		change.text += " The new system has cgroup v2, in which old Java and Node.js runtimes do not find their memory limit."
	}

	name := kops.ImageOf(string(t.Cluster.Cloud), successor, image.ARM)
	parameter, isParameter := strings.CutPrefix(name, "ssm:")
	partition := t.Cluster.AWSPartition()
	switch {
	case name == "", partition != "" && partition != "aws":
		change.inEditor = true
	case isParameter && !t.editor().Has(kops.SSMImages):
		change.lookUp = t.Shell.AWS("ssm get-parameter --name %s --query Parameter.Value --output text", parameter)
	default:
		change.image = name
	}

	image.OS, image.State = successor, Found
	return change, true
}

func checkUnknownSystem() imageChange {
	return imageChange{
		text:   "If the image of %s is Ubuntu 20.04, Debian 10, Amazon Linux 2 or older, change it in this stage: the kOps that migrates cannot boot it.",
		source: "v1.36.2:util/pkg/distributions/identify.go",
	}
}

// installsContainerd21 reports whether nodes get containerd 2.1 or later from kOps.
func (t *traveler) installsContainerd21(v kops.Versions) bool {
	containerd := t.Spec.Cluster.At("containerd")
	pinned := containerd.At("version").IsSet() || containerd.At("packages").IsSet()
	return !containerd.At("skipInstall").IsTrue() && (v.Kops.Has(kops.RequiresContainerd21) || !pinned && v.DefaultsToContainerd21())
}

// successor returns the newest system that a release can boot in place of another: of the same distribution if there is one
// that the migration's kOps supports too, else Ubuntu, which is kOps's default.
func (t *traveler) successor(old kops.OS, r kops.Release) kops.OS {
	for _, os := range kops.SuccessorSystems() {
		breaksCNI := os == kops.OS{Distribution: kops.Ubuntu, Version: "22.04"} && !r.Has(kops.AmazonVPCOnUbuntu2204) && t.Spec.Cluster.At("networking", "amazonvpc").IsSet()
		if os.SupportedBy(r) && !breaksCNI && (os.Distribution == old.Distribution || os.Distribution == kops.Ubuntu) {
			return os
		}
	}
	return kops.OS{Distribution: kops.Ubuntu, Version: "20.04"}
}

func describeGroups(names []string, groupsInCluster int) string {
	switch len(names) {
	case 1:
		return "instance group " + names[0]
	case groupsInCluster:
		return "every instance group"
	}
	return "instance groups " + strings.Join(names, ", ")
}
