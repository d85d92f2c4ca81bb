package audit

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/kops"
)

func TestReadyForKnowsTheVersionsThatNothingStartsFrom(t *testing.T) {
	version := func(v string) change { return func(in *Input) { in.Version = v } }
	kubernetes := func(v string) change { return func(in *Input) { in.Spec.KubernetesVersion = v } }
	for name, tt := range map[string]struct {
		change  change
		release kops.Release
		want    string // the blocker; empty if there is none
	}{
		"a kOps of which plan knows nothing": {both(gossiping, version("1.30.4"), kubernetes("1.30.2")), kops.Release136, "first to kOps 1.35.2 with Kubernetes 1.31.14"},
		"the same without a Kubernetes":      {both(gossiping, version("1.30.4")), kops.Release136, "known only from a spec.kubernetesVersion"},
		"a kOps newer than all":              {version("1.38.0"), kops.Release136, "use a newer muster"},
		"Kubernetes 1.30 for 1.36":           {both(gossiping, kubernetes("v1.30.9")), kops.Release136, "first to kOps 1.35.2 with Kubernetes 1.31.14"},
		"Kubernetes 1.31 for 1.36":           {kubernetes("1.31.0"), kops.Release136, ""},
		"Kubernetes 1.31 for 1.37":           {kubernetes("1.31.0"), kops.Release137, "first to kOps " + kops.MigrationRelease.LatestVersion() + " with Kubernetes 1.32.13"},
	} {
		in := healthy()
		tt.change(&in)
		got := ReadyFor(in, Run(in, nil), tt.release)
		if got.Ready != (tt.want == "") || !strings.Contains(strings.Join(got.Blockers, "\n"), tt.want) || got.Plan != "" || strings.Contains(got.Becomes, "muster plan") {
			t.Errorf("%s: got %+v; want the blocker %q, and no mention of a plan", name, got, tt.want)
		}
	}
}

func TestAnOldKopsWithoutGossipBlocksNothingButIsNotKnownToBeReady(t *testing.T) {
	in := healthy()
	in.Version, in.Spec.KubernetesVersion = "1.33.0", "1.33.1"
	if got := ReadyFor(in, Run(in, nil), kops.Release136); got.Ready || len(got.Blockers) != 0 || len(got.Unknown) != 1 {
		t.Errorf("got %+v; want no blocker, and one reason why it is unknown", got)
	}
}
