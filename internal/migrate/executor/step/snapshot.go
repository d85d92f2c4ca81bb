package step

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/observe"
)

// Snapshot is an observation from which a step's actions are derived.
type Snapshot struct {
	*observe.Cluster
	// IncludeDone asks for the actions that are already done too, whose gates are to be checked.
	IncludeDone bool
}

// Group returns the observed instance group with this name.
func (w Snapshot) Group(name string) (cloud.Group, bool) {
	return lists.Find(w.Cloud.Groups, func(g cloud.Group) bool { return g.Name == name })
}

// Instance returns the observed instance with this ID, and its group.
func (w Snapshot) Instance(id string) (cloud.Group, cloud.Instance, bool) {
	for _, g := range w.Cloud.Groups {
		if i, found := lists.Find(g.Instances, func(i cloud.Instance) bool { return i.ID == id }); found {
			return g, i, true
		}
	}
	return cloud.Group{}, cloud.Instance{}, false
}

// GroupsOf returns the observed groups of a role sorted by name, as kOps does.
func (w Snapshot) GroupsOf(role cluster.Role) (all []cloud.Group) {
	for _, g := range w.Cloud.Groups {
		if g.Role == role {
			all = append(all, g)
		}
	}
	slices.SortFunc(all, func(a, b cloud.Group) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// DesiredSize returns how many instances a group should have. Where kOps creates each machine, the cloud's own number
// shrinks with every deletion, so the spec's is used.
func (w Snapshot) DesiredSize(g cloud.Group) int {
	at := slices.IndexFunc(w.Spec.Groups, func(s cluster.Group) bool { return s.Name == g.Name })
	switch {
	case at < 0:
		return g.Desired
	case kops.On(w.Spec.Cloud).UpdatesAfterDelete:
		return w.Spec.Groups[at].MinSize
	case g.Role == cluster.RoleControlPlane:
		return max(g.Desired, w.Spec.Groups[at].MinSize)
	}
	return g.Desired
}

// DesiredControlPlaneSize returns how many control-plane nodes the cluster should have.
func (w Snapshot) DesiredControlPlaneSize() (n int) {
	for _, g := range w.GroupsOf(cluster.RoleControlPlane) {
		n += w.DesiredSize(g)
	}
	return n
}

// ControlPlaneSize returns how many control-plane nodes have to work. One that is missing counts, and so does a surplus one.
func (w Snapshot) ControlPlaneSize() (n int) {
	for _, g := range w.GroupsOf(cluster.RoleControlPlane) {
		n += max(len(g.Living()), w.DesiredSize(g))
	}
	return n
}

// PauseImage returns a pause image that a node of a group does not have to pull.
func (w Snapshot) PauseImage(group string, node *corev1.Node) string {
	if image := w.SandboxImage(group); image != "" {
		return image
	}
	for _, image := range node.Status.Images { // only the 50 largest
		for _, name := range image.Names {
			if strings.Contains(name, "/pause:") || strings.Contains(name, "/pause@") {
				return name
			}
		}
	}
	return defaultPauseImage
}

// defaultPauseImage is the last resort, which a node has to pull from a public registry.
const defaultPauseImage = "registry.k8s.io/pause:3.10.1"
