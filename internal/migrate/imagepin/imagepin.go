// Package imagepin keeps an instance group on the AMI of its launch template while kOps updates the cluster.
//
// Every update resolves a spec.image such as ssm:PARAMETER again. If the vendor has published an AMI since the last one, an update
// would give the nodes an image that nobody has seen, and make those outdated that a migration has just replaced.
//
// The package is pure.
package imagepin

import (
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

// Annotation of an instance group has its own spec.image while Muster has set another.
const Annotation = "muster.dev/pinned-image"

var (
	annotationPath = spec.Path{{Key: "metadata"}, {Key: "annotations"}, {Key: Annotation}}
	imagePath      = spec.Path{{Key: "spec"}, {Key: "image"}}
)

// manifest is the part of an instance group's manifest that has the pin.
type manifest struct {
	Metadata struct{ Annotations map[string]string }
	Spec     struct{ Image string }
}

// Images returns the AMI to pin for each instance group whose spec.image can resolve to another. seen may be nil.
func Images(c *cluster.Cluster, seen *cloud.Observation) map[string]string {
	images := map[string]string{}
	if seen == nil || c.Cloud != cluster.AWS {
		return images
	}
	for _, g := range c.Groups {
		if built, _ := lists.Find(seen.Groups, func(b cloud.Group) bool { return b.Name == g.Name }); built.Template.Image != "" && kops.IsDynamicImage(g.Image) {
			images[g.Name] = built.Template.Image
		}
	}
	return images
}

// Pin returns an instance group's manifest with an AMI as its image. One that is pinned stays as it is.
func Pin(group []byte, ami string) ([]byte, error) {
	var m manifest
	if err := spec.Decode(group, &m); err != nil {
		return nil, err
	}
	if _, pinned := m.Metadata.Annotations[Annotation]; pinned {
		return group, nil
	}
	return spec.Edit(group, spec.Set(imagePath, ami), spec.Set(annotationPath, m.Spec.Image))
}

// Unpin undoes [Pin]. An image other than an AMI ID that the operator has set since then stays.
func Unpin(group []byte) ([]byte, error) {
	var m manifest
	if err := spec.Decode(group, &m); err != nil {
		return nil, err
	}
	own, pinned := m.Metadata.Annotations[Annotation]
	if !pinned {
		return group, nil
	}
	changes := []spec.Change{spec.Remove(annotationPath)}
	if len(m.Metadata.Annotations) == 1 {
		changes[0] = spec.Remove(annotationPath[:2])
	}
	switch {
	case !strings.HasPrefix(m.Spec.Image, "ami-"):
	case own == "":
		changes = append(changes, spec.Remove(imagePath))
	default:
		changes = append(changes, spec.Set(imagePath, own))
	}
	return spec.Edit(group, changes...)
}
