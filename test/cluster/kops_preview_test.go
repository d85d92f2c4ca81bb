//go:build kops

package cluster

import (
	"bytes"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// The real kOps 1.36 judges the spec before step 1. Every call that could change the state store or the cloud is denied and counted.
func TestMigrationBeginsWithAPreviewOfKops(t *testing.T) {
	fixture.UseRealKops(t)
	s := newMigration(t, "gossip-1.35")
	readOnly := startDenyingAWS(t, s.aws, func(call string) bool { return !reads.MatchString(call) && !strings.HasSuffix(call, asDryRun) })
	kubeconfig, err := os.ReadFile(os.Getenv("KUBECONFIG"))
	if err != nil {
		t.Fatal(err)
	}

	s.do(0, "edit", "cluster", "--set", "spec.encryptionConfig=true", "--yes") // without its secret, which only kOps looks for
	s.do(0, "plan", "cluster", "-o", "plan.yaml")
	s.wantExit(4, func() *command { return s.reconcile(readOnly.environ()) }, "MU701 kOps 1.36", "could not find encryptionconfig secret")
	denied := s.script("kops", `[ "$1" = version ] && exec echo 1.36.2; echo "Error: api error AccessDenied"; exit 1`)
	s.wantExit(1, func() *command { return s.reconcile(readOnly.environ(), "--kops", denied) }, "could not check whether kOps 1.36.2 accepts the spec")

	s.do(0, "edit", "cluster", "--set", "spec.encryptionConfig=false", "--yes")
	s.kops("edit", "instancegroup", "nodes-us-east-1a", "--set", "spec.machineType=m5.xlarge")
	s.do(0, "plan", "cluster", "-o", "accepted.yaml")
	dry := s.wantExit(0, func() *command {
		return s.muster(readOnly.environ(), "reconcile", "cluster", "--plan", "accepted.yaml", "-o", "json")
	})
	var got struct{ KopsPreview preview.Summary }
	if err := json.Unmarshal([]byte(dry.stdout()), &got); err != nil {
		t.Fatal(err)
	}
	for _, want := range []struct {
		among      []preview.Change
		kind, name string
	}{
		{got.KopsPreview.Migration, "AddonManifest", s.name + "-addons-dns-controller.addons.k8s.io-k8s-1.12"},
		{got.KopsPreview.Upgrade, "IAMRolePolicy", "masters." + s.name},
		{got.KopsPreview.Unapplied, "LaunchTemplate", "nodes-us-east-1a." + s.name},
	} {
		if !slices.ContainsFunc(want.among, func(c preview.Change) bool { return c.Type == want.kind && c.Name == want.name }) {
			t.Errorf("%s/%s is not among %v", want.kind, want.name, want.among)
		}
	}

	readOnly.mu.Lock()
	defer readOnly.mu.Unlock()
	if len(readOnly.refused) > 0 || readOnly.requests == 0 {
		t.Errorf("of %d requests, these would have changed something: %v", readOnly.requests, readOnly.refused)
	}
	if after, err := os.ReadFile(os.Getenv("KUBECONFIG")); err != nil || !bytes.Equal(after, kubeconfig) {
		t.Errorf("the kubeconfig has changed: %v", err)
	}
}
