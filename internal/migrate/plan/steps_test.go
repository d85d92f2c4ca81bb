package plan

import (
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
)

func TestEveryStepOnAWSListsItsChanges(t *testing.T) {
	p := &Problem{Cluster: "minimal.k8s.local", Cloud: cluster.AWS, Via: Kops, Endpoints: Balancer}
	for _, step := range p.steps() {
		if how := p.commands(step.ID); slices.Equal(how, p.commands("any step")) {
			t.Errorf("%s says only %q", step.ID, how)
		}
	}
}
