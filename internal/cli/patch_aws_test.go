//go:build kops

package cli_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/testing/awstest"
	"github.com/muster-dev/muster/internal/testing/terraformtest"
)

// TestAWSPatchTerraform: what kOps generated without the load balancer's addresses gets
// those that AWS shows: shown first, written after --yes, and nothing the second time.
func TestAWSPatchTerraform(t *testing.T) {
	sample := awstest.LoadSample(t, awstest.Start(t), "hybrid-1.36-empty-endpoints")
	dir := terraformtest.Write(t, terraformtest.Files(sample))
	userData := filepath.Join(dir, "data/aws_launch_template_nodes-us-east-1a.atlas.k8s.local_user_data")
	addresses := func() []string {
		data, err := os.ReadFile(userData)
		if err != nil {
			t.Fatal(err)
		}
		boot, err := bootconfig.Parse(data)
		if err != nil {
			t.Fatal(err)
		}
		return boot.APIServerIPs
	}
	for _, tt := range []struct {
		args          []string
		shown, found  string
		left, written int // addresses before and after
	}{
		{nil, "\n+APIServerIPs:\n+- 172.20.0.250\n", "nothing written; repeat with --yes to write it\n", 0, 0},
		{[]string{"--yes"}, "\n ApiserverAdditionalIPs:\n+- 172.20.0.250\n", "wrote " + userData + "\n", 0, 3},
		{[]string{"--yes"}, "", "nothing to change: " + dir, 3, 3},
	} {
		if n := len(addresses()); n != tt.left {
			t.Fatalf("%d addresses before %q; want %d", n, tt.args, tt.left)
		}
		var out, errs bytes.Buffer
		code := cli.Main(append([]string{"patch", "terraform", dir}, tt.args...), strings.NewReader(""), &out, &errs)
		if code != cli.ExitOK || !strings.Contains(errs.String(), tt.found) || !strings.Contains(out.String(), tt.shown) || tt.shown == "" && out.Len() > 0 {
			t.Errorf("%q: exit %d\n%s%s", tt.args, code, out.String(), errs.String())
		}
		if got := addresses(); len(got) != tt.written {
			t.Errorf("%q leaves workers %q; want %d addresses", tt.args, got, tt.written)
		}
	}
}
