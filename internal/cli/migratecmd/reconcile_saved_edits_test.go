package migratecmd

import (
	"encoding/json"
	"errors"
	"os"
	"reflect"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/yaml"
	"pgregory.net/rapid"

	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/shell"
)

// kubectl reads a file with yaml.ToJSON (k8s.io/kubectl v0.34.3, pkg/cmd/patch/patch.go).
func TestEveryTextComesBackExactly(t *testing.T) {
	awkward := []string{
		"a\r\nb\r\n", "\ta  \n b \n\n", "Zoë 日本 \U0001f680", "\ufeff", "\u00a0", "0010", "no", "2027-01-05", "1e3", "~", "<<", "=", "", " ", "\n",
		"\x00", "\x1b[31m", "\x7f", "\u2028", "\u2029", "donâ\u0080\u0099t", "Ã\u0085sa", "\ufffd", "\ufffe", "\uffff", `\u0085`, "---\n", strings.Repeat("a b ", 300),
	}
	check := func(t interface{ Fatalf(string, ...any) }, text string) {
		object := map[string]any{"data": map[string]any{"note": text, "<<": text}}
		for _, value := range []any{map[string]any{"note": text}, object, []any{object}} {
			written, err := encodeExactly(value)
			if err != nil {
				t.Fatalf("%q: %v", text, err)
			}

			var read any
			data, err := yaml.ToJSON(written)
			if err != nil || json.Unmarshal(data, &read) != nil || !reflect.DeepEqual(read, value) {
				t.Fatalf("kubectl reads %q as %q from:\n%s\n%v", value, read, written, err)
			}
		}
	}

	for _, text := range awkward {
		check(t, text)
	}
	rapid.Check(t, func(t *rapid.T) {
		parts := rapid.SliceOf(rapid.OneOf(rapid.SampledFrom(awkward), rapid.String())).Draw(t, "parts")
		check(t, strings.Join(parts, ""))
	})
}

func TestAnErrorWithOneSavedObjectDoesNotStopTheOthers(t *testing.T) {
	saved := []runner.SavedEdits{{Object: "ConfigMap/unread", Err: errors.New("the file is damaged")}}
	for _, name := range []string{"no-copy", "no-patch", "cilium-config"} {
		saved = append(saved, runner.SavedEdits{
			Object:      "ConfigMap/" + name,
			Copies:      []addondiff.Copy{{Object: addondiff.Object{"kind": "ConfigMap", "metadata": map[string]any{"name": name}}}},
			Restoration: addondiff.Restoration{Patch: []addondiff.Operation{{Op: "add", Path: "/data/mtu", Value: "1410"}}},
		})
	}
	dir := t.TempDir()
	if err := errors.Join(os.Mkdir(dir+"/ConfigMap_no-copy.yaml", 0o700), os.Mkdir(dir+"/ConfigMap_no-patch_patch.yaml", 0o700)); err != nil {
		t.Fatal(err)
	}

	if written, err := savedDir(dir).writeCopies(saved); written != 2 || err != nil {
		t.Errorf("%d objects are written, want 2; %v", written, err)
	}
	var out strings.Builder
	err := savedDir(dir).writeRestorations(&out, 80, shell.Target{}, saved)
	if err == nil || !strings.Contains(err.Error(), "3 of 4 objects") {
		t.Errorf("the command ends with %v", err)
	}
	if text := out.String(); strings.Count(text, "No patch") != 3 || strings.Count(text, "--patch-file") != 1 || !strings.Contains(text, "cilium-config_patch.yaml") {
		t.Errorf("the command prints:\n%s", text)
	}
}
