package problem

import (
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

func TestTheRestOfAMigrationIsRefusedIfAGroupReplacesNoInstance(t *testing.T) {
	o, stored := lyraSeen()
	o.Groups[0].Suspended = []string{"Launch"}
	p, err := FromObservation(lyraSpec(t), kops.Release135, stored, o, plan.Options{})
	if err != nil {
		t.Fatal(err)
	}
	wantBlocked(t, p, "") // the audit's blocker is the only one

	stored.Rendered = map[string]bool{"masters": true, "nodes": true}
	o.Groups[0].Instances[0].Generation, o.Groups[1].Template.Boot = cloud.GenerationOld, bootAddresses
	if p, err = FromObservation(lyraSpec(t, asNone...), kops.Release136, stored, o, plan.Options{}); err != nil {
		t.Fatal(err)
	}
	wantBlocked(t, p, "of masters has Launch suspended")
}
