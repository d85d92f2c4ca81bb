package upgrade_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
)

var judged = []kops.Release{kops.Release136, kops.Release137}

func TestMusterAgreesWithKopsOnRefusal(t *testing.T) {
	r, seen := readRecord(t), map[string]bool{}
	specs := slices.DeleteFunc(generate(t), func(s spec) bool {
		key := keyOf(s, kops.Release135)
		if r[key] == "" {
			t.Errorf("%s: no verdict of kOps 1.35; run make test-kops FULL=1 IN=test/upgrade REFUSALS=missing", s)
		}
		repeated := seen[key]
		seen[key] = true
		return repeated || r[key] != accepted
	})
	if len(specs) < 200 {
		t.Errorf("kOps 1.35 accepts %d specs, want 200 or more", len(specs))
	}
	for _, release := range judged {
		type verdicts struct{ kops, muster verdict }
		count := map[verdicts]int{}
		for _, s := range specs {
			reasons := refusalsOf(t, s.filesFor(release), release)
			v := verdicts{r[keyOf(s, release)], refusedIf(len(reasons) > 0)}
			if count[v]++; v.kops != v.muster {
				t.Errorf("%s: kOps %s: %q, Muster: %q %q", s, release, v.kops, v.muster, reasons)
			}
		}
		fmt.Printf("refusals kOps %s: %d specs, %d accepted and %d refused by both, %d missed, %d false alarms\n", release, len(specs),
			count[verdicts{accepted, accepted}], count[verdicts{refused, refused}], count[verdicts{refused, accepted}], count[verdicts{accepted, refused}])
	}
}

// refusalsOf returns why, according to Muster, a release refuses to update a cluster.
func refusalsOf(t *testing.T, f files, release kops.Release) (reasons []string) {
	t.Helper()
	c, err := cluster.Parse("generated.yaml", f.manifest())
	if err != nil {
		t.Fatalf("%v\n%s", err, f.manifest())
	}
	if minor, _ := c.KubernetesMinor(); !kops.Runs(release, minor) {
		reasons = append(reasons, "Kubernetes "+c.KubernetesVersion)
	}
	for _, refusal := range c.Refusals(c.DNSMode(release), release) {
		if !refusal.KopsAccepts {
			reasons = append(reasons, refusal.String())
		}
	}
	for _, p := range problemsOf(t, f, release) {
		if p.Impact == kops.Refused {
			reasons = append(reasons, p.String())
		}
	}
	return reasons
}

func problemsOf(t *testing.T, f files, release kops.Release) []kops.SpecProblem {
	t.Helper()
	s, err := cluster.ParseKopsSpec(f.manifest())
	if err != nil {
		t.Fatal(err)
	}
	return kops.CheckSpec(s, release)
}
