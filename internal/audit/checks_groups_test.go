package audit

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// test/cluster sends such commands to the emulated AWS.
func TestSettingsOfAGroupThatWouldStopARun(t *testing.T) {
	checkType := func(group func(*Input) *cloud.Group, value string) change {
		return func(in *Input) { group(in).HealthCheckType = value }
	}
	pinned := func(in *Input) { nodes(in).FixedVersion, nodes(in).Template.ID = true, "lt-1" }
	viaKops := func(in *Input) { in.ViaKops = true }
	for name, c := range map[string]struct {
		change change
		want   []string
	}{
		"the default":                {checkType(cps, "EC2"), nil},
		"ELB for workers":            {checkType(nodes, "ELB"), nil},
		"ELB":                        {checkType(cps, "ELB"), []string{"--health-check-type EC2", "--health-check-type ELB"}},
		"a list":                     {checkType(cps, "EBS,ELB"), []string{"--health-check-type EBS.", "--health-check-type EBS,ELB"}},
		"Terraform's pinned version": {pinned, nil},
		"a pinned version":           {both(pinned, viaKops), []string{"--launch-template 'LaunchTemplateId=lt-1,Version=$Latest'"}},
		"with mixed instances":       {both(pinned, viaKops, func(in *Input) { nodes(in).Mixed = true }), []string{"--mixed-instances-policy"}},
	} {
		got := outcome(both(gossiping, c.change), cluster.None)
		if strings.Contains(got, "Auto Scaling group of") != (c.want != nil) {
			t.Errorf("%s:\n%s", name, got)
		}
		for _, want := range c.want {
			if !strings.Contains(got, want) {
				t.Errorf("%s: %q is missing from\n%s", name, want, got)
			}
		}
	}
}
