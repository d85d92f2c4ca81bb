package kops

import (
	"slices"
	"strconv"
	"strings"
)

// subject is a spec, and the version of kOps that is to update it.
type subject struct {
	Spec
	version string
	release Release
	// next has the facts of that version, and last those of the version that last updated the cluster.
	last, next Patch
}

// match is a field to which a difference applies.
type match struct {
	Field
	group  string   // empty for a field of the Cluster object
	edit   []string // flags of kops edit
	detail string   // continues the row's fix
}

// field returns a field of the Cluster object.
func (s subject) field(keys ...string) match { return match{Field: s.Cluster.At(keys...)} }

// field returns a field of the instance group.
func (g InstanceGroup) field(keys ...string) match {
	return match{Field: g.Spec.At(keys...), group: g.Name}
}

// at returns a field below m.
func (m match) at(keys ...string) match { return match{Field: m.At(keys...), group: m.group} }

// withSet returns the matched spec field with a suggested fix: the kops edit flag that sets it to value.
func (m match) withSet(value string) match {
	return m.withKopsEditFlags("--set=" + editPath(m.Path, OldestKnownRelease) + "=" + value)
}

// withUnset returns the matched spec field with a suggested fix: the kops edit flag that removes it.
func (m match) withUnset() match {
	return m.withKopsEditFlags("--unset=" + editPath(m.Path, OldestKnownRelease))
}

// withKopsEditFlags returns the matched spec field with more kops edit flags in its suggested fix.
func (m match) withKopsEditFlags(flags ...string) match {
	m.edit = slices.Concat(m.edit, flags)
	return m
}

// when returns m if the condition holds.
func (m match) when(condition bool) []match {
	if !condition {
		return nil
	}
	return []match{m}
}

// everyCluster always returns one empty match, for a change in kOps that affects every cluster whatever its spec.
func everyCluster(subject) []match { return []match{{}} }

// isSet is the condition that the Cluster object has a field.
func isSet(keys ...string) func(subject) []match {
	return func(s subject) []match { return s.field(keys...).when(s.field(keys...).IsSet()) }
}

// isTrue is the condition that a field of the Cluster object is true.
func isTrue(keys ...string) func(subject) []match {
	return func(s subject) []match { return s.field(keys...).when(s.field(keys...).IsTrue()) }
}

// findAny returns a condition that combines the matches of all the given ones.
func findAny(conditions ...func(subject) []match) func(subject) []match {
	return func(s subject) (all []match) {
		for _, find := range conditions {
			all = append(all, find(s)...)
		}
		return all
	}
}

// inEachGroup applies find to each instance group that runs nodeup, which a bastion does not. For a manifest without
// instance groups it uses a group that overrides nothing.
func inEachGroup(find func(subject, InstanceGroup) []match) func(subject) []match {
	return func(s subject) (all []match) {
		if len(s.Groups) == 0 {
			return find(s, InstanceGroup{Spec: Field{Path: "spec"}})
		}
		for _, g := range s.Groups {
			if g.role() != "Bastion" {
				all = append(all, find(s, g)...)
			}
		}
		return all
	}
}

// inEachItem applies find to each element of a list in the Cluster object.
func inEachItem(list string, find func(subject, match) []match) func(subject) []match {
	return func(s subject) (all []match) {
		for _, item := range s.Cluster.At(list).Items() {
			all = append(all, find(s, match{Field: item})...)
		}
		return all
	}
}

// clusterAndGroupFields returns a field of the Cluster object and the field of the same path of each instance group.
func (s subject) clusterAndGroupFields(keys ...string) []match {
	all := []match{s.field(keys...)}
	for _, g := range s.Groups {
		all = append(all, g.field(keys...))
	}
	return all
}

// effectiveField returns an instance group's field, or the cluster's if the group does not override it.
func (s subject) effectiveField(g InstanceGroup, keys ...string) match {
	if own := g.field(keys...); own.IsSet() {
		return own
	}
	return s.field(keys...)
}

func (s subject) isOnCloud(c string) bool { return s.field("cloudProvider").Text() == c }

func (g InstanceGroup) role() string { return g.Spec.At("role").Text() }

func (g InstanceGroup) isControlPlane() bool {
	return g.role() == "Master" || g.role() == "ControlPlane"
}

// semver is the major, minor and patch number of a version. It is nil for a text that is no version.
type semver []int

// parseSemver reads a version as tolerantly as kOps does: 2.1, v2.1.0 and 2.1.0-rc.1 are versions. The last is older than the others.
func parseSemver(text string) semver {
	text, _, _ = strings.Cut(strings.TrimPrefix(strings.TrimSpace(text), "v"), "+")
	text, _, prerelease := strings.Cut(text, "-")
	v := semver{0, 0, 0}
	for i, part := range strings.SplitN(text, ".", len(v)) {
		n, err := strconv.Atoi(part)
		if err != nil {
			return nil
		}
		v[i] = n
	}
	if prerelease {
		v[2]--
	}
	return v
}

// before reports whether v is a version, and older than the given one.
func (v semver) before(major, minor int) bool {
	return v != nil && slices.Compare(v, semver{major, minor, 0}) < 0
}

// atLeast reports whether v is a version, and not older than the given one.
func (v semver) atLeast(major, minor int) bool { return v != nil && !v.before(major, minor) }

// hasMinorOf reports whether v and w are versions that differ at most in their patch.
func (v semver) hasMinorOf(w semver) bool { return v != nil && w != nil && slices.Equal(v[:2], w[:2]) }
