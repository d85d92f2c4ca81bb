package audit

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
)

func TestReadyForKnowsTheVersionsThatNothingStartsFrom(t *testing.T) {
	kops := func(v string) change { return func(in *Input) { in.Version = v } }
	kubernetes := func(v string) change { return func(in *Input) { in.Spec.KubernetesVersion = v } }
	for name, tt := range map[string]struct {
		change  change
		release cluster.Release
		want    string // is in the way; empty if nothing is
	}{
		"a kOps of which plan knows nothing": {both(gossiping, kops("1.30.4")), cluster.Release136, "prints the upgrade path"},
		"the same where no plan is needed":   {kops("1.33.0"), cluster.Release136, ""},
		"a kOps newer than all":              {kops("1.38.0"), cluster.Release136, "use a newer muster"},
		"Kubernetes 1.30 for 1.36":           {both(gossiping, kubernetes("v1.30.9")), cluster.Release136, "upgrade to Kubernetes 1.31 first"},
		"Kubernetes 1.31 for 1.36":           {kubernetes("1.31.0"), cluster.Release136, ""},
		"Kubernetes 1.31 for 1.37":           {kubernetes("1.31.0"), cluster.Release137, "upgrade to Kubernetes 1.32 first"},
	} {
		in := healthy()
		tt.change(&in)
		got := ReadyFor(in, Run(in, nil), tt.release)
		if got.Ready != (tt.want == "") || !strings.Contains(strings.Join(got.InTheWay, "\n"), tt.want) || got.Plan != "" || strings.Contains(got.Becomes, "muster plan") {
			t.Errorf("%s: got %+v; want %q in the way, and no word of a plan", name, got, tt.want)
		}
	}
}
