//go:build kops && full

package cluster

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/test/manual"
)

// The run is interrupted once it waits for a node to take its floating IP. The scenario floating-ips-1 of test/e2e has the other steps.
func TestManualMigratesToFloatingIPs(t *testing.T) {
	fixture.UseRealKops(t)
	s := newMigration(t, "gossip-1.35-no-lb")
	r := reader{manual.NewShell(t, s.dir), s}

	r.linkPreviousKops()
	// Only a release knows where its agent is, and the name of the sample's image does not tell its distribution.
	agent := manual.Append("--cloud-init --agent-image registry.example.com/muster-agent --agent-url https://downloads.example.com/muster-agent --agent-sha256 " + strings.Repeat("0", 64))
	run := r.Start("muster migrate --endpoints list", withoutQuestions, previousKops, agent, shortWaits)
	run.Await("the DaemonSet that assigns floating IPs exists", func() bool {
		_, err := s.kube.Client.AppsV1().DaemonSets(metav1.NamespaceSystem).Get(t.Context(), "muster-address", metav1.GetOptions{})
		return err == nil
	})
	run.Interrupt()
	r.wantWaiting("serve", false)
}

func TestManualRehearsesFloatingIPs(t *testing.T) {
	fixture.UseRealKops(t)
	s := loadSetup(t, "gossip-1.35-no-lb")
	t.Setenv("KOPS_STATE_STORE", stateStore)
	t.Setenv("KOPS_CLUSTER_NAME", s.name)
	sh := manual.NewShell(t, s.dir)
	sh.Run(0, "muster plan cluster --to none --endpoints list -o plan.yaml")
	sh.Want(sh.Run(0, "muster rehearse cluster --plan plan.yaml --netns"), s.name)
}

// fakeTerraform plans an update of the launch templates among its targets, and applies by writing to ~/applied. Its state has
// the resources of the generated files. make test-kops FULL=1 IN=test/terraform and make test-e2e have the real OpenTofu.
const fakeTerraform = `#!/bin/sh -e
cd "${1#-chdir=}"
command=$2 changes=
shift 2
for arg; do
  case $arg in
  -out=*) file=${arg#-out=} ;;
  -target=*)
    address=${arg#-target=}
    changes="$changes,{\"address\": \"$address\", \"mode\": \"managed\", \"type\": \"${address%%.*}\", \"name\": \"${address#*.}\", \"change\": {\"actions\": [\"no-op\"]}}" ;;
  [!-]*) file=$arg ;;
  esac
done
case $command in
version) echo Terraform v1.9.0 ;;
state) sed -n 's/^resource "\(.*\)" "\(.*\)" {$/\1.\2/p' kubernetes.tf ;;
plan) echo "{\"format_version\": \"1.2\", \"planned_values\": {}, \"resource_changes\": [${changes#,}]}" | sed 's/\(aws_launch_template[^}]*\)no-op/\1update/g' >"$file" ;;
show) cat "$file" ;;
apply) { echo "$changes"; cat "${file:-/dev/null}"; } >"$HOME/applied" ;;
esac
`

// The real kOps generates the files. The operator applies step update-workers, and then lets Muster take it over.
func TestManualMigratesWithTerraform(t *testing.T) {
	fixture.UseRealKops(t)
	const (
		workers      = "aws_launch_template.nodes-us-east-1a-atlas-k8s-local"
		controlPlane = "aws_launch_template.control-plane-us-east-1a-masters-atlas-k8s-local"
	)
	s := newMigration(t, "gossip-1.35")
	r := reader{manual.NewShell(t, s.dir), s}
	r.Write("bin/terraform", fakeTerraform)
	r.linkPreviousKops()
	wantApplied := func(want, unwanted string) {
		t.Helper()
		if applied := r.Read("applied"); !strings.Contains(applied, want) || strings.Contains(applied, unwanted) {
			t.Errorf("Terraform has applied %s; want %s and not %s", applied, want, unwanted)
		}
		r.Write("applied", "")
	}
	lb, _ := s.observe().Cloud.APIBalancer()
	if err := s.operator().Expose(t.Context(), cloud.Exposure{Balancer: lb.ID}); err != nil { // in place of step expose
		t.Fatal(err)
	}

	r.MustMuster("plan", "cluster", "--via", "terraform", "-o", "plan.yaml")
	r.reconcile(3, "muster migrate --via terraform --target-dir out/terraform", withoutQuestions, previousKops, shortWaits)
	r.wantWaiting("prove", false)
	run := r.Start("muster migrate", withoutQuestions, manual.Append("--confirmed prove"))
	awaitStep := func(id string) {
		t.Helper()
		run.Await("step "+id+" has begun", func() bool { st := r.status(); return st.Next.ID == id && st.Begun })
	}
	awaitStep("set-none")
	s.kops("edit", "cluster", "--set", "spec.topology.dns.type=None")
	awaitStep("update-workers")
	run.Interrupt() // the lines below need only its journal

	generate := func() {
		s.kops("update", "cluster", "--create-kube-config=false", "--target=terraform", "--out="+filepath.Join(r.Dir, "out/terraform"))
	}
	generate()
	r.Want(r.Run(0, "muster terraform targets --plan plan.yaml --target-dir out/terraform"), workers, controlPlane)
	r.Run(0, "muster patch terraform DIR --yes", manual.Replace("DIR", "out/terraform"))
	r.wantAddressesInUserData(lb)
	generate()
	r.Run(0, "muster patch terraform out/terraform --yes")
	r.wantAddressesInUserData(lb)
	r.Run(0, "terraform -chdir=out/terraform plan -out=muster.tfplan $(muster terraform targets --target-dir out/terraform --step update-workers)")
	r.Run(0, "terraform -chdir=out/terraform show -json muster.tfplan | muster terraform check - --target-dir out/terraform --step update-workers && terraform -chdir=out/terraform apply muster.tfplan")
	wantApplied(workers, controlPlane)

	t.Setenv("SHOWFILE", "muster.tfplan") // the fake saves its plans in JSON
	atlantis := manual.NewShell(t, filepath.Join(r.Dir, "out/terraform"))
	r.Want(atlantis.Run(0, `muster terraform check atlas.k8s.local "$SHOWFILE" --target-dir .`), workers)

	run = r.Start("muster migrate --via terraform --target-dir out/terraform --terraform terraform", withoutQuestions)
	run.Await("Muster has applied a plan", func() bool { return r.Read("applied") != "" })
	run.Kill()
	wantApplied(workers, controlPlane)

	r.Run(0, `targets=$(muster terraform targets --target-dir out/terraform --step restore-control-plane) && terraform -chdir=out/terraform apply $(echo "$targets")`)
	r.Want(r.Read("applied"), controlPlane)
}

// linkPreviousKops makes ./kops-1.35 the real kOps.
func (r reader) linkPreviousKops() {
	r.Write("kops-1.35", fmt.Sprintf("#!/bin/sh\nexec %s \"$@\"\n", fixture.Path("bin/kops-1.35")))
}

func (r reader) wantAddressesInUserData(lb cloud.LoadBalancer) {
	r.s.Helper()
	r.Want(r.Read("out/terraform/data/aws_launch_template_"+workerGroup+"."+r.s.name+"_user_data"), lb.Addresses[0].String())
}
