package plan

import (
	"slices"
	"testing"
)

func TestLoadBalancersWithSameNameAreDistinguished(t *testing.T) {
	classic, network := newFact("api", "load balancer", "classic"), newFact("api", "load balancer", "network")
	both := []Fact{network, classic}
	for _, tt := range []struct {
		then, now []Fact
		want      []string
	}{
		{both, both, nil},
		{both, []Fact{classic, network}, nil},
		{both, []Fact{network}, []string{"api   load balancer   classic -> gone"}},
		{[]Fact{classic}, both, []string{"api   load balancer   not there -> network"}},
	} {
		if got := Changed(tt.then, tt.now); !slices.Equal(got, tt.want) {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}
