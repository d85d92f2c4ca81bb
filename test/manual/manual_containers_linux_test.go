//go:build binaries && full

package manual_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/systemdtest"
	"github.com/muster-dev/muster/internal/testing/testca"
	"github.com/muster-dev/muster/packaging/image"
)

// Podman runs inside a node's namespaces. There it has no cgroup controllers, a read-only /proc/sys and no network to bridge to,
// and its storage is on an overlay file system already.
const (
	containersConf = `[containers]
cgroups = "disabled"
default_sysctls = []
keyring = false
netns = "none"
[engine]
cgroup_manager = "cgroupfs"
runtime = "crun"
`
	storageConf = `[storage]
driver = "vfs"
graphroot = "/var/lib/containers/storage"
runroot = "/run/containers/storage"
`
)

// loadImage gives the node's Podman an image as make dist writes it. binaries maps its files to those of this build.
func (n node) loadImage(name string, binaries map[string]string) {
	n.t.Helper()
	fixture.Command(n.t, "podman", "podman")
	fixture.Command(n.t, "crun", "crun")
	n.Write(n.t, "/etc/containers/containers.conf", containersConf)
	n.Write(n.t, "/etc/containers/storage.conf", storageConf)

	img := image.Image{Name: name, Version: "latest", Created: time.Now(), License: fixture.Path("LICENSE"), Binaries: map[string][]string{}}
	for file, binary := range binaries {
		img.Binaries[file] = []string{filepath.Join(fixture.Env(n.t, "MUSTER_BIN"), binary)}
	}
	var archive strings.Builder
	if _, err := img.Write(&archive); err != nil {
		n.t.Fatal(err)
	}
	n.Write(n.t, workDir+"/image.tar", archive.String())
	n.sh("podman tag $(podman pull --quiet oci-archive:image.tar) " + img.Reference())
}

// Podman takes the place of Docker, whose command line it accepts.
func TestManualRehearsesInAContainer(t *testing.T) {
	n := newNode(t)
	n.loadImage("muster", map[string]string{"muster": "muster", "muster-agent": "muster-agent", "muster-peer": "muster-peer"})
	n.sh("ln -sf $(command -v podman) /usr/bin/docker")
	n.Write(t, workDir+"/cluster.yaml", readFile(t, "test/lab/testdata/three.yaml"))
	out := n.run(`docker run --rm -v "$PWD:/work" -w /work ghcr.io/muster-dev/muster rehearse -f cluster.yaml --to none`)
	if !strings.Contains(out, "PASS") {
		t.Errorf("the rehearsal did not pass:\n%s", out)
	}
}

func TestManualRunsTheAgentInAContainer(t *testing.T) {
	cp, worker, ca := newNode(t), newNode(t), testca.New(t)
	systemdtest.Connect(t, cp.Machine, "10.0.0.1/24", worker.Machine, "10.0.0.101/24")
	serveAPI(t, cp.Listen(t, "10.0.0.1:443"), ca, "api.internal.home.example")
	worker.loadImage("muster-agent", map[string]string{"muster": "muster-agent"})
	worker.Write(t, "/etc/muster/ca.crt", string(ca.PEM()))
	worker.Write(t, "/etc/muster/node.yaml", `cluster: home.example
role: worker
ca: /etc/muster/ca.crt
services:
- name: api.internal
  addresses: ["10.0.0.1:443"]
`)
	worker.sh("mkdir /var/lib/muster")
	worker.run("podman run --net host --cap-drop all --read-only -v /etc/hosts:/etc/hosts -v /etc/muster:/etc/muster -v /var/lib/muster:/var/lib/muster ghcr.io/muster-dev/muster-agent", inBackground)
	worker.await(`grep -E '^10\.0\.0\.1\s.*api\.internal\.home\.example' /etc/hosts`)
}
