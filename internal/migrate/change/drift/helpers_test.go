package drift

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/aymanbagabas/go-udiff"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/shell"
)

const (
	manifest = `apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata: {name: a.k8s.local}
spec:
  kubernetesApiAccess: [0.0.0.0/0, 10.0.0.0/8]
  etcdClusters: [{name: main, etcdMembers: [{name: a}]}]
`
	nodesRole                     = "nodes.a.k8s.local"
	nodesGroup, nodesTemplate     = "AutoscalingGroup/" + nodesRole, "LaunchTemplate/" + nodesRole
	nodesPolicy, additionalPolicy = "IAMRolePolicy/" + nodesRole, "IAMRolePolicy/additional." + nodesRole
)

// testCluster has more lines in its spec.
func testCluster(t *testing.T, more ...string) Cluster {
	t.Helper()
	spec, err := cluster.ParseKopsSpec([]byte(manifest + strings.Join(more, "\n")))
	if err != nil {
		t.Fatal(err)
	}
	return Cluster{Name: "a.k8s.local", Spec: spec, Cloud: &cloud.Observation{
		Groups: []cloud.Group{{Name: "nodes", ID: nodesRole, Min: 2, Max: 6, Desired: 6, Tags: map[string]string{"Owner": "a, b: c", "k: x": "y"}}},
		Roles:  []cloud.Role{{Name: nodesRole, Policies: map[string]string{}}},
	}}
}

// listed returns a preview in the format of kOps 1.35.1, with a resource and the lines of its fields. In a line, | stands for a tab.
// test/cluster has the real kOps list such edits.
func listed(t *testing.T, action, resource string, lines ...string) preview.Result {
	t.Helper()
	text := fmt.Sprintf("Will %s resources:\n  %s\n", action, resource)
	for _, line := range lines {
		text += "  \t" + strings.ReplaceAll(line, "|", "\t") + "\n"
	}
	result, err := preview.Parse(text + "\nMust specify --yes to apply changes\n")
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func together(previews ...preview.Result) (all preview.Result) {
	for _, p := range previews {
		all.Resources = append(all.Resources, p.Resources...)
	}
	return all
}

// diffed returns the preview of a text's change. Like kOps, it has two lines around each changed one, and ... in place of the others.
func diffed(t *testing.T, resource, field, old, now string) preview.Result {
	t.Helper()
	diff, err := udiff.ToUnifiedDiff("", "", old+"\n", udiff.Lines(old+"\n", now+"\n"), 2)
	if err != nil {
		t.Fatal(err)
	}
	lines, end := []string{field}, 1
	for _, hunk := range diff.Hunks {
		if hunk.FromLine > end {
			lines = append(lines, "|...")
		}
		end = hunk.FromLine
		for _, line := range hunk.Lines {
			lines = append(lines, "|"+map[udiff.OpKind]string{udiff.Delete: "- ", udiff.Insert: "+ ", udiff.Equal: "  "}[line.Kind]+strings.TrimSuffix(line.Content, "\n"))
			if line.Kind != udiff.Insert {
				end++
			}
		}
	}
	if end <= strings.Count(old, "\n")+1 {
		lines = append(lines, "|...")
	}
	return listed(t, "modify", resource, lines...)
}

// document returns a policy as kOps formats it.
func document(t *testing.T, statements ...string) string {
	t.Helper()
	var parsed any
	if err := json.Unmarshal([]byte(`{"Version":"2012-10-17","Statement":[`+strings.Join(statements, ",")+"]}"), &parsed); err != nil {
		t.Fatal(err)
	}
	data, _ := json.MarshalIndent(parsed, "", "  ")
	return string(data)
}

// wantChange checks the only change of a preview that matters, and the edit for it; "" if there is none.
func (c Cluster) wantChange(t *testing.T, p preview.Result, effect Effect, text, edit string) {
	t.Helper()
	changes := c.Changes(p)
	if len(changes) != 1 || changes[0].Effect != effect || !strings.Contains(changes[0].Text, text) {
		t.Errorf("got %+v; want the effect %d and %q", changes, effect, text)
	} else if changes[0].Blocks() {
		c.wantEdit(t, changes[0], p, edit)
	}
}

func (c Cluster) wantEdit(t *testing.T, change Change, p preview.Result, want string) {
	t.Helper()
	e, ok := c.EditFor(change, p)
	if got := e.Command(shell.Target{Name: c.Name}).String(); ok != (want != "") || !strings.Contains(got, want) {
		t.Errorf("%s: the edit is %q (%t), want %q", change, got, ok, want)
	}
}
