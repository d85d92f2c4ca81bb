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
	case !os.known:
		s.NotChecked = append(s.NotChecked, "operating system: "+os.source)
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
