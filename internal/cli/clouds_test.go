package cli_test

import (
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/testing/cloudtest"
)

// Terraform writes a new node configuration and marks no server, so only the state store tells that the newest is outdated, too.
func TestCommandsJudgeMachinesByTheStateStore(t *testing.T) {
	site := cloudtest.ReadGolden(t, "1.36/minimal_scaleway", "dns:\n      type: Private", "dns:\n      type: None").Build(t, "1.36.2")
	srv := httptest.NewServer(site)
	defer srv.Close()
	t.Setenv("SCW_API_URL", srv.URL)
	t.Setenv("SCW_ACCESS_KEY", "SCWHUSHHUSHHUSHHUSHH")
	t.Setenv("SCW_SECRET_KEY", "68757368-6875-4068-8573-687573686875")
	keys, err := site.Store.List(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	for _, change := range []string{"", "# changed\n"} {
		files, dir := fstest.MapFS{}, t.TempDir()
		for _, key := range keys {
			o, err := site.Store.Get(t.Context(), key)
			if err != nil {
				t.Fatal(err)
			}
			if strings.Contains(key, "/igconfig/node/") {
				o.Data = append(o.Data, change...)
			}
			files[key] = &fstest.MapFile{Data: o.Data}
		}
		if err := os.CopyFS(dir, files); err != nil {
			t.Fatal(err)
		}
		for line, wantText := range map[string]string{"describe -o json": `"old": 1`, "audit --no-probes -o json": `"reboots"`, "plan": "canary"} {
			var out strings.Builder
			args := append(slices.Insert(strings.Fields(line), 1, "cluster", site.Spec.Name), "--state", "file://"+dir)
			cli.Run(t.Context(), console.Streams{Out: &out, Err: &out}, args)
			if strings.Contains(out.String(), wantText) != (change != "") {
				t.Errorf("muster %s after the change %q; looked for %q in:\n%s", line, change, wantText, &out)
			}
		}
	}
}
