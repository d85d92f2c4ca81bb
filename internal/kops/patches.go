package kops

import "fmt"

// LatestVersion returns the latest patch of the release whose behavior Muster knows, such as 1.36.2. Later ones are accepted too.
func (r Release) LatestVersion() string { return fmt.Sprintf("%s.%d", r, LatestPatch(r)) }

// VersionAfter returns the version of the release with which to migrate a cluster that kOps last has updated:
// [Release.LatestVersion], or last if that is a later patch, since kOps refuses a downgrade.
func (r Release) VersionAfter(last string) string {
	if r.patchOf(last) > LatestPatch(r) {
		return last
	}
	return r.LatestVersion()
}

// CanMigrate reports whether a version can take the place of the one that [Release.VersionAfter] returns.
func (r Release) CanMigrate(version, last string) bool {
	return r.patchOf(version) >= r.patchOf(r.VersionAfter(last))
}

// patchOf returns the patch number of a version of the release; -1 for what came before its first patch, and for other releases.
func (r Release) patchOf(version string) int {
	if v := parseSemver(version); v != nil && Release(v[1]) == r {
		return v[2]
	}
	return -1
}
