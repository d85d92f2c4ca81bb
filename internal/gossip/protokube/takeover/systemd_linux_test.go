//go:build binaries

package takeover

import (
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/migrate/plan/kopshook"
	"github.com/muster-dev/muster/packaging"
)

func TestTakingOverOnSystemd(t *testing.T) {
	m := newKopsNode(t)
	m.Must(t, "systemctl", "enable", "--now", "protokube")
	m.expect(t, "installed", "protokube")
	never := m.watch(t)

	if out := m.Must(t, "muster-peer", "takeover"); !strings.Contains(out, "would not change: 2 names") || m.who() != "protokube" {
		t.Errorf("without --yes %s runs, and it said %s", m.who(), out)
	}
	m.Must(t, "muster-peer", "takeover", "--yes")
	m.expect(t, "taken over", "muster-peer")
	if out := m.Must(t, "muster-peer", "takeover", "--yes"); !strings.Contains(out, "already") {
		t.Errorf("again: %s", out)
	}

	if out := m.Must(t, "muster-peer", "status"); !strings.Contains(out, apiName) {
		t.Errorf("status, without a node.yaml: %s", out)
	}

	m.await(t, "the journal has its warnings as such", func() bool {
		return strings.Contains(m.Must(t, "journalctl", "-u", "protokube", "-p", "warning"), "the gossip mesh has no secret")
	})

	// nodeup writes its unit again, with other flags.
	m.Write(t, "/lib/systemd/system/protokube.service", strings.Replace(kopsUnit, "--v=4", "--v=6", 1))
	m.Must(t, "systemctl", "daemon-reload")
	m.Must(t, "systemctl", "restart", "protokube")
	m.expect(t, "after nodeup", "muster-peer")
	if line := m.Must(t, "systemctl", "show", "-p", "ExecStart", "protokube"); !strings.Contains(line, "--v=6") {
		t.Errorf("it runs with %s", line)
	}

	// A mistake in the administrator's flags does not end the node's gossip.
	m.Write(t, "/etc/default/muster-protokube", "MUSTER_ARGS=--nonsense\n")
	m.Must(t, "systemctl", "restart", "protokube")
	m.expect(t, "with flags that are wrong", "protokube")
	// The real protokube serves no status. This fake of it does, unless it is told not to.
	m.Write(t, "/lib/systemd/system/protokube.service", strings.Replace(kopsUnit, "--v=4", "--status=off", 1))
	m.Must(t, "systemctl", "daemon-reload")
	m.Must(t, "systemctl", "restart", "protokube")
	m.await(t, "status says that protokube runs", func() bool {
		out, err := m.Run("muster-peer", "status")
		return err != nil && strings.Contains(out, "protokube runs instead of muster-peer")
	})
	m.Write(t, "/lib/systemd/system/protokube.service", kopsUnit)
	m.Write(t, "/etc/default/muster-protokube", "")

	never()
	m.Halt()
	m.Start(t)
	m.expect(t, "after a boot", "muster-peer")
	m.await(t, "it gives up its right to write in /etc, or says that it cannot", func() bool {
		_, err := m.Run("pgrep", "-f", "open-hosts /etc/hosts")
		return err == nil || strings.Contains(m.Must(t, "journalctl", "-u", "protokube", "--no-pager"), "cannot restrict this process's writes to /etc")
	})
	m.Write(t, "/etc/hosts", "127.0.0.1 localhost\n")
	m.await(t, "the block after another program wrote the file", func() bool { return m.resolves(apiName) == 2 })
	never = m.watch(t)
	m.Must(t, "muster-peer", "release", "--yes")
	m.expect(t, "released", "protokube")

	// It starts and cannot gossip: the port belongs to another.
	m.Write(t, "/etc/default/muster-protokube", "MUSTER_ARGS=--gossip-listen=127.0.0.2:3999\n")
	if out, err := m.Run("muster-peer", "takeover", "--yes", "--timeout", "15s"); err == nil || !strings.Contains(out, "protokube was restored") {
		t.Errorf("a program that cannot gossip: %v: %s", err, out)
	}
	m.expect(t, "after it did not prove itself", "protokube")
	never()
}

func TestThePackageOnSystemd(t *testing.T) {
	m := newKopsNode(t)
	m.Install(t, "../../../../packaging/systemd/muster-peer.service", "/lib/systemd/system/muster-peer.service")
	m.Install(t, "../../../../packaging/scripts/preremove-muster-peer.sh", "/opt/prerm")
	m.Write(t, "/lib/systemd/system/muster-protokube.service", packaging.TakeoverUnit)
	m.Must(t, "systemctl", "enable", "muster-protokube")
	// The first boot of an image, which has to end before cloud-init starts nodeup.
	m.Halt()
	m.Start(t)
	m.Must(t, "systemctl", "enable", "--now", "protokube")
	m.awaitTakeover(t)
	m.expect(t, "by the packaged unit", "muster-peer")

	m.Must(t, "muster-peer", "release", "--yes")
	m.Halt()
	m.Start(t)
	never := m.watch(t)
	m.awaitTakeover(t)
	m.expect(t, "released, and after a boot", "protokube")

	m.Must(t, "muster-peer", "takeover", "--yes")
	m.Must(t, "/opt/prerm", "remove")
	m.Must(t, "rm", "/usr/bin/muster-peer")
	m.expect(t, "after the package's removal", "protokube")
	never()
}

// What nodeup does with a spec is in nodeup/pkg/model/{file_assets,hooks}.go and upup/pkg/fi/nodeup/nodetasks/service.go of kOps 1.36.2.
func TestWhatInstallWritesOnSystemd(t *testing.T) {
	m := newKopsNode(t)
	m.Must(t, "mv", "/usr/bin/muster-peer", download)
	binary, err := os.ReadFile(m.Path(download))
	if err != nil {
		t.Fatal(err)
	}
	manifest, err := kopshook.InstallPeer([]byte("kind: InstanceGroup\nspec:\n  role: Node\n"),
		kopshook.Config{URL: "http://" + downloads + "/muster-peer", SHA256: fmt.Sprintf("%x", sha256.Sum256(binary))})
	if err != nil {
		t.Fatal(err)
	}
	var group struct {
		Spec struct {
			FileAssets []struct{ Path, Content string } `yaml:"fileAssets"`
			Hooks      []struct{ Name, Manifest string }
		}
	}
	if err := spec.Decode(manifest, &group); err != nil {
		t.Fatal(err)
	}
	m.Must(t, "systemctl", "enable", "--now", "protokube")
	m.expect(t, "a new node", "protokube")
	never := m.watch(t)
	asset, hook := group.Spec.FileAssets[0], group.Spec.Hooks[0]
	m.Write(t, asset.Path, asset.Content)
	m.Write(t, "/lib/systemd/system/"+hook.Name+".service", hook.Manifest)
	m.Must(t, "systemctl", "enable", "--now", hook.Name)
	m.awaitTakeover(t)
	m.expect(t, "by the hook", "muster-peer")

	m.Must(t, "rm", "/opt/muster/muster-peer")
	m.Must(t, "systemctl", "restart", "protokube")
	m.expect(t, "without the program", "protokube")
	never()
}
