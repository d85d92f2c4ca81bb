// Package unapplied finds the edits of a cluster's spec and instance groups that no `kops update cluster` has applied. The next
// update applies them, whatever it is run for.
//
// It compares the spec with what the last update wrote: cluster-completed.spec, node configurations, launch templates and Auto
// Scaling groups. The completed spec has kOps's defaults filled in, so a removed field is found only if kOps has no default for it.
//
// The package is pure. A [Change] has values only for fields that cannot hold a secret.
package unapplied

import (
	"cmp"
	"path"
	"regexp"
	"strings"
)

// Change is one unapplied edit.
type Change struct {
	// Group is the instance group; empty for the cluster's spec.
	Group string `json:"group,omitempty"`
	// Field is a path such as spec.kubelet.maxPods; empty if the whole instance group was added or removed.
	Field string `json:"field,omitempty"`
	Kind  Kind   `json:"kind"`
	// From and To are the applied and the new value, where they may be shown.
	From string `json:"from,omitempty"`
	To   string `json:"to,omitempty"`
}

// Kind is what an edit did.
type Kind string

// The kinds of edit.
const (
	Added   Kind = "added"
	Changed Kind = "changed"
	Removed Kind = "removed"
)

// String returns the change in a few words, such as "instance group nodes: spec.maxSize 3 -> 5".
func (c Change) String() string {
	text := c.Field + " " + string(c.Kind)
	switch {
	case c.Field == "":
		return "instance group " + c.Group + " " + string(c.Kind)
	case c.To != "":
		text = c.Field + " " + cmp.Or(c.From, "unset") + " -> " + c.To
	}
	if c.Group != "" {
		return "instance group " + c.Group + ": " + text
	}
	return text
}

// Version normalises a kubernetesVersion, which may have a leading v or be the URL of a build.
func Version(kubernetesVersion string) string {
	version, _, _ := strings.Cut(strings.TrimSpace(kubernetesVersion), "?")
	if version == "" {
		return ""
	}
	return strings.TrimPrefix(path.Base(version), "v")
}

var versionLine = regexp.MustCompile(`\nKubernetesVersion: "?([^"\s]+)`)

// NodeVersion returns the Kubernetes version in a nodeupconfig.yaml; empty if it has none.
func NodeVersion(nodeConfig []byte) string {
	if m := versionLine.FindSubmatch(nodeConfig); m != nil {
		return Version(string(m[1]))
	}
	return ""
}
