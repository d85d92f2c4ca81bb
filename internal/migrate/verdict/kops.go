package verdict

import (
	"cmp"
	"context"
	"os"
	"slices"
	"sync"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/observe/preflight"
	"github.com/muster-dev/muster/internal/migrate/tool/download"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/shell"
)

// FindKops returns the first binary of this machine whose version is accepted: $KOPS, kops in PATH, the wanted version in the cache,
// one of [versionedNames] in PATH, or one of [earlierPatches]. It returns nil if there is none. state is the URL of the state store.
func FindKops(ctx context.Context, open kopsbin.Opener, state, wanted string, accepts func(version string) bool) *kopsbin.Kops {
	cached, _ := cachedKops(wanted)
	for _, path := range slices.Concat([]string{os.Getenv("KOPS"), "kops", cached}, versionedNames(wanted), earlierPatches(wanted)) {
		if path == "" {
			continue
		}
		if k, _, err := open(ctx, path, state); err == nil && accepts(k.Version) {
			return k
		}
	}
	return nil
}

// versionedNames returns the names by which printed commands and the manual call a version of kOps: with its patch, and without.
func versionedNames(version string) []string {
	release, err := kops.ParseAnyRelease(version)
	if err != nil {
		return nil
	}
	return []string{shell.KopsOfVersion(version), shell.KopsOfVersion(release.String())}
}

// earlierPatches returns where the patches before a version would be, in the cache and in PATH. An earlier Muster has downloaded and
// advised those.
func earlierPatches(version string) (paths []string) {
	release, err := kops.ParseAnyRelease(version)
	if err != nil {
		return nil
	}

	for _, earlier := range release.VersionsBefore(version) {
		cached, _ := cachedKops(earlier)
		paths = append(paths, cached, shell.KopsOfVersion(earlier))
	}
	return paths
}

func cachedKops(version string) (path string, present bool) {
	dir, _ := download.DefaultDir() // without one, nothing is in the cache
	return download.Cache{Dir: dir}.Path(version)
}

// InstalledKops returns a function for [Options.FindKops]. It prefers the binary that muster migrate has downloaded, and then
// one of the same release in PATH. It runs each binary at most once, and downloads nothing.
func InstalledKops(ctx context.Context) func(version string) string {
	firstOfRelease := releaseFinder(ctx, kopsbin.Open, "")
	return func(version string) string {
		if path, present := cachedKops(version); present {
			return path
		}
		return firstOfRelease(version, "kops")
	}
}

// NamedOrInstalledKops is like [InstalledKops] for a run, which may have been given binaries. It prefers kops in PATH, the named
// binaries, $KOPS and the downloaded one, in that order.
func NamedOrInstalledKops(ctx context.Context, open kopsbin.Opener, state string, named ...string) func(version string) string {
	firstOfRelease := releaseFinder(ctx, open, state)
	return func(version string) string {
		cached, _ := cachedKops(version)
		return firstOfRelease(version, slices.Concat([]string{"kops"}, named, []string{os.Getenv("KOPS"), cached})...)
	}
}

// releaseFinder returns a function that finds the first of some binaries, or else of [versionedNames], that has the release of a version.
func releaseFinder(ctx context.Context, open kopsbin.Opener, state string) func(version string, paths ...string) string {
	var mu sync.Mutex
	releases := map[string]kops.Release{} // by path; 0 for a binary that does not work

	return func(version string, paths ...string) string {
		mu.Lock()
		defer mu.Unlock()

		wanted, err := kops.ParseAnyRelease(version)
		if err != nil {
			return ""
		}

		for _, path := range slices.Concat(paths, versionedNames(version)) {
			if _, known := releases[path]; !known && path != "" {
				_, releases[path], _ = open(ctx, path, state)
			}
			if releases[path] == wanted {
				return path
			}
		}
		return ""
	}
}

// ExportForGossip returns how to export a kubeconfig of a cluster that has used gossip, and that kOps last has updated. find is as
// [Options.FindKops].
//
// A kOps without gossip is used only once it has updated the cluster. It does not look for a Classic Load Balancer
// (v1.37.0:upup/pkg/fi/cloudup/awsup/aws_cloud.go:1950), and would replace a working context with one whose server is api.NAME.
func ExportForGossip(t shell.Target, last string, find func(version string) string) preflight.Export {
	migrating := kops.MigrationRelease.VersionAfter(last)
	versions := []string{last, migrating}
	if release, err := kops.ParseAnyRelease(last); err != nil {
		versions = []string{migrating}
	} else if !release.Has(kops.Gossip) {
		versions = []string{last}
	}
	for _, version := range versions {
		if binary := find(version); binary != "" {
			return preflight.Export{Target: t.WithKops(binary)}
		}
	}
	return preflight.Export{Target: t.WithKops(shell.KopsOfVersion(versions[0])), MissingKops: versions[0]}
}

// KopsOfCluster returns the binary for a command on a gossip cluster that a version of kOps has last updated. If that version is empty,
// it is the release that Muster assumes.
func KopsOfCluster(ctx context.Context, version string) string {
	version = cmp.Or(version, kops.AssumedRelease.String())
	return cmp.Or(InstalledKops(ctx)(version), shell.KopsOfVersion(version))
}

// ReaderOfManifest returns [audit.Input.Reader] for the audit of a manifest.
func ReaderOfManifest(ctx context.Context, in audit.Input) *shell.Target {
	if in.Version == "" && in.NeedsMigration() { // the audit has no version to name
		return &shell.Target{KopsBinary: KopsOfCluster(ctx, "")}
	}
	return &shell.Target{KopsBinary: InstalledKops(ctx)(in.Version)}
}
