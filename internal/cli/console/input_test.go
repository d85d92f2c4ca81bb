package console

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"
)

func TestAQuestionReadsOneLineOfAPipeAndNoByteMore(t *testing.T) {
	in := strings.NewReader("yes\nno\n")
	line, err := Streams{In: iotest.HalfReader(in), Err: io.Discard}.Ask(t.Context(), "Continue?")
	if err != nil {
		t.Fatal(err)
	}
	left, err := io.ReadAll(in)
	if diff := cmp.Diff([]string{"yes\n", "no\n"}, []string{line, string(left)}); diff != "" || err != nil {
		t.Errorf("(-want +got):\n%s %v", diff, err)
	}
}

func TestAFileWithoutAnEndIsNotTakenIntoMemory(t *testing.T) {
	_, err := Streams{In: endless{}}.ReadFile(t.Context(), Stdin)
	if err == nil || !strings.Contains(err.Error(), "larger than 64 MiB") {
		t.Errorf("got %v, want a refusal that names the limit", err)
	}
}

// endless is /dev/zero.
type endless struct{}

func (endless) Read(p []byte) (int, error) { return len(p), nil }

func TestASecondFileIsNotDroppedSilently(t *testing.T) {
	var file string
	cmd := &cobra.Command{}
	AddFileFlag(cmd, &file, "a `file`")
	if err := cmd.ParseFlags([]string{"-f", "a.yaml"}); err != nil || file != "a.yaml" {
		t.Errorf("one file: got %q, %v", file, err)
	}
	if err := cmd.ParseFlags([]string{"-f", "b.yaml"}); err == nil || file != "a.yaml" {
		t.Errorf("a second one: got %q, %v; want an error", file, err)
	}
}

func TestManifestsInSeveralFilesAreOneForEachCluster(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	cluster := func(name string) string {
		return "apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nmetadata: {name: " + name + "}\nspec: {cloudProvider: aws}\n"
	}
	groups := func(of string) (text string) {
		for _, role := range []string{"Master", "Node"} {
			text += "---\napiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nmetadata: {name: " + strings.ToLower(role) + of + "}\nspec: {role: " + role + "}\n"
		}
		return text
	}
	label := func(text, of string) string {
		return strings.ReplaceAll(text, "metadata: {", "metadata: {labels: {kops.k8s.io/cluster: "+of+"}, ")
	}
	a, b := write("a.yaml", cluster("a.k8s.local")), write("b.yaml", "\ufeff"+cluster("b.k8s.local")+groups("b"))
	of, nobodys := write("ig.yaml", label(groups("a"), "a.k8s.local")), write("ig2.yaml", groups("x"))
	all, err := Streams{}.ReadManifests(t.Context(), of, a, b)
	if err != nil || len(all) != 2 || all[0].Spec.Name != "a.k8s.local" || len(all[0].Spec.Groups) != 2 || all[1].Name != b {
		t.Errorf("got %+v, %v; want two clusters, the first with the groups of ig.yaml", all, err)
	}
	if _, err := (Streams{}).ReadManifests(t.Context(), a, b, nobodys); err == nil || !strings.Contains(err.Error(), "which of the 2 clusters "+nobodys+" belongs to") {
		t.Errorf("groups that may be of either: %v", err)
	}
}
