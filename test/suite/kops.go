package main

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"strings"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/show/tested"
)

// migratingKops returns the version of the binary with which the tests migrate a cluster, which may be the zero value. With KOPS_PATCH,
// that is not the pinned one.
func migratingKops(ctx context.Context, c tested.Cluster) (string, error) {
	dir, release := cmp.Or(os.Getenv("KOPS_BINARIES"), "bin"), cmp.Or(c.LastKops, kops.MigrationRelease.String())
	version, err := output(ctx, filepath.Join(dir, "kops-"+release), "version", "--short")
	return strings.TrimSpace(version), err
}

// hasPassedWithThisKops reports whether a test has last passed with the patch of kOps that it would now get, or with a later one.
func hasPassedWithThisKops(ctx context.Context, r tested.Result) bool {
	version, err := migratingKops(ctx, r.Cluster)
	return err == nil && !kops.IsOlder(r.Kops, version)
}
