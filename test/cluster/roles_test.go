//go:build kops

package cluster

import (
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/observe/access"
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

	migrator := s.userWithPrintedRoles("migrator", "--changes", "--karpenter", "--addresses")
	s.awaitAccess(migrator, kube.Access{Verb: "create", Group: "rbac.authorization.k8s.io", Resource: "roles", Namespace: "default", Name: "muster-agent"})
	migration.Karpenter, migration.FloatingIPs = true, true
	if missing := s.reviewAccess(migrator, migration); missing.Lacks(access.Optional) {
		t.Errorf("the roles for a migration lack: %s", missing)
	}
}
