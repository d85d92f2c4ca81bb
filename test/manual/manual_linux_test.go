//go:build binaries && full

package manual_test

import (
	"os"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/offline"
	"github.com/muster-dev/muster/test/manual"
)

const clusterName = "atlas.k8s.local"

func TestMain(m *testing.M) {
	offline.Enter()
	os.Exit(m.Run())
}

// newShell returns a shell in a network namespace, where the manual's addresses and ports are the test's own.
func newShell(t *testing.T) *manual.Shell {
	t.Helper()
	if !offline.Inside() {
		fixture.Missing(t, "network namespaces need root")
	}
	return manual.NewShell(t, t.TempDir())
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(fixture.Path(path))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func TestManualInstallsNodeBinariesThroughTheSpec(t *testing.T) {
	// Only a release knows the URLs and checksums of its node binaries.
	const url = "https://downloads.example.com/binary"
	fromSource := manual.Append("--url " + url + " --sha256 " + strings.Repeat("0a", 32))
	withSample := func(t *testing.T, sample string) *manual.Shell {
		sh := newShell(t)
		for key, text := range fixture.Sample(t, sample).Store.Objects {
			sh.Write("state/"+key, text)
		}
		t.Setenv("KOPS_STATE_STORE", "file://"+sh.Dir+"/state")
		return sh
	}
	const workers = "state/" + clusterName + "/instancegroup/nodes-us-east-1a"

	t.Run("agent", func(t *testing.T) {
		sh := withSample(t, "none-1.36")
		before := sh.Read(workers)
		sh.Run(0, "muster install --via kops --name atlas.k8s.local --instance-group nodes-us-east-1a --program muster-agent", fromSource, manual.Append("--yes"))
		sh.Want(sh.Read(workers), url)
		sh.Run(0, "muster uninstall --via kops --name atlas.k8s.local", manual.Append("--yes"))
		if after := sh.Read(workers); after != before {
			t.Errorf("uninstall has not restored the instance group:\n%s", after)
		}
	})
	t.Run("peer", func(t *testing.T) {
		sh := withSample(t, "gossip-1.35")
		before := sh.Read(workers)
		sh.Want(sh.Run(0, "muster install --via kops --name atlas.k8s.local --program muster-peer", fromSource), url, "nodes-us-east-1a")
		if sh.Read(workers) != before {
			t.Error("the instance group was changed without --yes")
		}
	})
}
