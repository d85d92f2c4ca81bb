package kopsbin

import (
	"fmt"

	"github.com/muster-dev/muster/internal/kops"
)

// CheckPatch fails if the binary, which [Opener.Find] has returned, has a known regression that applies to a cluster. If it has only
// others, CheckPatch returns a warning.
func (k *Kops) CheckPatch(s kops.Spec) (warning string, err error) {
	latest := kops.MigrationRelease.LatestVersion()
	if harm := kops.DescribeRegressions(k.Version, s); harm != "" {
		return "", fmt.Errorf("%s is kOps %s: %s; pass kOps %s or a later patch with --kops", k.Path, k.Version, harm, latest)
	}
	if kops.HasKnownRegressions(k.Version) {
		return fmt.Sprintf("%s is kOps %s, which has regressions; none is known to affect this cluster, but prefer kOps %s or a later patch", k.Path, k.Version, latest), nil
	}
	return "", nil
}
