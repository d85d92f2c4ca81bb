package audit

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
)

// Successor is what is known about the next instance of an instance group.
type Successor struct {
	// Problems each prevent the instance from booting.
	Problems []string
	// NotChecked are the preconditions that could not be checked.
	NotChecked []string
}

// Successor returns what would keep a group's next instance from joining, and what could not be checked: its boot
// preconditions, and its image under its launch template's nodeup. Of [Input.Inspection] it uses Images and OSImages.
func (in Input) Successor(g cloud.Group) (s Successor) {
	for _, l := range in.evaluateFirstBoot(g).Evidence {
		switch l.State {
		case Broken:
			s.Problems = append(s.Problems, l.Name+": "+l.Detail)
		case Undecided:
			s.NotChecked = append(s.NotChecked, l.Name+": "+l.Detail)
		}
	}
	os, version := in.osOfSuccessor(g), in.Version
	if g.Template.Boot != nil {
		version = cmp.Or(g.Template.Boot.KopsVersion, version)
	}
	nodeup, err := kops.ParseRelease(version)
	switch unusable := in.Inspection.Images[g.Template.Image].Unusable; {
	case unusable != "":
		s.Problems = append(s.Problems, fmt.Sprintf("image: %s %s", g.Template.Image, unusable))
	case !os.known && in.hasNodeWithImageOf(g):
		// That Node names its system, which is none of those that kOps has dropped.
	case !os.known:
		s.NotChecked = append(s.NotChecked, "operating system: "+os.source+"; "+tryTheImage)
	case err != nil:
		s.NotChecked = append(s.NotChecked, "operating system: the version of nodeup is unknown")
	case !os.SupportedBy(nodeup):
		s.Problems = append(s.Problems, fmt.Sprintf("image: nodeup %s does not run on %s (%s); change spec.image to %s", nodeup, os.OS, os.source, kops.RecommendedOS()))
	}
	return s
}

// osOfSuccessor identifies the OS by the launch template's image, or by the spec if the cloud does not show the image.
func (in Input) osOfSuccessor(g cloud.Group) identifiedOS {
	os := in.osOfLaunchTemplate(g)
	at := slices.IndexFunc(in.Spec.Groups, func(s cluster.Group) bool { return s.Name == g.Name })
	if _, described := in.Inspection.Images[g.Template.Image]; os.known || described || at < 0 {
		return os
	}
	return in.osOfGroup(in.Spec.Groups[at])
}

const tryTheImage = "set spec.image to an image that a Node of the cluster runs, or first give this image to a group of workers"

// hasNodeWithImageOf reports whether an instance has joined the cluster with the image of a group's launch template.
func (in Input) hasNodeWithImageOf(g cloud.Group) bool {
	for _, other := range in.Cloud.Groups {
		for _, i := range other.Living() {
			_, hasNode := in.Inspection.OSImages[i.ID]
			hasImage := g.Template.Image == "" || i.Image == g.Template.Image // only AWS shows the image of a template
			if hasNode && hasImage {
				return true
			}
		}
	}

	return false
}

// checkControlPlaneImages names before a migration the images for which it would refuse to terminate a control-plane node.
func checkControlPlaneImages(in Input, r *Report) {
	if in.Cloud == nil || len(in.Inspection.OSImages) == 0 || !in.NeedsMigration() {
		return
	}

	for _, g := range in.Cloud.Groups {
		if g.Role != cluster.RoleControlPlane || in.hasNodeWithImageOf(g) {
			continue
		}

		os := in.osOfSuccessor(g)
		if !os.known {
			r.addUnread("whether a new node of %s can boot its image: %s; %s", g.Name, os.source, tryTheImage)
		}
	}
}
