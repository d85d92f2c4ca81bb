package plan

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

func TestAGroupThatReplacesNoInstanceIsRefused(t *testing.T) {
	for name, test := range map[string]struct {
		spec   string // more fields of the workers' group
		change func(o *cloud.Observation)
		to     cluster.Topology
		want   string
	}{
		"in AWS":      {change: func(o *cloud.Observation) { o.Groups[1].Suspended = []string{"Launch"} }, want: "of nodes has Launch suspended"},
		"in the spec": {spec: "suspendProcesses: [AZRebalance, HealthCheck]", want: "spec.suspendProcesses of nodes has HealthCheck,"},
		"of a control plane that the plan does not replace": {
			change: func(o *cloud.Observation) { o.Groups[0].Suspended = []string{"Terminate"} }, to: cluster.Hybrid, want: "of masters has Terminate suspended",
		},
		"behind a load balancer": {spec: "suspendProcesses: [AddToLoadBalancer], externalLoadBalancers: [{loadBalancerName: a}]", want: "has AddToLoadBalancer"},
		"harmless processes":     {spec: "suspendProcesses: [AZRebalance, AddToLoadBalancer]"},
		"an empty group":         {change: func(o *cloud.Observation) { o.Groups[1].Suspended, o.Groups[1].Instances = []string{"Launch"}, nil }},
	} {
		t.Run(name, func(t *testing.T) {
			c := lyraSpec(t, "role: Node,", strings.TrimSuffix("role: Node,"+test.spec, ",")+",")
			o, stored := lyraSeen()
			if test.change != nil {
				test.change(o)
			}
			observed, err := FromObservation(c, cluster.Release135, stored, o, Options{To: test.to})
			if err != nil {
				t.Fatal(err)
			}
			problems := []Problem{observed}
			if test.spec != "" {
				problems = append(problems, FromSpec(c, cluster.Release135, Options{}))
			}
			for _, p := range problems {
				if got := strings.Join(p.Blocked, "; "); !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
					t.Errorf("blocked by %q, want %q", got, test.want)
				}
			}
		})
	}
}
