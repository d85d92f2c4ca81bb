//go:build kops && full

package cluster

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// The operator follows the refusal of a cluster whose files kOps keeps outside its folder in the state store.
func TestAClusterWithAnotherConfigBaseCanBeAuditedAfterThePrintedCommand(t *testing.T) {
	fixture.UseRealKops(t)
	s := emptyAccount(t, "wren.k8s.local")
	s.installTrialTools()

	const state = stateStore + "/staging"
	s.createSpec()
	s.kopsBefore("edit", "cluster", "--set", "spec.configStore.base="+state+"/"+s.name)
	s.kopsBefore("update", "cluster", "--create-kube-config=false", "--yes")

	for _, command := range []string{"trial", "migrate --dry-run"} {
		if text := s.typeLine(2, "muster "+command+" "+s.name); !strings.Contains(text, "spec.configBase") {
			t.Errorf("muster %s does not name the field", command)
		}
	}
	s.paste(0, s.typeLine(2, "muster audit cluster "+s.name), `kops get `)

	audit := s.typeLine(0, "muster audit cluster "+s.name+" --state "+state+" || true")
	if !strings.Contains(audit, "kOps 1.35") || strings.Contains(audit, "configBase") || strings.Contains(audit, "MU501") {
		t.Error("the audit has not found the cluster's files")
	}
}
