package plan

import (
	"net/netip"
	"os/exec"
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

func TestCommandsOnAWSAreAShellScriptWithoutPlaceholders(t *testing.T) {
	p := viaTerraform(cluster.AWS, Balancer)
	w := Workspace{
		Dir: "ada's infra/kops", Root: "ada's infra", Module: `module.kops["prod"]`, State: "s3://state", KopsBefore: "bin/kops-1.35", Region: "us-test-1",
		Addresses: []netip.Addr{netip.MustParseAddr("172.20.0.9")}, Ports: []int{443, 3988, 4003}, Workers: []Worker{{"i-0a", "i-0a"}},
	}
	placeholder := regexp.MustCompile(`\b(DIR|NODE|ADDRESS|GROUP|OLD_KOPS|MANIFEST|STATE)\b`)
	for _, step := range p.steps() {
		lines := p.Commands(step.ID, w)
		script := strings.Join(lines, "\n")
		if out, err := exec.CommandContext(t.Context(), "sh", "-n", "-c", script).CombinedOutput(); err != nil {
			t.Errorf("%s is no shell script: %v: %s\n%s", step.ID, err, out, script)
		}
		if word := placeholder.FindString(script); word != "" {
			t.Errorf("%s has the placeholder %s:\n%s", step.ID, word, script)
		}
		for _, line := range lines {
			switch {
			case strings.HasPrefix(line, "#") && strings.ContainsAny(line, `'"()`):
				t.Errorf("%s: zsh would misread the comment %q", step.ID, line)
			case strings.HasPrefix(line, "kops ") && !strings.Contains(line, " --state s3://state"):
				t.Errorf("%s: %q does not name the state store", step.ID, line)
			}
		}
	}
	if prove := p.Commands(StepProve, w)[0]; !strings.Contains(prove, "nc -zw5 172.20.0.9 4003") {
		t.Errorf("the port of Cilium's etcd is not tried: %s", prove)
	}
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
		p.From = tt.from
		want := `update cluster .*\n`
		if tt.patched {
			want += `muster patch terraform DIR --yes\n`
		}
		want += `terraform -chdir=DIR plan -out=\S+ \$\(muster terraform targets .*--step ` + string(tt.step) + `.*\)\n.* \| muster terraform check .* && terraform -chdir=DIR apply `
		if got := strings.Join(p.commands(tt.step), "\n"); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%+v:\n%s", tt, got)
		}
	}
}

// Every step lists its commands, on any cloud. A step that cannot be observed ends with how to confirm it.
func TestEveryStepViaTerraformListsItsCommands(t *testing.T) {
	for _, endpoints := range []Endpoints{Balancer, Addresses} {
		for _, on := range []cluster.Cloud{cluster.AWS, cluster.GCE} {
			p := viaTerraform(on, endpoints)
			for _, step := range append(p.steps(), p.rollbackSteps()...) {
				how := strings.Join(p.commands(step.ID), "\n")
				typed := slices.ContainsFunc([]string{"kops ", "terraform ", "aws ", "kubectl ", "muster "}, func(c string) bool { return strings.Contains(how, c) })
				if byHand := strings.HasPrefix(how, "you: ") || step.ID == StepClosePorts; !typed && !byHand {
					t.Errorf("%s on %s says %q, and nothing to type", step.ID, on, how)
				}
				if confirmed := strings.HasSuffix(how, "--confirmed "+string(step.ID)); confirmed == p.Observable(step.ID) {
					t.Errorf("%s on %s: ends with --confirmed: %v, a look shows it: %v", step.ID, on, confirmed, p.Observable(step.ID))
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
