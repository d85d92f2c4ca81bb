package cli_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/gossip/peer"
	"github.com/muster-dev/muster/internal/node/daemon"
	"github.com/muster-dev/muster/internal/testing/awstest"
)

const (
	// hostile sets the window's title, clears the screen, overwrites the line and reverses what follows.
	hostile       = "\x1b]0;title\a\u009b2J\r\u202eHOSTILE"
	hostileInYAML = `\e]0;title\a\x9b2J\r` + "\u202eHOSTILE"
)

// hostileStore makes a store with three clusters the default. Their names tell what is wrong with them.
func hostileStore(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for name, version := range map[string]string{"fields": "1.36.2", "version": "1.36.2-" + hostile, "huge": "1.36.2-" + strings.Repeat("9", 1<<17)} {
		group := func(group, role string) string {
			return "apiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nmetadata: {name: " + group + "}\nspec:\n  role: " + role + "\n  subnets: [us-east-1a]\n" +
				`  machineType: "` + hostileInYAML + "\"\n" + `  image: "` + hostileInYAML + "\"\n"
		}
		for file, text := range map[string]string{
			"kops-version.txt": version, "instancegroup/nodes": group("nodes", "Node"), "instancegroup/control": group("control", "Master"),
			"config": "apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nmetadata: {name: " + name + ".k8s.local}\nspec:\n  cloudProvider: aws\n" +
				"  kubernetesVersion: 1.34.2 # \u202e\n  \"" + hostileInYAML + "\": 1\n  networkCIDR: 172.20.0.0/16\n" +
				"  api: {loadBalancer: {class: Network, type: Public}}\n  subnets: [{name: us-east-1a, cidr: 172.20.0.0/18, type: Public, zone: us-east-1a}]\n",
		} {
			path := filepath.Join(dir, name+".k8s.local", file)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	t.Setenv("KOPS_STATE_STORE", "file://"+dir)
	return dir
}

func wantHarmless(t *testing.T, what, text string) {
	t.Helper()
	controls := func(r rune) bool { return r != '\n' && r != '\t' && unicode.In(r, unicode.Cc, unicode.Bidi_Control) }
	if i := strings.IndexFunc(text, controls); i >= 0 {
		t.Errorf("%s prints a control character: %.80q", what, text[max(0, i-40):])
	}
	if !utf8.ValidString(text) || strings.Contains(text, "BADWIDTH") {
		t.Errorf("%s prints %.300q", what, text)
	}
}

func TestTextFromAStoreCannotControlATerminal(t *testing.T) {
	hostileStore(t)
	cloud := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	defer cloud.Close()
	awstest.Environ(t, cloud.URL)
	t.Setenv("TERM", "dumb") // no progress lines, which have control characters of their own
	for _, tt := range []struct {
		line string // NAME stands for each cluster
		data bool   // exact in a pipe, and of any length
	}{
		{line: "get clusters"},
		{line: "get clusters -o wide"},
		{line: "get ig --name NAME"},
		{line: "get ig --name NAME -o wide"},
		{line: "validate cluster NAME"},
		{line: "audit cluster NAME --no-probes"},
		{line: "describe cluster NAME"},
		{line: "fleet audit --no-cloud"},
		{line: "edit cluster NAME --set spec.kubernetesVersion=1.34.3"},
		{line: "get cluster NAME -o yaml", data: true},
		{line: "get cluster NAME -o json", data: true},
		{line: "export cluster NAME", data: true},
	} {
		t.Run(tt.line, func(t *testing.T) {
			quoted := false
			for _, name := range []string{"fields", "version", "huge"} {
				piped, seen := shown(t, strings.ReplaceAll(tt.line, "NAME", name+".k8s.local"))
				quoted = quoted || strings.Contains(seen, "HOSTILE")
				wantHarmless(t, name+" on a terminal", seen)
				if tt.data {
					continue
				}
				if wantHarmless(t, name+" in a pipe", piped); len(piped) > 1<<16 {
					t.Errorf("%s prints %d bytes", name, len(piped))
				}
			}
			if !quoted {
				t.Error("the command prints none of the store's text, so the test proves nothing")
			}
		})
	}
}

func TestDataFromAHostileStoreStaysExactInAPipe(t *testing.T) {
	stored, err := os.ReadFile(filepath.Join(hostileStore(t), "fields.k8s.local", "config"))
	if err != nil {
		t.Fatal(err)
	}
	get := func(format string) string {
		var out strings.Builder
		cli.Run(t.Context(), console.Streams{Out: &out, Err: io.Discard}, []string{"get", "cluster", "fields.k8s.local", "-o", format})
		return out.String()
	}
	if got := get("yaml"); got != string(stored) {
		t.Errorf("-o yaml: %q, want %q", got, stored)
	}
	var doc struct{ Spec map[string]any }
	if err := json.Unmarshal([]byte(get("json")), &doc); err != nil || doc.Spec[hostile] == nil {
		t.Errorf("-o json: %v, %v", doc.Spec, err)
	}
}

func TestTheNodeBinariesEscapeWhatTheyQuote(t *testing.T) {
	var agent, takeover strings.Builder
	daemon.Main("muster-agent", nil, []string{"check", "--config", filepath.Join(t.TempDir(), hostile)}, &agent, &agent)
	peer.Main([]string{"takeover", "--" + hostile}, &takeover, &takeover)
	for name, text := range map[string]string{"muster-agent": agent.String(), "muster-peer": takeover.String()} {
		if wantHarmless(t, name, text); !strings.Contains(text, "HOSTILE") {
			t.Errorf("%s quotes nothing: %q", name, text)
		}
	}
}

func TestAPatchOfAManifestStaysExactInAPipe(t *testing.T) {
	const comment = " # \u202e https://me:hush@example.com\n"
	manifest := "apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nmetadata:\n  name: atlas.k8s.local\nspec:\n  cloudProvider: aws\n" +
		"  kubernetesVersion: 1.34.2\n  networkCIDR: 172.20.0.0/16\n  api: {loadBalancer: {class: Network, type: Public}}\n" +
		"  subnets: [{name: us-east-1a, cidr: 172.20.0.0/18, type: Public, zone: us-east-1a}]\n  topology:\n    dns:" + comment + "      type: Private\n"
	for _, role := range []string{"Master", "Node"} {
		manifest += "---\napiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nmetadata: {name: " + strings.ToLower(role) + "}\n" +
			"spec: {role: " + role + ", minSize: 1, maxSize: 1, subnets: [us-east-1a]}\n"
	}
	t.Chdir(t.TempDir())
	if err := os.WriteFile("cluster.yaml", []byte(manifest), 0o600); err != nil {
		t.Fatal(err)
	}
	var out, messages strings.Builder
	cli.Run(t.Context(), console.Streams{Out: &out, Err: &messages}, []string{"plan", "-f", "cluster.yaml", "--spec-changes=diff"})
	if !strings.Contains(out.String(), comment) {
		t.Errorf("the patch lacks the line %q:\n%s%s", comment, &out, &messages)
	}
}

func TestAnErrorHidesTheCredentialsOfAURL(t *testing.T) {
	const url = "https://me:hush@example.com"
	var muster, agent strings.Builder
	cli.Run(t.Context(), console.Streams{Out: &muster, Err: &muster}, []string{"get", "clusters", "-o", url})
	daemon.Main("muster-agent", nil, []string{url}, &agent, &agent)
	for _, text := range []string{muster.String(), agent.String()} {
		if strings.Contains(text, "hush") || !strings.Contains(text, "https://(not shown)@example.com") {
			t.Errorf("got %q", text)
		}
	}
}
