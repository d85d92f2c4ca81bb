//go:build kops

package cluster

import (
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	rbacapply "k8s.io/client-go/applyconfigurations/rbac/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/observe/access"
	"github.com/muster-dev/muster/internal/testing/accesstest"
	"github.com/muster-dev/muster/internal/testing/apitest"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

func (s *setup) reviewAccess(kubeconfig string, job access.Job) access.Missing {
	s.Helper()
	api, err := kube.Open(kube.Config{Kubeconfig: kubeconfig})
	if err != nil {
		s.Fatal(err)
	}
	defer api.Close()

	missing, err := access.Review(s.Context(), api, job)
	if err != nil {
		s.Fatal(err)
	}
	return missing
}

// compareWithFake asks the real API server and package accesstest about each request of a migration, and about its wider forms.
func (s *setup) compareWithFake(kubeconfig string, roles accesstest.Roles) {
	s.Helper()
	api, err := kube.Open(kube.Config{Kubeconfig: kubeconfig})
	if err != nil {
		s.Fatal(err)
	}
	defer api.Close()

	var requests []kube.Access
	for _, use := range (access.Job{Changes: true, Karpenter: true, FloatingIPs: true}).Uses() {
		for _, rule := range use.Rules {
			anyName, anyNamespace := rule, rule
			anyName.Names, anyNamespace.Namespace = nil, ""
			requests = slices.Concat(requests, rule.Requests(), anyName.Requests(), anyNamespace.Requests())
		}
	}

	for _, a := range requests {
		if allowed, err := api.IsAllowed(s.Context(), a); err != nil || allowed != roles.Allows(a) {
			s.Errorf("%+v: the API server allows it: %t, %v; the fake does not agree", a, allowed, err)
		}
	}
}

func TestThePrintedRolesAllowWhatIsChecked(t *testing.T) {
	fixture.Env(t, "MUSTER_BIN")
	s := &setup{T: t, name: "atlas.k8s.local", dir: t.TempDir()}
	s.kube = apitest.Start(t, s.name, nil)

	auditor := s.userWithPrintedRoles("auditor")
	if missing := s.reviewAccess(auditor, access.Job{Cloud: cluster.AWS}); missing.Lacks(access.Optional) {
		t.Errorf("the roles for a dry run lack: %s", missing)
	}

	migration := access.Job{Changes: true, Cloud: cluster.AWS}
	missing := s.reviewAccess(auditor, migration)
	const command = "muster iam operator-roles --changes --user system:serviceaccount:shop:auditor"
	if !missing.Lacks(access.ToReplaceNodes) || missing.Command.String() != command {
		t.Errorf("for a migration, the roles for a dry run lack only: %s", missing)
	}

	s.compareWithFake(auditor, accesstest.Parse(t, access.Roles(access.Job{}, access.Subjects{})))

	operator := s.userWithPrintedRoles("migrator", "--changes", "--karpenter", "--addresses")
	s.awaitAccess(operator, kube.Access{Verb: "create", Group: "rbac.authorization.k8s.io", Resource: "roles", Namespace: "default", Name: "muster-agent"})
	migration.Karpenter, migration.FloatingIPs = true, true
	if missing := s.reviewAccess(operator, migration); missing.Lacks(access.Optional) {
		t.Errorf("the roles for a migration lack: %s", missing)
	}
	s.applyRoleOfNodes(operator)
}

// applyRoleOfNodes makes the requests of a plan with floating IPs that no access review decides: a server-side apply that creates an
// object of one name, and that grants permissions.
func (s *setup) applyRoleOfNodes(kubeconfig string) {
	s.Helper()
	api, err := kube.Open(kube.Config{Kubeconfig: kubeconfig})
	if err != nil {
		s.Fatal(err)
	}
	client, err := kubernetes.NewForConfig(api.Rest)
	if err != nil {
		s.Fatal(err)
	}

	const name, group = "muster-agent", "rbac.authorization.k8s.io"
	rule := rbacapply.PolicyRule().WithAPIGroups("discovery.k8s.io").WithResources("endpointslices").WithVerbs("list", "watch")
	binding := rbacapply.RoleBinding(name, "default").WithRoleRef(rbacapply.RoleRef().WithAPIGroup(group).WithKind("Role").WithName(name)).
		WithSubjects(rbacapply.Subject().WithAPIGroup(group).WithKind("Group").WithName("system:nodes"))

	options := metav1.ApplyOptions{FieldManager: "muster"}
	if _, err := client.RbacV1().Roles("default").Apply(s.Context(), rbacapply.Role(name, "default").WithRules(rule), options); err != nil {
		s.Error(err)
	}
	if _, err := client.RbacV1().RoleBindings("default").Apply(s.Context(), binding, options); err != nil {
		s.Error(err)
	}
}
