//go:build binaries && full

package manual_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/rehearse/labctl"
	"github.com/muster-dev/muster/test/manual"
)

func TestManualRehearsesAManifest(t *testing.T) {
	sh := newShell(t)
	sh.Write("cluster.yaml", readFile(t, "test/lab/testdata/three.yaml")) // half the nodes of the example
	sh.Run(0, "muster rehearse -f cluster.yaml --to none")
	sh.Want(sh.Run(0, "muster rehearse -f cluster.yaml --fault control-plane-killed"), "control-plane-killed")
	weave := sh.Start("muster rehearse -f cluster.yaml --overlay weave")
	weave.WantExit(0)
	sh.Want(weave.Output(), "weave")
}

func TestManualMigratesALab(t *testing.T) {
	sh := newShell(t)
	const example = "examples/atlas.k8s.local.yaml"
	sh.Write(example, readFile(t, example))
	// The default directory is below $TMPDIR. A developer may have a lab in /tmp.
	tmp, err := os.MkdirTemp("", "manual") // paths of sockets must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(tmp) })
	t.Setenv("TMPDIR", tmp)
	inTmp := manual.Replace("/tmp/muster-lab", labctl.DefaultDir())
	lab := labctl.Client{Dir: labctl.DefaultDir()}
	status := func() labctl.Status {
		t.Helper()
		st, err := lab.Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return st
	}

	t.Cleanup(func() { sh.Muster("lab", "down") })
	sh.Run(0, "muster lab up -f examples/atlas.k8s.local.yaml")
	before := status().Nodes
	sh.Want(sh.Run(0, "muster lab status"), before[0].Name, before[len(before)-1].Name)
	sh.Run(0, "muster lab fault control-plane-killed")
	if faults := status().Faults; len(faults) != 1 {
		t.Errorf("the lab has the faults %q, want one", faults)
	}

	sh.Run(0, "muster plan -f examples/atlas.k8s.local.yaml --via lab -o plan.yaml")
	sh.Run(3, "muster reconcile lab --plan plan.yaml --yes") // waits for approval
	if !slices.ContainsFunc(status().Nodes, func(n labctl.NodeStatus) bool { return strings.HasSuffix(n.Name, "-g2") }) {
		t.Error("no worker was replaced")
	}
	sh.Want(sh.Run(0, "muster report cluster --dir /tmp/muster-lab", inTmp), clusterName)
	web := sh.Start("muster web --dir /tmp/muster-lab", inTmp)
	web.AwaitPage(clusterName)
	web.Interrupt()

	sh.Run(0, "muster lab down")
	if _, err := lab.Status(t.Context()); err == nil {
		t.Error("the lab is still up")
	}
}
