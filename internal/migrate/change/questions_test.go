package change

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/change/remedy"
	"github.com/muster-dev/muster/internal/shell"
)

func TestTheEditsOfOneObjectAreOneQuestion(t *testing.T) {
	var forecast Forecast
	var findings []audit.Finding
	for _, c := range []struct{ object, path string }{
		{"coredns", "containers [coredns] resources limits memory"},
		{"coredns", "nodeSelector"},
		{"cilium", "nodeSelector"},
		{"coredns", "containers [coredns] resources requests memory"},
	} {
		b := &remedy.Blocker{Change: drift.Change{
			Resource: preview.Resource{Action: preview.Modify, Type: "Deployment", Name: c.object}, Field: preview.Field{Name: c.path},
			AddonEdit: &addondiff.Edit{Object: addondiff.ID{Kind: "Deployment", Name: c.object}, Path: strings.Fields(c.path), Today: "1Gi"},
		}}
		if edit, ok := (drift.Cluster{}).EditFor(b.Change, preview.Result{}); ok {
			b.Fix = &remedy.Fix{Edit: &edit}
		}
		forecast.blockers = append(forecast.blockers, b)
		findings = append(findings, audit.Finding{Values: b.Checksum(), IsChoice: true})
	}

	questions := forecast.Questions(findings, shell.Target{})
	if len(questions) != 2 {
		t.Fatalf("got %d questions about two objects", len(questions))
	}
	q := questions[0]
	command := q.Edit.String()
	if len(q.Findings) != 3 || len(q.Unfixed) != 1 || len(q.fixes) != 2 || !strings.Contains(command, "memoryLimit=1Gi && kops edit") {
		t.Errorf("got %+v, with the command %s", q, command)
	}
}
