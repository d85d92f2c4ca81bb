package kops

import "fmt"

// LatestVersion returns the latest patch of the release whose behavior Muster knows. Muster downloads and advises that patch.
func (r Release) LatestVersion() string { return fmt.Sprintf("%s.%d", r, LatestPatch(r)) }

// VersionAfter returns the version of the release with which to migrate a cluster that kOps last has updated:
// [Release.LatestVersion], or last if that is a later patch, since kOps refuses a downgrade.
func (r Release) VersionAfter(last string) string {
	if r.patchOf(last) > LatestPatch(r) {
		return last
	}
	return r.LatestVersion()
}

// oldestPatchToMigrate has the first patch that Muster uses without being told to, for the releases whose earlier ones have [regressions].
var oldestPatchToMigrate = map[Release]int{Release136: 2}

// CanMigrate reports whether a version can take the place of the one that [Release.VersionAfter] returns.
func (r Release) CanMigrate(version, last string) bool {
	return r.patchOf(version) >= max(oldestPatchToMigrate[r], r.patchOf(last))
}

// VersionsBefore returns the known patches of the release that came before one of its versions, the newest first.
func (r Release) VersionsBefore(version string) (earlier []string) {
	for patch := min(r.patchOf(version)-1, LatestPatch(r)); patch >= 0; patch-- {
		earlier = append(earlier, fmt.Sprintf("%s.%d", r, patch))
	}
	return earlier
}

// patchOf returns the patch number of a version of the release; -1 for what came before its first patch, and for other releases.
func (r Release) patchOf(version string) int {
	if v := parseSemver(version); v != nil && Release(v[1]) == r {
		return v[2]
	}
	return -1
}
