package audit

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

func withFeatureFlags(flags kops.FeatureFlags) change {
	return func(in *Input) { in.FeatureFlags = flags }
}

func TestTheFlagAPIServerNodesBlocksUntilNeitherTheShellNorTheClusterHasIt(t *testing.T) {
	isSet := withFeatureFlags("-ImageDigest,+APIServerNodes")
	wasApplied := func(in *Input) { in.Inspection.HasAPIServerNodesFlag = true }
	withGroup := func(in *Input) {
		in.Spec.Groups = append(in.Spec.Groups, cluster.Group{Name: "api", Role: cluster.RoleAPIServer})
	}

	for name, tt := range map[string]struct {
		with                   change
		want                   string
		needsRoll, hidesChange bool
	}{
		"neither":             {with: withFeatureFlags("-ImageDigest,Spotinst")},
		"only the shell":      {with: isSet, want: flagEndsBackups},
		"both":                {with: both(isSet, wasApplied), want: flagEndsBackups, needsRoll: true},
		"only the cluster":    {with: wasApplied, want: flagEndsBackups, needsRoll: true, hidesChange: true},
		"a group of the role": {with: both(isSet, wasApplied, withGroup), want: "MU604", needsRoll: true},
	} {
		t.Run(name, func(t *testing.T) {
			in := healthy()
			both(gossiping, tt.with)(&in)

			blockers := Run(in, nil).Blockers()
			f, _ := lists.Find(blockers, func(f Finding) bool { return strings.Contains(f.Next, "remove APIServerNodes from KOPS_FEATURE_FLAGS") })
			if f.ID != tt.want || strings.Contains(f.Next, "rolling-update") != tt.needsRoll || in.UpdateWouldDropFlag(blockers) != tt.hidesChange {
				t.Errorf("got %s %q, and hidden changes: %t; want %+v", f.ID, f.Next, in.UpdateWouldDropFlag(blockers), tt)
			}
		})
	}
}
