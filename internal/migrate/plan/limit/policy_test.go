package limit

import (
	"fmt"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
)

func manifest(ofCluster, ofGroup string) []byte {
	return fmt.Appendf(nil, `apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata: {name: a.k8s.local}
spec:
  cloudProvider: aws
  networkCIDR: 10.80.0.0/16
  subnets: [{cidr: 10.80.0.0/19, name: a, type: Public, zone: us-east-1a}]
  rollingUpdate: {%s}
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: nodes}
spec: {role: Node, subnets: [a], rollingUpdate: {%s}}
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: control-plane}
spec: {role: ControlPlane, subnets: [a], rollingUpdate: {maxUnavailable: 9}}
`, ofCluster, ofGroup)
}

// The results are those of resolveSettings (kOps v1.36.2, pkg/instancegroups/settings.go) for a group of 10, except where a case
// says otherwise.
func TestBudgetsAreThoseOfKops(t *testing.T) {
	for _, test := range []struct {
		name, cluster, group string
		noSurge, manual      bool
		want                 Budget
	}{
		{name: "the default on AWS", want: Budget{Surge: 1, Together: true}},
		{name: "the same, stated", cluster: "maxSurge: 1", want: Budget{Surge: 1}},
		{name: "the default elsewhere", noSurge: true, want: Budget{Unavailable: 1}},
		{name: "the cluster's", cluster: "maxSurge: 4, maxUnavailable: 2", want: Budget{Surge: 4, Unavailable: 2}},
		{name: "the group's, field by field", cluster: "maxSurge: 4, maxUnavailable: 2", group: "maxSurge: 3", want: Budget{Surge: 3, Unavailable: 2}},
		{name: "a group's 0 overrides", cluster: "maxSurge: 4, maxUnavailable: 2", group: "maxSurge: 0", want: Budget{Unavailable: 2}},
		{name: "a group's null does not", cluster: "maxSurge: 4", group: "maxSurge: null", want: Budget{Surge: 4}},
		{name: "without surge one is unavailable", cluster: "maxSurge: 0", want: Budget{Unavailable: 1}},
		{name: "0% is no surge", cluster: "maxSurge: 0%", want: Budget{Unavailable: 1}},
		{name: "surge is rounded up", cluster: "maxSurge: 21%", want: Budget{Surge: 3}},
		{name: "unavailable is rounded down", cluster: "maxUnavailable: 29%", want: Budget{Surge: 1, Unavailable: 2}},
		{name: "but not to 0", cluster: "maxUnavailable: 0%", want: Budget{Surge: 1, Unavailable: 1}},
		{name: "unless it is the number 0", cluster: "maxUnavailable: 0", want: Budget{Surge: 1}},
		{name: "drainAndTerminate of the cluster", cluster: "drainAndTerminate: false", manual: true, want: Budget{Surge: 1}},
		{name: "drainAndTerminate of the group", cluster: "drainAndTerminate: false", group: "drainAndTerminate: true", want: Budget{Surge: 1, Together: true}},
		{name: "unlike kOps, both 0 still replaces", cluster: "maxSurge: 0", group: "maxUnavailable: 0", want: Budget{Unavailable: 1}},
		{name: "unlike kOps, no surge outside AWS", cluster: "maxSurge: 5", noSurge: true, want: Budget{Unavailable: 1}},
	} {
		t.Run(test.name, func(t *testing.T) {
			p, err := policyOf(t, manifest(test.cluster, test.group))
			if got := p.Budget(10, !test.noSurge); err != nil || got != test.want || p.Manual != test.manual {
				t.Errorf("got %+v, manual %t, %v; want %+v, manual %t", got, p.Manual, err, test.want, test.manual)
			}
		})
	}
}

func policyOf(t *testing.T, manifest []byte) (Policy, error) {
	t.Helper()
	c, err := cluster.Parse("a.yaml", manifest)
	if err != nil {
		t.Fatal(err)
	}
	return PolicyOf(c.Groups[0])
}

func TestAnUnreadableAmountIsNamed(t *testing.T) {
	for _, field := range []string{"maxSurge", "maxUnavailable"} {
		for _, value := range []string{"some", "-1", "1.5"} {
			_, err := policyOf(t, manifest("", field+": "+value))
			if err == nil || !strings.Contains(err.Error(), "rollingUpdate."+field+" of nodes") {
				t.Errorf("%s: %s: got %v; want the field and the group", field, value, err)
			}
		}
	}
}
