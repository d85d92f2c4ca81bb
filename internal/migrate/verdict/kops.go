package verdict

import (
	"context"
	"os"
	"sync"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/kopsbin/download"
)

// FindKops returns the first binary of this machine whose version is accepted: $KOPS, kops in PATH, or the wanted version in the cache.
// It returns nil if there is none. state is the URL of the state store.
func FindKops(ctx context.Context, open kopsbin.Opener, state, wanted string, accepts func(version string) bool) *kopsbin.Kops {
	dir, _ := download.DefaultDir() // without one, nothing is in the cache
	cached, _ := download.Cache{Dir: dir}.Path(wanted)
	for _, path := range []string{os.Getenv("KOPS"), "kops", cached} {
		if path == "" {
			continue
		}
		if k, _, err := open(ctx, path, state); err == nil && accepts(k.Version) {
			return k
		}
	}
	return nil
}

// InstalledKops returns a function for [Options.FindKops]. It prefers the binary that muster migrate has downloaded, and then
// kops in PATH, if that is of the same release. It runs kops at most once, and downloads nothing.
func InstalledKops(ctx context.Context) func(version string) string {
	releaseInPath := sync.OnceValues(func() (kops.Release, error) {
		_, release, err := kopsbin.Open(ctx, "kops", "")
		return release, err
	})
	dir, _ := download.DefaultDir() // without one, nothing is in the cache
	return func(version string) string {
		if path, present := (download.Cache{Dir: dir}).Path(version); present {
			return path
		}
		wanted, err := kops.ParseAnyRelease(version)
		if err != nil {
			return ""
		}
		if release, err := releaseInPath(); err == nil && release == wanted {
			return "kops"
		}
		return ""
	}
}
