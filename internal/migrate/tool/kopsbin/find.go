package kopsbin

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

// releasesPage is where people download kOps.
const releasesPage = "https://github.com/kubernetes/kops/releases"

// ErrNotFound is wrapped by the error of [Open] if there is no such file.
var ErrNotFound = errors.New("no kops")

// An Opener opens a binary as [Open] does.
type Opener func(ctx context.Context, path, state string) (*Kops, kops.Release, error)

// Find finds the binary: the given path, then $KOPS, then kops in PATH. Its
// version must be of the release that the plan is made for. Errors say what to do.
func (open Opener) Find(ctx context.Context, given, state string, release kops.Release) (*Kops, error) {
	k, is, err := open(ctx, cmp.Or(given, os.Getenv("KOPS"), "kops"), state)
	switch {
	case errors.Is(err, ErrNotFound):
		if given == "" && os.Getenv("KOPS") != "" {
			err = fmt.Errorf("%w ($KOPS)", err)
		}
		return nil, fmt.Errorf("%w; pass kOps %s with --kops or $KOPS, or use muster migrate, which downloads it", err, release)
	case err == nil && is != release:
		return nil, fmt.Errorf("%s is kOps %s, but the plan needs kOps %s; pass that binary with --kops, or use muster migrate, which downloads it", k.Path, k.Version, release)
	}
	return k, err
}

// FindRelease finds the kops binary named by given, and fails unless it is of release. state is the state store's URL.
func FindRelease(ctx context.Context, given, state string, release kops.Release) (*Kops, error) {
	k, is, err := Open(ctx, given, state)
	switch {
	case errors.Is(err, ErrNotFound):
		return nil, fmt.Errorf("%w; download kOps %s from %s", err, release, releasesPage)
	case err == nil && is != release:
		return nil, fmt.Errorf("%s is kOps %s; use a binary of kOps %s from %s", k.Path, k.Version, release, releasesPage)
	}
	return k, err
}

// FindForRollback finds the binary that a rollback restores with. Its version must render the original configuration:
// another may remove what running workers need before its templates turn out to be wrong. to is the plan's DNS mode.
func (open Opener) FindForRollback(ctx context.Context, given, state string, to cluster.DNSMode, spec *cluster.Cluster, version string) (*Kops, error) {
	accepted, err := restoreReleases(to, spec, version)
	if err != nil {
		return nil, err
	}
	k, is, err := open(ctx, given, state)
	switch {
	case errors.Is(err, ErrNotFound):
		return nil, fmt.Errorf("%w; download kOps %s from %s", err, joinReleasesWithOr(accepted), releasesPage)
	case err == nil && !slices.Contains(accepted, is):
		return nil, fmt.Errorf("%s is kOps %s, but restoring the original configuration needs kOps %s; pass that binary instead, from %s", k.Path, k.Version, joinReleasesWithOr(accepted), releasesPage)
	}
	return k, err
}

// restoreReleases returns the kOps releases that render what a rollback restores: the one that had last updated the
// cluster when the plan was made or, for a plan to gossip, those that render gossip from the spec. Releases that render
// hybrid would start by removing the workers' IAM permissions.
func restoreReleases(to cluster.DNSMode, spec *cluster.Cluster, version string) ([]kops.Release, error) {
	if to != cluster.Gossip {
		r, err := kops.ParseRelease(cmp.Or(version, kops.LastGossipOnlyRelease.String()))
		return []kops.Release{r}, err
	}
	gossiping := *spec
	gossiping.DNSType = cluster.DNSPrivate
	accepted := slices.DeleteFunc(kops.Releases(), func(r kops.Release) bool {
		return !r.Has(kops.Gossip) || gossiping.DNSMode(r) != cluster.Gossip
	})
	if len(accepted) == 0 {
		return nil, fmt.Errorf("no kOps release configures gossip for the spec of %s", spec.Name)
	}
	return accepted, nil
}

func joinReleasesWithOr(all []kops.Release) string {
	return strings.Join(lists.Map(all, kops.Release.String), " or ")
}

// Open returns a runner for a kops binary and the state store state, and the binary's release, which may be one that
// Muster does not know. A path without a directory is looked up in PATH.
func Open(ctx context.Context, path, state string) (*Kops, kops.Release, error) {
	found, err := exec.LookPath(path)
	if err != nil {
		return nil, 0, explainLookup(path, err)
	}
	k := &Kops{Path: found, State: state}
	k.Start = func(ctx context.Context, args []string, out io.Writer) error {
		return k.runProcess(ctx, args, out, out)
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	var out bytes.Buffer
	switch err := k.runProcess(ctx, []string{"version", "--short"}, &out, nil); {
	case errors.Is(err, syscall.ENOEXEC):
		return nil, 0, fmt.Errorf("%s does not run on this system; download kops-%s-%s from %s", found, runtime.GOOS, runtime.GOARCH, releasesPage)
	case err != nil:
		return nil, 0, fmt.Errorf("%s version: %w; is it kops?", found, err)
	}
	k.Version = strings.TrimPrefix(strings.TrimSpace(out.String()), "v")
	is, err := kops.ParseAnyRelease(k.Version)
	if err != nil {
		return nil, 0, fmt.Errorf("%s version prints %.40q; is it kops?", found, k.Version)
	}
	return k, is, nil
}

// explainLookup returns why exec.LookPath failed for a path.
func explainLookup(path string, err error) error {
	info, statErr := os.Stat(path)
	inPath := filepath.Base(path) == path
	switch {
	case inPath && statErr == nil && !info.IsDir():
		return fmt.Errorf("%w; for the file in this directory, pass %s", notInPath(path), shell.Command("%s", "./"+path))
	case inPath && (path == "kops" || statErr != nil):
		return notInPath(path)
	case errors.Is(statErr, fs.ErrPermission):
		return fmt.Errorf("cannot read %s: permission denied", path)
	case statErr != nil:
		return fmt.Errorf("%w at %s", ErrNotFound, path)
	case info.IsDir():
		return fmt.Errorf("%s is a directory; pass the path of the kops binary", path)
	case info.Mode()&0o111 == 0 && runtime.GOOS != "windows":
		return fmt.Errorf("%s is not executable; run: %s", path, shell.Command("chmod +x %s", path))
	}
	return fmt.Errorf("%s is not executable here (%w); check its owner, and whether its file system is mounted noexec", path, errors.Unwrap(err))
}

func notInPath(name string) error {
	if name == "kops" {
		return fmt.Errorf("%w in PATH", ErrNotFound)
	}
	return fmt.Errorf("%w named %s in PATH", ErrNotFound, name)
}
