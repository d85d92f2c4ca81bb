//go:build kops && full

package cluster

import (
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// The real kOps panics, and is then denied a permission half-way through its update. Each time the run stops with the cause,
// and goes on once that is fixed.
func TestMigrationByHybridWithAKopsThatFails(t *testing.T) {
	fixture.UseRealKops(t)
	s := newMigration(t, "gossip-1.35")
	s.migrate(cluster.Hybrid, s.kopsPanics, s.kopsIsDenied)
	s.migrate(cluster.None)
	s.belongsToKops()
}

// kopsPanics: a control-plane node reports a version that kOps cannot read (v1.36.2, cmd/kops/update_cluster.go:659).
func (s *setup) kopsPanics() {
	s.Helper()
	node := s.living(cluster.RoleControlPlane)[0].ID
	label := func(value string) {
		patch := fmt.Appendf(nil, `{"metadata": {"labels": {"node-role.kubernetes.io/control-plane": %s}}, "status": {"nodeInfo": {"kubeletVersion": ""}}}`, value)
		if _, err := s.kube.Client.CoreV1().Nodes().Patch(s.Context(), node, types.MergePatchType, patch, metav1.PatchOptions{}, "status"); err != nil {
			s.Fatal(err)
		}
	}
	label(`""`)
	key := store.Paths(s.name).Muster("kops", "failed-update.log")
	s.wantStop(func() *command { return s.reconcile(nil) }, "kops update: exit status 2: it panicked: Error parsing version", key)
	if kept, err := s.store.Get(s.Context(), key); err != nil || !strings.Contains(string(kept.Data), "checkControlPlaneRunningVersion") {
		s.Errorf("%s lacks the stack: %v\n%s", key, err, kept.Data)
	}
	label("null")
}

// kopsIsDenied: kOps narrows the workers' role and may not write their template.
func (s *setup) kopsIsDenied() {
	s.Helper()
	denying := startDenyingAWS(s.T, s.aws, func(call string) bool { return call == "CreateLaunchTemplateVersion" })
	env := []string{"AWS_ENDPOINT_URL=" + denying.url} // kOps would copy another S3_ENDPOINT into the cluster, which stops the run earlier
	s.wantStop(func() *command { return s.reconcile(env) },
		"kops update: interrupted, because a permission is missing: LaunchTemplate/", s.name+": UnauthorizedOperation", "tasks are done")
	s.wantTemporaryPolicy(true)
}
