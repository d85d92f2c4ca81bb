// Package imagepin keeps an instance group on the AMI of its launch template while kOps updates the cluster.
//
// Every update resolves a spec.image such as ssm:PARAMETER again. If the vendor has published an AMI since the last one, an update
// would give the nodes an image that nobody has seen, and make those outdated that a migration has just replaced.
//
// A pin changes nothing but the AMI. It is the AMI's ID, except where kOps reads the text of spec.image:
//
//   - A Flatcar image is pinned as OWNER/NAME. If that would not find the AMI, or would not say Flatcar, the group is not pinned.
//   - A group of Karpenter is not pinned, since kOps copies the text into its EC2NodeClass
//     (v1.36.2:upup/pkg/fi/cloudup/template_functions_karpenter.go:207).
//
// The package is pure.
package imagepin

import (
	"maps"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

// The annotations of an instance group while it is pinned.
const (
	// Annotation has the group's own spec.image.
	Annotation = "muster.dev/pinned-image"
	// pinAnnotation has the spec.image that Muster has set. A pin without it is an AMI's ID.
	pinAnnotation = "muster.dev/pinned-image-to"
)

var (
	annotationsPath = spec.Path{{Key: "metadata"}, {Key: "annotations"}}
	imagePath       = spec.Path{{Key: "spec"}, {Key: "image"}}
)

func annotationPath(name string) spec.Path {
	return slices.Concat(annotationsPath, spec.Path{{Key: name}})
}

// manifest is the part of an instance group's manifest that has the pin.
type manifest struct {
	Metadata struct{ Annotations map[string]string }
	Spec     struct{ Image string }
}

// Images returns the spec.image to pin for each instance group whose own can resolve to another AMI. seen may be nil.
func Images(c *cluster.Cluster, seen *cloud.Observation) map[string]string {
	images, byName := findAMIs(c, seen)
	for group, id := range byName {
		// kOps's search by name leaves out deprecated AMIs (v1.36.2:upup/pkg/fi/cloudup/awsup/aws_cloud.go, resolveImage).
		if ami := seen.Images[id]; ami.Owner != "" && !ami.Unlisted && ami.Unusable == "" && kops.IsFlatcarImage(ami.Name) {
			images[group] = ami.Owner + "/" + ami.Name
		}
	}
	return images
}

// NamesNeeded returns the IDs of the AMIs that [Images] looks up in [cloud.Observation.Images].
func NamesNeeded(c *cluster.Cluster, seen *cloud.Observation) []string {
	_, byName := findAMIs(c, seen)
	return slices.Collect(maps.Values(byName))
}

// findAMIs returns the AMI IDs of the instance groups that are pinned by ID, and of those that are pinned by name.
func findAMIs(c *cluster.Cluster, seen *cloud.Observation) (byID, byName map[string]string) {
	byID, byName = map[string]string{}, map[string]string{}
	if seen == nil || c.Cloud != cluster.AWS {
		return byID, byName
	}
	for _, g := range c.Groups {
		switch built, _ := lists.Find(seen.Groups, func(b cloud.Group) bool { return b.Name == g.Name }); {
		case built.Template.Image == "", g.Karpenter, !kops.IsDynamicImage(g.Image):
		case kops.IsFlatcarImage(g.Image):
			byName[g.Name] = built.Template.Image
		default:
			byID[g.Name] = built.Template.Image
		}
	}
	return byID, byName
}

// Pin returns an instance group's manifest with one of [Images] as its image. One that is pinned stays as it is.
func Pin(group []byte, image string) ([]byte, error) {
	var m manifest
	if err := spec.Decode(group, &m); err != nil {
		return nil, err
	}
	if _, pinned := m.Metadata.Annotations[Annotation]; pinned {
		return group, nil
	}
	return spec.Edit(group, spec.Set(imagePath, image), spec.Set(annotationPath(Annotation), m.Spec.Image), spec.Set(annotationPath(pinAnnotation), image))
}

// Unpin undoes [Pin]. An image that the operator has set since then stays.
func Unpin(group []byte) ([]byte, error) {
	var m manifest
	if err := spec.Decode(group, &m); err != nil {
		return nil, err
	}
	own, pinned := m.Metadata.Annotations[Annotation]
	if !pinned {
		return group, nil
	}
	changes, isPin := []spec.Change{spec.Remove(annotationPath(Annotation))}, strings.HasPrefix(m.Spec.Image, "ami-")
	if pin, recorded := m.Metadata.Annotations[pinAnnotation]; recorded {
		changes, isPin = append(changes, spec.Remove(annotationPath(pinAnnotation))), m.Spec.Image == pin
	}
	if len(changes) == len(m.Metadata.Annotations) {
		changes = []spec.Change{spec.Remove(annotationsPath)}
	}
	switch {
	case !isPin:
	case own == "":
		changes = append(changes, spec.Remove(imagePath))
	default:
		changes = append(changes, spec.Set(imagePath, own))
	}
	return spec.Edit(group, changes...)
}
