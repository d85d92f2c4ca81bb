//go:build kops && full

package cluster

import (
	"testing"

	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/muster-dev/muster/internal/kube"
)

func TestManualGivesRolesToARestrictedUser(t *testing.T) {
	s := newMigrateSetup(t, "gossip-1.35")
	s.useClients()

	s.typeLine(0, "muster iam operator-roles --group auditors > dry-run-roles.yaml")
	s.typeLine(0, "kubectl apply -f dry-run-roles.yaml")
	s.typeLine(0, "muster iam operator-roles --changes --addresses --user alice > roles.yaml")
	s.typeLine(0, "kubectl apply --dry-run=server -f roles.yaml")
	s.typeLine(0, "muster iam operator-roles --changes --user alice > roles.yaml")
	s.typeLine(0, "kubectl apply -f roles.yaml")

	auditor := s.kubeconfigOf(&clientcmdapi.AuthInfo{Token: "admin-token", Impersonate: "bob", ImpersonateGroups: []string{"auditors"}})
	alice := s.kubeconfigOf(&clientcmdapi.AuthInfo{Token: "admin-token", Impersonate: "alice"})
	s.awaitAccess(alice, kube.Access{Verb: "create", Resource: "pods", Namespace: "kube-system"})

	s.Setenv("KUBECONFIG", auditor)
	s.typeLine(0, "muster plan cluster --to none -o plan.yaml")
	s.wantOutput(s.typeLine(0, "muster reconcile cluster --plan plan.yaml -o json"), `"cause": "denied"`, "operator-roles --changes --user bob")

	s.Setenv("KUBECONFIG", alice)
	s.wantOutput(s.typeLine(0, "muster reconcile cluster --plan plan.yaml -o json"), `"refusals": []`)

	s.wantOutput(s.do(2, "reconcile", "cluster", "--plan", "plan.yaml", "-o", "json", "--kops-before", "./missing"), `"cause": "blocked"`, `"steps": []`)
}
