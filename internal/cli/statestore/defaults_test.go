package statestore

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/kube"
)

// newHome makes a home directory with files, in which no variable names a cluster or a state store.
func newHome(t *testing.T, files map[string]string) string {
	home := t.TempDir()
	for name, value := range map[string]string{"HOME": home, "USERPROFILE": home, "KOPS_STATE_STORE": "", "KOPS_CLUSTER_NAME": ""} {
		t.Setenv(name, value)
	}
	for name, content := range files {
		os.MkdirAll(filepath.Dir(filepath.Join(home, name)), 0o700)
		if err := os.WriteFile(filepath.Join(home, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return home
}

func parseFlags(t *testing.T, line string) (*Flags, *cobra.Command) {
	f, cmd := &Flags{}, &cobra.Command{Use: "x"}
	f.AddTo(cmd)
	if err := cmd.ParseFlags(strings.Fields(line)); err != nil {
		t.Fatal(err)
	}
	return f, cmd
}

func TestTheStateStoreIsFoundAsKopsFindsIt(t *testing.T) {
	const first, second = "kops_state_store: s3://first", "kops_state_store: s3://second"
	only := func(content string) map[string]string { return map[string]string{".kops.yaml": content} }
	for _, tt := range []struct {
		name, line, env string
		files           map[string]string
		want, wantArgs  string
	}{
		{"nothing", "", "", nil, "", "a"},
		{"the first file", "", "", map[string]string{".kops.yaml": first, ".kops/config": second}, "s3://first", "a"},
		{"the second file", "", "", map[string]string{".kops/config": second}, "s3://second", "a"},
		{"an empty first file hides the second", "", "", map[string]string{".kops.yaml": "# none\n", ".kops/config": second}, "", "a"},
		{"the variable", "", "s3://env", only(first), "s3://env", "a"},
		{"the flag", "--state s3://flag", "", only(first), "s3://flag", "a --state s3://flag"},
		{"the flag before the variable", "--state s3://first", "s3://env", only(first), "s3://first", "a --state s3://first"},
		{"an empty flag", "--state=", "", only(first), "", "a"},
		{"capitals, quotes and other keys", "", "", only("---\nother: [1]\nKOPS_STATE_STORE: 's3://first' # prod\n"), "s3://first", "a"},
		{"JSON", "", "", only(`{"kops_state_store": "s3://first"}`), "s3://first", "a"},
		{"from Notepad", "", "", only("\ufeff" + first + "\r\n"), "s3://first", "a"},
		{"from PowerShell", "", "", only("\xff\xfe" + strings.Join(strings.Split(first+"\r\n", ""), "\x00") + "\x00"), "s3://first", "a"},
		{"a broken file that is not needed", "--state s3://flag", "", only("["), "s3://flag", "a --state s3://flag"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			newHome(t, tt.files)
			t.Setenv("KOPS_STATE_STORE", tt.env)
			f, cmd := parseFlags(t, tt.line)
			if err := f.ParseName(cmd, []string{"a"}); err != nil || f.State != tt.want || f.Shell().Args().String() != tt.wantArgs {
				t.Errorf("got %q as %q, %v; want %q as %q", f.State, f.Shell().Args().String(), err, tt.want, tt.wantArgs)
			}
		})
	}
}

func TestABrokenConfigurationOfKopsIsOneLine(t *testing.T) {
	for _, tt := range []struct{ file, content, want string }{
		{".kops.yaml", "export KOPS_STATE_STORE=s3://x", `.kops.yaml is not YAML of the form "kops_state_store: s3://BUCKET" (line 1); correct the file, or give --state`},
		{".kops.yaml", "kops_state_store:s3://x", "is not YAML of the form"},
		{".kops/config", "a: b\n\tkops_state_store: s3://x", "(line 2)"},
		{".kops.yaml", "kops_state_store: s3://x\nkops_state_store: s3://y", "(line 2)"},
		{".kops.yaml", "kops_state_store: s3://x\nKOPS_STATE_STORE: s3://y", "names two state stores"},
		{".kops.yaml", "kops_state_store: [s3://x]", "has a kops_state_store that is not of the form"},
		{".kops.yaml", "# caf\xe9", "not in UTF-8"},
		{".kops.yaml/file", "", "is not a file"},
	} {
		newHome(t, map[string]string{tt.file: tt.content})
		f, _ := parseFlags(t, "")
		_, err := f.Open(t.Context(), console.Streams{})
		if _, isUsage := err.(console.UsageError); !isUsage || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%q: got %v, want %s", tt.content, err, tt.want)
		}
	}
}

func TestTheNameOfAClusterComesLastFromTheKubectlContext(t *testing.T) {
	const contexts = "contexts: [{name: prod, context: {cluster: atlas.k8s.local}}, {name: test, context: {cluster: boreas.k8s.local}}]\n"
	home := newHome(t, map[string]string{"current": contexts + "current-context: prod", "none": contexts, "broken": "["})
	for _, tt := range []struct {
		name, line, env, file, context string
		want, wantErr                  string
	}{
		{"the current context", "", "", "current", "", "atlas.k8s.local", ""},
		{"another", "", "", "current", "test", "boreas.k8s.local", ""},
		{"an argument", "given", "", "broken", "", "given", ""},
		{"the variable", "", "given", "broken", "", "given", ""},
		{"an empty flag", "--name=", "", "current", "", "", "no cluster name"},
		{"no current context", "", "", "none", "", "", "no cluster name"},
		{"a mistyped context", "", "", "current", "tset", "", `--context "tset": the kubeconfig has no such context`},
		{"a broken kubeconfig", "", "", "broken", "", "", "KOPS_CLUSTER_NAME; the kubectl context has none either: error loading config file"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Setenv("KOPS_CLUSTER_NAME", tt.env)
			t.Setenv("KUBECONFIG", filepath.Join(home, tt.file))
			f, cmd := parseFlags(t, tt.line)
			fromContext, err := f.ParseNameOrContext(cmd, cmd.Flags().Args(), kube.Config{Context: tt.context})
			if f.Name != tt.want || fromContext != strings.HasSuffix(tt.want, ".k8s.local") || (err == nil) != (tt.wantErr == "") || err != nil && !strings.Contains(err.Error(), tt.wantErr) {
				t.Errorf("got %q, from the context: %v, %v", f.Name, fromContext, err)
			}
		})
	}
}
