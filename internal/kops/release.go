package kops

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
)

// Release is a release line of kOps; the number is the minor version. A value
// below Release134 follows the rules of 1.34, one above Release137 those of
// 1.37.
type Release int

// The release lines whose rules are known. 1.37 means the release itself: its
// first alpha still carried gossip and counts as 1.36. The rules of 1.34 and
// 1.35 are those of 1.34.3 and 1.35.1 and later.
const (
	Release134 Release = 34
	Release135 Release = 35
	Release136 Release = 36
	Release137 Release = 37
)

// The parts that releases have in a migration. Other packages use these names or a [Feature], never a release's number.
const (
	// LastGossipOnlyRelease is the last release in which all workers gossip. A migration usually starts from it.
	LastGossipOnlyRelease = Release135
	// MigrationRelease is the only release that runs hybrid clusters, and the last that runs gossip. It migrates by default.
	MigrationRelease = Release136
	// FirstReleaseWithoutGossip refuses gossip and hybrid clusters, but looks only at the spec. So it can migrate once that has None.
	FirstReleaseWithoutGossip = Release137
	// GossipDeprecatedRelease is the first release that calls gossip deprecated.
	GossipDeprecatedRelease Release = 29
	// AssumedRelease is assumed when the release that configured a cluster is unknown. Of the releases that run gossip
	// clusters, it has the most nodes gossip, so no verdict is too optimistic.
	AssumedRelease = LastGossipOnlyRelease
)

// The limits of what is known about releases.
const (
	OldestKnownRelease = Release134 // the first of [Releases]
	NewestKnownRelease = Release137 // the last of [Releases]

	OldestReleaseWithKnownIAM    Release = 30
	OldestReleaseWithUpgradePath Release = 18
)

// Releases returns the known release lines, oldest first.
func Releases() []Release {
	return []Release{Release134, Release135, Release136, Release137}
}

// String returns "1.36" and the like.
func (r Release) String() string { return "1." + strconv.Itoa(int(r)) }

// MarshalText writes what String returns, so that JSON has "1.36".
func (r Release) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText reads one of [Releases].
func (r *Release) UnmarshalText(text []byte) (err error) {
	*r, err = ParseRelease(string(text))
	return err
}

// TooOld reports whether the release is older than all of [Releases].
func (r Release) TooOld() bool { return r < OldestKnownRelease }

// TooNew reports whether the release is newer than all of [Releases].
func (r Release) TooNew() bool { return r > NewestKnownRelease }

// Known reports whether the release is one of [Releases].
func (r Release) Known() bool { return !r.TooOld() && !r.TooNew() }

// ParseRelease returns the release line of a kOps version such as "v1.36.2". A release that Muster does not know is an
// error, since guessing how it behaves would be worse.
func ParseRelease(version string) (Release, error) {
	r, err := ParseAnyRelease(version)
	if err != nil || r.Known() {
		return r, err
	}
	next := "use a newer muster"
	if r.TooOld() {
		next = "muster audit cluster prints the upgrade path of a gossip cluster"
	}
	return 0, fmt.Errorf("kOps version %q is outside the releases that muster knows, %s to %s; %s", humanize.Short(version), OldestKnownRelease, NewestKnownRelease, next)
}

// ParseAnyRelease reads a kOps version such as "1.21", "v1.36.2" or "1.37.0-beta.1".
func ParseAnyRelease(version string) (Release, error) {
	text := strings.TrimPrefix(version, "v")
	number, pre, _ := strings.Cut(text, "-")
	parts := strings.Split(number, ".")
	if len(parts) < 2 || len(parts) > 3 || parts[0] != "1" {
		return 0, fmt.Errorf("kOps version %q is not of the form 1.36 or 1.36.2", humanize.Short(version))
	}
	for _, p := range parts {
		if _, err := strconv.ParseUint(p, 10, 16); err != nil {
			return 0, fmt.Errorf("kOps version %q is not of the form 1.36 or 1.36.2", humanize.Short(version))
		}
	}
	minor, _ := strconv.Atoi(parts[1])
	r := Release(minor)
	if r == Release137 && pre == "alpha.1" {
		return Release136, nil
	}
	return r, nil
}
