package plan

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
)

func viaTerraform(on cluster.Cloud, endpoints Endpoints) *Problem {
	return &Problem{Cluster: "minimal.k8s.local", Cloud: on, From: cluster.Gossip, To: cluster.None, Via: Terraform, Endpoints: endpoints, Groups: []Group{
		{Name: "master-us-test-1a", Role: cluster.RoleControlPlane}, {Name: "nodes", Role: cluster.RoleNode},
	}}
}

func TestTerraformIsAppliedOnlyAfterItWasPatchedAndChecked(t *testing.T) {
	for _, tt := range []struct {
		on        cluster.Cloud
		endpoints Endpoints
		from      cluster.DNSMode
		step      StepID
		patched   bool
	}{
		{cluster.AWS, Balancer, cluster.Gossip, StepExpose, false},
		{cluster.AWS, Balancer, cluster.Gossip, StepUpdateWorkers, true},
		{cluster.AWS, Balancer, cluster.Gossip, StepNarrow, true},
		{cluster.AWS, Balancer, cluster.Gossip, StepRestoreWorkers, false},
		{cluster.AWS, Balancer, cluster.Hybrid, StepRestoreWorkers, true},
		{cluster.AWS, Addresses, cluster.Gossip, StepUpdateWorkers, false},
		{cluster.GCE, Balancer, cluster.Gossip, StepUpdateWorkers, false},
		{cluster.Hetzner, Balancer, cluster.Gossip, StepUpdateWorkers, false},
	} {
		p := viaTerraform(tt.on, tt.endpoints)
		p.From, p.OtherPatch = tt.from, "1.36.2"
		want := `update cluster .*\n`
		if tt.patched {
			want += `  muster patch terraform DIR --yes &&\n`
		}
		want += `.*muster terraform targets .*--step ` + string(tt.step) + `.*\n.* plan -out.*\n.* show .*\n.* \| muster terraform check .* &&\n  terraform -chdir=DIR apply `
		if got := strings.Join(p.commands(tt.step), "\n"); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%+v:\n%s", tt, got)
		}
	}
}

func TestOnlyTheFilesOfAKopsThatLeavesTheAddressesOutArePatched(t *testing.T) {
	for _, tt := range []struct {
		planned, used string
		patched       bool
	}{
		{"1.36.2", "", true},
		{"1.36.3", "", false},
		{"1.36.2", "1.36.3", false},
		{"1.36.3", "1.36.2", true},
		{"", "1.36.2", true}, // a released plan names no patch
	} {
		p := viaTerraform(cluster.AWS, Balancer)
		p.OtherPatch = tt.planned

		got := strings.Join(p.Commands(StepUpdateWorkers, Workspace{KopsVersion: tt.used}), "\n")
		if strings.Contains(got, "muster patch terraform") != tt.patched {
			t.Errorf("%+v:\n%s", tt, got)
		}
	}
}

// Every step lists its commands, on any cloud. A step that cannot be observed says how to confirm it.
func TestEveryStepViaTerraformListsItsCommands(t *testing.T) {
	for _, endpoints := range []Endpoints{Balancer, Addresses} {
		for _, on := range []cluster.Cloud{cluster.AWS, cluster.GCE} {
			p := viaTerraform(on, endpoints)
			for _, step := range append(p.steps(), p.rollbackSteps()...) {
				how := strings.Join(p.commands(step.ID), "\n")
				typed := slices.ContainsFunc([]string{"kops ", "terraform ", "aws ", "kubectl ", "muster "}, func(c string) bool { return strings.Contains(how, c) })
				if byHand := strings.HasPrefix(how, "you: ") || step.ID == StepClosePorts; !typed && !byHand && (step.ID != StepScrub || p.keepsVersions()) {
					t.Errorf("%s on %s says %q, and nothing to type", step.ID, on, how)
				}
				if confirmed := strings.Contains(how, "--confirmed "+string(step.ID)); confirmed == p.Observable(step.ID) {
					t.Errorf("%s on %s: has --confirmed: %v, a look shows it: %v", step.ID, on, confirmed, p.Observable(step.ID))
				}
				if on != cluster.AWS && strings.Contains(how, "aws ") && step.ID != "add-policy" && step.ID != "remove-policy" {
					t.Errorf("%s on %s: %q", step.ID, on, how)
				}
			}
		}
	}
}

// Earlier releases planned in that order.
func TestAPlanThatReplacesTheControlPlaneBeforeItsAddOnsIsRefused(t *testing.T) {
	f := NewFile(MustPlan(t, With(Gossiping(3, 3), func(p *Problem) { p.Via = Terraform })), nil)
	at := slices.IndexFunc(f.Steps, func(s Planned) bool { return s.ID == StepRemoveDNSController })
	f.Steps[at], f.Steps[at+1] = f.Steps[at+1], f.Steps[at]
	if err := f.Recheck(t.Context(), "plan.yaml"); err == nil || !strings.Contains(err.Error(), "this check would fail: the add-ons are those of kOps 1.36") {
		t.Errorf("error %v", err)
	}
}

func TestStepsThatMusterDoesItselfHaveCommandsOnOpenStack(t *testing.T) {
	p := viaTerraform(cluster.OpenStack, Balancer)
	p.Via = Kops
	for _, id := range []StepID{StepProve, StepRemoveDNSController} {
		if how := strings.Join(p.commands(id), "\n"); !strings.Contains(how, "kubectl ") {
			t.Errorf("%s says %q, and nothing to type", id, how)
		}
	}
}
