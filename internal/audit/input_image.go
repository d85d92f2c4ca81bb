package audit

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
)

// identifiedOS is the operating system of an image, if it could be identified.
type identifiedOS struct {
	kops.OS
	known bool
	// source describes the evidence, or why there is none.
	source string
}

// osOfGroup identifies the system that an instance group's instances get from the next kops update.
func (in Input) osOfGroup(g cluster.Group) identifiedOS {
	if isAMIID(g.Image) {
		return in.osOfAMI(g.Image)
	}
	seen, _ := in.findCloudGroup(g.Name)
	running := in.osOfLaunchTemplate(seen)
	if kops.IsDynamicImage(g.Image) && seen.Template.Image != "" && running.known && in.NeedsMigration() { // a migration keeps the AMI
		return running
	}
	if g.Image == "" && in.usesStandardKopsChannel() {
		if os, ok := kops.DefaultOS(string(in.Spec.Cloud), in.kubernetesMinor()); ok {
			return identifiedOS{os, true, "spec.image is empty, and this is kOps's default for the cluster's Kubernetes version"}
		}
	}
	ami, described := in.Inspection.Images[seen.Template.Image]
	applied := described && namesAMI(g.Image, ami)
	os, named := kops.OSOf(g.Image)
	switch {
	case applied && (running.known || !named):
		return running
	case named && !described && !kops.IsDynamicImage(g.Image) && running.known && isOSSupportedByMigrationRelease(running.OS) && !isOSSupportedByMigrationRelease(os):
		return identifiedOS{source: fmt.Sprintf("its name indicates %s, but %s; the edit may not have been applied", os, running.source)}
	case named:
		return identifiedOS{os, true, "spec.image is " + humanize.Clip(g.Image, maxImageName)}
	case described && !kops.IsDynamicImage(g.Image): // the launch template has another image
		return identifiedOS{source: uninformativeImageName}
	}
	return running
}

const (
	maxImageName           = 160
	uninformativeImageName = "its name does not identify the operating system"
)

func isOSSupportedByMigrationRelease(os kops.OS) bool { return os.SupportedBy(kops.MigrationRelease) }

// osOfLaunchTemplate identifies the system that an instance launched now would have.
func (in Input) osOfLaunchTemplate(g cloud.Group) identifiedOS {
	if g.Template.Image != "" {
		return in.osOfAMI(g.Template.Image)
	}
	current := slices.DeleteFunc(g.Living(), func(i cloud.Instance) bool { return i.Generation != cloud.GenerationNew })
	if os := in.osOfNodes(current); os.known {
		return os
	}
	return identifiedOS{source: uninformativeImageName}
}

// osOfAMI identifies an AMI's system by the Nodes that run it, else by its name and description.
func (in Input) osOfAMI(id string) identifiedOS {
	var instances []cloud.Instance
	if in.Cloud != nil {
		for _, g := range in.Cloud.Groups {
			instances = append(instances, slices.DeleteFunc(g.Living(), func(i cloud.Instance) bool { return i.Image != id })...)
		}
	}
	os := in.osOfNodes(instances)
	if ami, described := in.Inspection.Images[id]; !os.known && !described {
		return identifiedOS{source: "the name of " + id + " was not read"}
	} else if !os.known {
		os.OS, os.known = kops.OSOf(ami.Name, ami.Description)
		os.source = fmt.Sprintf("%s is named %q", id, humanize.Clip(ami.Name, maxImageName))
	}
	// The cluster runs this AMI, so an OS that nodeup never supported must be a misidentification.
	if _, _, ever := os.Releases(); os.known && !ever && len(instances) > 0 {
		return identifiedOS{source: fmt.Sprintf("%s, yet instances run it, and no kOps since 1.18 supports %s", os.source, os.OS)}
	}
	return os
}

// osOfNodes identifies the system that the Nodes of some instances agree on.
func (in Input) osOfNodes(instances []cloud.Instance) identifiedOS {
	var reported []string
	for _, i := range instances {
		if text := in.Inspection.OSImages[i.ID]; text != "" && !slices.Contains(reported, text) {
			reported = append(reported, text)
		}
	}
	os, known := kops.OSOf(reported...)
	if !known {
		return identifiedOS{}
	}
	return identifiedOS{os, true, fmt.Sprintf("Nodes with that image report %q", humanize.Short(reported[0]))}
}

func isAMIID(image string) bool { return strings.HasPrefix(image, "ami-") }

// namesAMI reports whether a spec.image is NAME or OWNER/NAME of an AMI (v1.36.2:upup/pkg/fi/cloudup/awsup/aws_cloud.go, resolveImage).
func namesAMI(image string, ami cloud.Image) bool {
	_, name, hasOwner := strings.Cut(image, "/")
	return ami.Name != "" && (hasOwner && name == ami.Name || !hasOwner && image == ami.Name)
}

func (in Input) usesStandardKopsChannel() bool {
	return slices.Contains([]string{"", "stable", "alpha"}, in.Manifest.Spec.Cluster.At("channel").Text())
}

// kubernetesMinor returns the minor version of spec.kubernetesVersion. Without one, kOps 1.36 takes its own.
func (in Input) kubernetesMinor() int {
	// It may be a URL that ends in the version.
	if _, minor, ok := majorMinor(path.Base(in.Spec.KubernetesVersion)); ok {
		return minor
	}
	return int(kops.MigrationRelease)
}

// majorMinor reads the beginning of a version such as v1.34.2.
func majorMinor(version string) (major, minor int, ok bool) {
	_, err := fmt.Sscanf(strings.TrimPrefix(version, "v"), "%d.%d", &major, &minor)
	return major, minor, err == nil
}
