//go:build kops && full

package cluster

import (
	"encoding/json"
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/accesstest"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

const migrator = " --user system:serviceaccount:shop:migrator"

// withRealAddons returns a default cluster whose add-ons kOps has applied, and the kubeconfig of a user with too few permissions.
func withRealAddons(t *testing.T) (s *setup, kubeconfig string) {
	fixture.UseRealKops(t)
	s = emptyAccount(t, "prod.k8s.local")
	s.useClients()
	s.Setenv("PATH", os.Getenv("MUSTER_BIN")+":"+os.Getenv("PATH"))
	s.Setenv("XDG_CACHE_HOME", t.TempDir())
	s.realAddons = true
	s.createByKops(nil, "--node-count=1")
	s.applyAddons(os.Getenv("KOPS_BEFORE"))

	kubeconfig = s.newUser("migrator")
	s.applyRoles(accesstest.Narrow)
	s.typeLine(0, "kubectl create clusterrolebinding migrator --clusterrole migrator"+migrator)
	s.typeLine(0, "kubectl create rolebinding migrator --namespace kube-system --role migrator"+migrator)
	s.awaitAccess(kubeconfig, kube.Access{Verb: "create", Resource: "pods", Namespace: "kube-system"})
	return s, kubeconfig
}

// applyReleasedRoles gives a user of [setup.newUser] the roles that release a9bfe0d prints.
func (s *setup) applyReleasedRoles(user, kubeconfig string) {
	s.Helper()
	s.applyRoles(strings.ReplaceAll(accesstest.Released, `"alice"`, "system:serviceaccount:shop:"+user))
	s.awaitAccess(kubeconfig, kube.Access{Verb: "watch", Resource: "nodes"})
	s.awaitAccess(kubeconfig, kube.Access{Verb: "get", Resource: "pods", Subresource: "portforward", Namespace: "kube-system"})
}

// dryRunAsJSON returns the refusals of a start, each after its cause, and what was not checked.
func (s *setup) dryRunAsJSON(kubeconfig string) (refusals []string, notChecked string) {
	s.Helper()
	s.do(0, "plan", "cluster", "--to", "none", "--kubeconfig", kubeconfig, "-o", "plan.yaml")

	var dryRun struct {
		Ready      bool
		Refusals   []struct{ Cause, Reason string }
		NotChecked []string
	}
	out := s.do(0, "reconcile", "cluster", "--plan", "plan.yaml", "--kubeconfig", kubeconfig, "--kops-before", os.Getenv("KOPS_BEFORE"), "-o", "json")
	if err := json.Unmarshal([]byte(out), &dryRun); err != nil || !dryRun.Ready || dryRun.Refusals == nil {
		s.Fatalf("got %+v, %v; want a dry run that is ready, with a list of refusals", dryRun, err)
	}

	for _, r := range dryRun.Refusals {
		refusals = append(refusals, r.Cause+": "+r.Reason)
	}
	return refusals, strings.Join(dryRun.NotChecked, "\n")
}

func (s *setup) wantNothingChanged() {
	s.Helper()
	if _, err := runstate.Current(s.Context(), s.store, s.name); !errors.Is(err, runstate.ErrNoRun) {
		s.Errorf("a run has begun: %v", err)
	}

	role, err := s.kube.Client.RbacV1().ClusterRoles().Get(s.Context(), "kops:dns-controller", metav1.GetOptions{})
	if err != nil {
		s.Fatal(err)
	}
	if role.Annotations["muster.dev/kept"] != "" {
		s.Error("dns-controller's ClusterRole was changed")
	}
}

func TestMissingPermissionsAreNamedAndTheReleasedRolesSuffice(t *testing.T) {
	s, kubeconfig := withRealAddons(t)
	s.playChannels()
	as := []string{"--kubeconfig", kubeconfig}

	missing := []string{"to find the edits of kOps's add-ons", "watch on nodes, pods", "muster iam operator-roles --changes" + migrator}
	s.wantOutput(oneLine(s.migrateCommand(0, append(as, "--dry-run")...)), append(missing, "Not ready")...)
	s.wantOutput(oneLine(s.migrateCommand(2, append(as, "--yes")...)), missing...)
	if refusals, _ := s.dryRunAsJSON(kubeconfig); len(refusals) == 0 || !strings.HasPrefix(refusals[0], "denied: ") {
		t.Errorf("the refusals are %q, want a denial", refusals)
	}
	s.wantNothingChanged()

	s.applyReleasedRoles("migrator", kubeconfig)
	if refusals, notChecked := s.dryRunAsJSON(kubeconfig); len(refusals) > 0 || strings.Contains(notChecked, "the edits of") {
		t.Errorf("the refusals are %q, and this was not checked:\n%s", refusals, notChecked)
	}

	before := instances(s.observe().Cloud)
	run := oneLine(s.migrateCommand(3, append(as, "--yes")...))
	s.wantOutput(run, "clusterrole/kops:dns-controller: removed the label")
	s.wantReplaced(before, cluster.RoleNode)

	for _, code := range []int{3, 0} {
		s.do(0, "approve")
		s.migrateCommand(code, append(as, "--yes")...)
	}
	s.wantReplaced(before, cluster.RoleControlPlane)
}

func TestThePrintedCommandGivesAUserAllPermissions(t *testing.T) {
	s, kubeconfig := withRealAddons(t)
	as := []string{"--kubeconfig", kubeconfig}

	// Without this list, the audit ends the command before the runner's checks.
	s.typeLine(0, `kubectl patch clusterrole migrator --type json --patch '[{"op":"remove","path":"/rules/5"}]'`)
	refusal := s.migrateCommand(2, append(as, "--yes")...)
	s.wantOutput(oneLine(refusal), "list on poddisruptionbudgets.policy", "watch on nodes, pods")

	s.typeLine(0, regexp.MustCompile("muster iam operator-roles --changes.*").FindString(refusal)+" | kubectl apply -f -")
	s.awaitAccess(kubeconfig, kube.Access{Verb: "get", Resource: "pods", Subresource: "portforward", Namespace: "kube-system"})
	s.typeLine(0, "kubectl delete clusterrolebinding/migrator rolebinding/migrator --namespace kube-system")
	if refusals, notChecked := s.dryRunAsJSON(kubeconfig); len(refusals) > 0 || strings.Contains(notChecked, "the edits of") || strings.Contains(notChecked, "lacks") {
		t.Errorf("the refusals are %q, and this was not checked:\n%s", refusals, notChecked)
	}

	auditor := s.userWithPrintedRoles("auditor")
	if _, notChecked := s.dryRunAsJSON(auditor); strings.Contains(notChecked, "the edits of") || strings.Contains(notChecked, "cannot list") {
		t.Errorf("with the roles for a dry run, this was not checked:\n%s", notChecked)
	}

	// No access review shows a rule that somebody has added to dns-controller's role.
	s.kubectl("ClusterRole/kops:dns-controller", `patch OBJECT --type json --patch '[{"op":"add","path":"/rules/-","value":{"apiGroups":[""],"resources":["secrets"],"verbs":["list"]}}]'`)
	s.wantOutput(oneLine(s.migrateCommand(2, append(as, "--yes")...)), "clusterrole/kops:dns-controller", "clusterrolebinding/kops:dns-controller", `Resources:["secrets"]`)
	s.wantNothingChanged()
}
