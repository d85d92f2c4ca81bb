package migratecmd

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

func TestADryRunShowsConditionsInWordsAndDocumentsInFull(t *testing.T) {
	var step reconcile.PreviewStep
	step.Number, step.Title = 4, "add a narrow policy"
	step.Needs = []plan.Need{{Says: "workers gossip", Holds: cloud.Yes}, {Says: "the spec is unchanged", Holds: cloud.Unknown}}
	step.Actions = []reconcile.PreviewAction{{What: step.Title, Writes: "{\n  \"Action\": \"ec2:DescribeInstances\"\n}\n"}}
	const want = `
  4  add a narrow policy
       only if workers gossip: that is so
       only if the spec is unchanged: that is not known
         {
           "Action": "ec2:DescribeInstances"
         }
`
	var got strings.Builder
	printPreview(&got, reconcile.Preview{Steps: []reconcile.PreviewStep{step}}, "atlas.k8s.local")
	if !strings.HasSuffix(got.String(), want) {
		t.Errorf("got\n%s\nwant it to end in%s", &got, want)
	}
}

func TestADryRunNamesTheClusterInTheCommandThatResumesIt(t *testing.T) {
	const args = "atlas.k8s.local --state s3://state"
	var got strings.Builder
	printPreview(&got, reconcile.Preview{Control: reconcile.Control{Paused: &reconcile.Request{}, Abort: &reconcile.Request{}}}, args)
	if strings.Count(got.String(), ": muster reconcile resume "+args+"\n") != 2 {
		t.Errorf("got\n%s\nwant a whole command for the pause and for the abort", &got)
	}
}

func TestALabIsNamedAsAShellTakesIt(t *testing.T) {
	f := runFlags{dir: "my lab"}
	if got, want := f.Args(), "--dir 'my lab'"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
