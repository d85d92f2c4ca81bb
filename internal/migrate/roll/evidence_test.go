package roll

import "testing"

func TestAMissingNodeAloneIsNoEvidenceThatNoPodRuns(t *testing.T) {
	original := map[string]bool{"i-old": true}
	for name, tt := range map[string]struct {
		id         string
		journal    Journal
		registered bool
		knowsNodes bool
		want       bool
	}{
		"launched by the run":             {"i-new", Journal{Original: original}, false, true, true},
		"its termination was journaled":   {"i-old", Journal{Original: original, Terminating: original}, false, true, true},
		"older than the run":              {"i-old", Journal{Original: original}, false, true, false},
		"its Node was deleted":            {"i-new", Journal{Original: original}, true, true, false},
		"the run has listed no instances": {"i-new", Journal{}, false, true, false},
		"the API is another cluster's":    {"i-new", Journal{Original: original}, false, false, false},
	} {
		v := &view{Options: Options{Journal: tt.journal}, knowsNodes: tt.knowsNodes}
		i := &instanceView{Instance: Instance{ID: tt.id, Outdated: true}, instanceHistory: &instanceHistory{registered: tt.registered}}
		if reason := v.whySafeToTerminate(i); (reason != "") != tt.want {
			t.Errorf("%s: the evidence is %q", name, reason)
		}
	}
}
