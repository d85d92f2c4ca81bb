package kops_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

func specWithGroup(t *testing.T, fields string) kops.Spec {
	t.Helper()
	s, err := cluster.ParseKopsSpec([]byte("apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nmetadata: {name: a.k8s.local}\nspec: {cloudProvider: aws}\n---\n" +
		"apiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nmetadata: {name: nodes}\nspec: {role: Node, " + fields + "}\n"))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestPrintedUpdatesLeaveTheOperatorsSecurityGroupsAlone(t *testing.T) {
	const want = "SecurityGroupRule=ExistsAndWarnIfChanges,SecurityGroup=Ignore"
	commands := specWithGroup(t, "securityGroupOverride: sg-1").ReconcileCommands(shell.Target{LifecycleOverrides: "SecurityGroup=Ignore"})
	if text := fmt.Sprint(commands); strings.Count(text, want) != 2 || strings.Contains(text, "reconcile") {
		t.Errorf("got %s", text)
	}
	if text := fmt.Sprint(specWithGroup(t, "").ReconcileCommands(shell.Target{})); !strings.Contains(text, "reconcile cluster") {
		t.Errorf("without security groups of its own: %s", text)
	}
}

func TestAnOverrideMustLetTheMigrationWork(t *testing.T) {
	const ownRole = "iam: {profile: company}"
	for _, tt := range []struct {
		item, group string
		ok          bool
	}{
		{"VPC=Ignore", "", true},
		{"LaunchTemplate=Sync", "", true},
		{"IAMRolePolicy=ExistsAndWarnIfChanges", ownRole, true},
		{"IAMRolePolicy=ExistsAndWarnIfChanges", "", false},
		{"LaunchTemplate=Ignore", "", false},
		{"VPC=Never", "", false},
		{"VPC", "", false},
		{"a b=Ignore", "", false},
	} {
		if err := specWithGroup(t, tt.group).CheckOverride(tt.item); (err == nil) != tt.ok {
			t.Errorf("%s with %q: %v", tt.item, tt.group, err)
		}
	}
}
