package audit

import (
	"slices"
	"strings"
	"testing"
)

// withoutRandomness gives the workers the role of kOps 1.21, whose nodeup does not call kms:GenerateRandom.
func withoutRandomness(in *Input) {
	in.Cloud.Roles[1].Policies = map[string]string{workersRole: strings.Replace(gossipPolicy, `"kms:GenerateRandom",`, "", 1)}
}

func TestVerdictsOnAnUnknownReleaseAreUnknown(t *testing.T) {
	in := healthy()
	both(gossiping, withoutRandomness)(&in)
	if got := ids(Run(in, nil)); !slices.Contains(got, "MU501") || !slices.Contains(got, "MU203") {
		t.Fatalf("under kOps 1.35 the role is broken, yet the findings are %v", got)
	}
	for _, version := range []string{"1.18.3", "1.21.5", "1.38.0"} {
		in := healthy()
		both(gossiping, old, withoutRandomness)(&in)
		in.Version = version
		r := Run(in, nil)
		for _, g := range r.Groups {
			if g.Joinable != Unknown || !strings.Contains(g.DecidingReason(), "not those of "+version) {
				t.Errorf("kOps %s: %s: got %s (%s), want unknown because of the release", version, g.Name, g.Joinable, g.DecidingReason())
			}
			for _, b := range g.Reboots {
				if b.Joinable != Unknown {
					t.Errorf("kOps %s: a reboot in %s: got %s, want unknown", version, g.Name, b.Joinable)
				}
			}
		}
		got := slices.DeleteFunc(ids(r), func(id string) bool {
			return !slices.Contains([]string{"MU202", "MU203", "MU204", "MU501", "MU502", "MU503", "MU504"}, id)
		})
		if want := []string{"MU204", "MU502"}; !slices.Equal(got, want) || len(r.NodesAtRisk()) != 1 {
			t.Errorf("kOps %s: got %v and %d findings about nodes, want %v and 1", version, got, len(r.NodesAtRisk()), want)
		}
	}
}

func TestALaunchTemplateOfAnUnknownReleaseIsReportedForItsGroup(t *testing.T) {
	in := healthy()
	both(gossiping, withoutRandomness)(&in)
	nodes(&in).Template.Boot.KopsVersion = "1.20.3"
	risks := Run(in, nil).NodesAtRisk()
	if len(risks) != 1 || risks[0].ID != "MU502" || risks[0].Subject != workers {
		t.Errorf("got %+v, want MU502 for %s alone", risks, workers)
	}
}
