//go:build kops

package cluster

import (
	"slices"
	"testing"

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
}
