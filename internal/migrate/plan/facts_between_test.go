package plan

import "testing"

func TestAutoScalingBetweenStepsIsNoChange(t *testing.T) {
	for name, tt := range map[string]struct {
		what, then, now string
		changed         bool
	}{
		"a control-plane node is replaced":      {"generations", "old (gossip)", "new", false},
		"a group scales to zero":                {"generations", "old (gossip)", "", false},
		"a group scales from zero":              {"generations", "", "new", false},
		"a worker launches before the canary":   {"generations", "old (gossip)", "new old (gossip)", false},
		"an outdated instance appears":          {"generations", "new", "new old (gossip)", true},
		"an outdated instance boots in new way": {"generations", "old (addresses)", "old (addresses) old (gossip)", true},
		"an instance cannot be classified":      {"generations", "new", "unknown", true},
		"another fact loses a value":            {"listeners", "443 3988", "443", true},
	} {
		t.Run(name, func(t *testing.T) {
			lines := ChangedBetweenSteps([]Fact{newFact("a", tt.what, tt.then)}, []Fact{newFact("a", tt.what, tt.now)})
			if got := len(lines) > 0; got != tt.changed {
				t.Errorf("%s from %q to %q: got changes %q, want any: %v", tt.what, tt.then, tt.now, lines, tt.changed)
			}
		})
	}
}
