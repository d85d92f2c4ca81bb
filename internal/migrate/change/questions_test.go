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
		b := &remedy.Blocker{
			Resource: preview.Resource{Action: preview.Modify, Type: "Deployment", Name: c.object}, Field: preview.Field{Name: c.path},
			AddonEdit: &addondiff.Edit{Object: addondiff.ID{Kind: "Deployment", Name: c.object}, Path: strings.Fields(c.path), Today: "1Gi"}}
		if edit, ok := (drift.Cluster{}).EditFor(b.Change, preview.Result{}); ok {
			b.Fix = &remedy.Fix{Edit: &edit}
		}
		forecast.blockers = append(forecast.blockers, b)
		findings = append(findings, audit.Finding{Subject: c.object, Values: b.Checksum(), IsChoice: true})
	}

	questions := forecast.Questions(findings, shell.Target{})
	if len(questions) != 2 {
		t.Fatalf("got %d questions about two objects", len(questions))
	}
	q := questions[0]
	command := q.DescribeEdit()
	if len(q.Findings) != 3 || len(q.Unfixed) != 1 || len(q.fixes) != 2 || !strings.Contains(command, "memoryLimit=1Gi && kops edit") {
		t.Errorf("got %+v, with the command %s", q, command)
	}

	statements := q.Statements()
	if len(statements) != 1 || statements[0].Text != "coredns: an update would undo 3 edits in the cluster:" || len(statements[0].Items) != 3 {
		t.Fatalf("the object is not named once for its edits: %+v", statements)
	}
	if got := statements[0].Items[1]; !strings.HasPrefix(got, "nodeSelector: ") || !strings.HasSuffix(got, "-> nothing") {
		t.Errorf("the second edit reads %q, want its field and its values", got)
	}
}

func TestKeepingACorefileNamesTheFieldAndItsConsequence(t *testing.T) {
	b := &remedy.Blocker{AddonEdit: &addondiff.Edit{
		Object: addondiff.ID{Kind: "ConfigMap", Name: "coredns"}, Path: []string{"data", "Corefile"}, Today: ".:53 {\n  forward . 10.9.0.53\n}\n",
	}}
	edit, _ := drift.Cluster{}.EditFor(b.Change, preview.Result{})
	b.Fix = &remedy.Fix{Edit: &edit}

	q := Forecast{blockers: []*remedy.Blocker{b}}.Questions([]audit.Finding{{Values: b.Checksum(), IsChoice: true}}, shell.Target{})[0]

	const want = "Muster copies today's whole text into spec.kubeDNS.externalCoreFile, where it stays after a rollback. " +
		"kOps's later changes to that text then no longer apply."
	if got := q.DescribeEdit(); got != want || !q.CanKeep() {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
