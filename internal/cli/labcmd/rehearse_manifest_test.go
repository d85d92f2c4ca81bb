package labcmd

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/plan"
)

func TestAManifestIsThePlansHoweverItsLinesEnd(t *testing.T) {
	for _, planned := range []string{"a: 1\n", "a: 1\r\n"} {
		file := plan.File{Observed: plan.SpecFacts("", []byte(planned), "1.35")}
		for given, same := range map[string]bool{"a: 1\n": true, "a: 1\r\n": true, "a: 2\n": false} {
			if err := new(rehearseOptions).checkSameManifest(file, []byte(given)); (err == nil) != same {
				t.Errorf("planned for %q, given %q: %v", planned, given, err)
			}
		}
	}
}

func TestAnEquivalentManifestMatchesThePlan(t *testing.T) {
	const head, group = "kind: Cluster\nspec: {a: [1, 2]}\n", "kind: InstanceGroup\nspec: {minSize: 1}\n"
	const whole = head + "---\n" + group
	file := plan.File{Observed: plan.ManifestFacts("", []byte(whole), "1.35")}
	for _, tt := range []struct {
		given string
		same  bool
	}{
		{group + "---\n" + head, true},
		{"---\r\n# ours\r\n\r\n" + whole + "---\n", true},
		{whole + "---\nkind: SSHCredential\n", true},
		{`[{"spec": {"minSize": 1}, "kind": "InstanceGroup"}, {"kind": "Cluster", "spec": {"a": [1, 2]}}]`, true},
		{head, false},
		{whole + "--- {kind: InstanceGroup}\n", false},
		{strings.Replace(whole, "1, 2", "2, 1", 1), false},
	} {
		if err := new(rehearseOptions).checkSameManifest(file, []byte(tt.given)); (err == nil) != tt.same {
			t.Errorf("given %q: %v", tt.given, err)
		}
	}
}
