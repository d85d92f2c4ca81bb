package rehearse

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/rehearse/lab"
)

func TestOnlyRulesAndBinariesThatApplyToThePlanAreShown(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	binaries := lab.Binaries{Peer: filepath.Join(dir, "muster-peer"), Agent: filepath.Join(dir, "muster-agent")}
	for _, path := range []string{binaries.Peer, binaries.Agent} {
		if err := os.Symlink(self, path); err != nil {
			t.Fatal(err)
		}
	}
	always := []string{"gates", "steady", "endpoints", "gossip"}
	withAgent := append(slices.Clone(always), "balancer", "privilege")
	for _, tt := range []struct {
		via             plan.Executor
		endpoints       plan.Endpoints
		rules, binaries []string
	}{
		{plan.Kops, plan.Balancer, always, nil},
		{plan.Terraform, plan.Balancer, always, nil},
		{plan.Kops, plan.Addresses, withAgent, []string{"muster-agent"}},
		{plan.Lab, plan.Balancer, withAgent, []string{"muster-peer", "muster-agent"}},
	} {
		t.Run(string(tt.via)+" "+string(tt.endpoints), func(t *testing.T) {
			r := perfect()
			r.cfg.Binaries, r.cfg.Plan.Problem = binaries, plan.Problem{Via: tt.via, Endpoints: tt.endpoints}
			inspected, err := r.cfg.inspectBinaries()
			if err != nil || inspected == nil { // nil would be null in JSON
				t.Fatalf("got %#v, %v; want a list", inspected, err)
			}
			var rules, binaries []string
			for _, p := range inspected {
				binaries = append(binaries, p.Name)
			}
			for _, rule := range r.evaluateRules(nil, nil) {
				name, _, _ := strings.Cut(rule.Name, ":")
				rules = append(rules, name)
			}
			if !slices.Equal(rules, tt.rules) || !slices.Equal(binaries, tt.binaries) {
				t.Errorf("rules %q, binaries %q; want %q, %q", rules, binaries, tt.rules, tt.binaries)
			}
		})
	}
}
