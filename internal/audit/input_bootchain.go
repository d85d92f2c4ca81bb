package audit

import (
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/addons"
	"github.com/muster-dev/muster/internal/humanize"
)

// BootChain is the state of the objects that the control plane reads from the state store, apart from its node configuration.
type BootChain struct {
	// Groups holds the objects that each group's node configuration names. A group that names none is left out.
	Groups map[string]GroupObjects
	// Addons are the entries of the bootstrap channel, and Mismatches those whose manifest is missing or has another hash.
	Addons     []addons.Addon
	Mismatches []addons.Mismatch
	// AddonsReadError says why a manifest could not be read; empty if all were.
	AddonsReadError string
	// IsLocalCopy is true if the state store was read from local files, and nodes read it from elsewhere.
	IsLocalCopy bool
	// Controller is zero unless the cluster has recorded the stored kops-controller manifest as applied.
	Controller ControllerImages
}

// GroupObjects sorts the [BootObjects] of an instance group by what is known of them.
type GroupObjects struct {
	// Found and Missing are paths in the cluster's folder of the state store.
	Found, Missing []string
	// Legacy are those of Found that exist only under their former names.
	Legacy []BootObject
	// Elsewhere are the URLs outside that folder.
	Elsewhere []string
	// ReadError says why the others could not be looked for; empty if there are none.
	ReadError string
}

// ControllerImages are the images of kops-controller in its stored manifest and in its DaemonSet.
type ControllerImages struct{ Stored, Running string }

// ReadError returns why a part of the chain could not be read; empty if all of it was.
func (b BootChain) ReadError() string {
	why := b.AddonsReadError
	for _, g := range b.Groups {
		why = max(why, g.ReadError) // max makes the choice deterministic
	}
	return why
}

// isControlPlaneKeyset reports whether a state store path is a keyset under pki/. It leaves out the cluster's CA, which
// a copy of a state store may have so that clients can be verified.
func isControlPlaneKeyset(path string) bool {
	return strings.HasPrefix(path, "pki/") && !strings.HasPrefix(path, "pki/private/kubernetes-ca/")
}

func isUnderManifestsDir(path string) bool { return strings.HasPrefix(path, "manifests/") }

// isSecret reports whether an object is one that kOps cannot generate again without breaking the cluster.
func isSecret(path string) bool {
	return !isUnderManifestsDir(path) && !strings.HasPrefix(path, "addons/")
}

func isAddonManifestMissing(m addons.Mismatch) bool { return m.Missing }

// lacksAll reports whether node configurations name objects of a kind, and none of them exists.
func (b BootChain) lacksAll(kind func(path string) bool) bool {
	named := false
	for _, g := range b.Groups {
		if slices.ContainsFunc(g.Found, kind) {
			return false
		}
		named = named || slices.ContainsFunc(g.Missing, kind)
	}
	return named
}

// isPartialCopy reports whether the state store is a copy that was made without keys, as for a review or an emulator. What such a copy
// lacks says nothing about the cluster. A bucket that has every add-on and no key has lost its keys.
func (b BootChain) isPartialCopy() bool {
	return b.lacksAll(isControlPlaneKeyset) && (b.IsLocalCopy || slices.ContainsFunc(b.Mismatches, isAddonManifestMissing))
}

// missingObjects returns the objects that a group's nodes would not find at boot.
func (b BootChain) missingObjects(group string) []string {
	missing := b.Groups[group].Missing
	if !b.isPartialCopy() {
		return missing
	}
	return slices.DeleteFunc(slices.Clone(missing), func(path string) bool { return !isUnderManifestsDir(path) || b.lacksAll(isUnderManifestsDir) })
}

// addonMismatches returns the add-ons that the control plane cannot apply as the bootstrap channel describes them.
func (b BootChain) addonMismatches() []addons.Mismatch {
	if !b.isPartialCopy() {
		return b.Mismatches
	}
	return slices.DeleteFunc(slices.Clone(b.Mismatches), isAddonManifestMissing)
}

const partialCopy = "the state store has none of the control plane's keysets, so it is assumed to be a partial copy"

// evaluateObjects records whether the state store has every object that the group's new node reads at boot.
func (c *bootCheck) evaluateObjects() {
	b := c.in.Inspection.Boot
	g, read := b.Groups[c.group.Name]
	switch missing := b.missingObjects(c.group.Name); {
	case !read:
	case len(missing) > 0:
		c.addLink(LinkObjects, Broken, "%s", describeMissingBootObjects(missing))
	case g.ReadError != "":
		c.addLink(LinkObjects, Undecided, "%s", g.ReadError)
	case len(g.Missing) > 0:
		c.addLink(LinkObjects, Unobservable, partialCopy)
	case len(g.Elsewhere) > 0:
		c.addLink(LinkObjects, Unobservable, "outside the cluster's folder of the state store: %s", humanize.FirstFew(g.Elsewhere, ", "))
	default:
		c.addLink(LinkObjects, Satisfied, "the state store has all %d objects that the node reads at boot", len(g.Found))
	}
}

// BootsFromStore reports whether the nodes of a role read [BootObjects]. Workers need only their node configuration.
func BootsFromStore(role cluster.Role) bool {
	return role == cluster.RoleControlPlane || role == cluster.RoleAPIServer
}
