package takeover

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/node/hosts"
	"github.com/muster-dev/muster/internal/testing/systemdtest"
)

const apiName = "api.internal.atlas.k8s.local"

// kopsUnit is protokube's unit as kOps 1.36.2 renders it (nodeup/pkg/model/tests/protokube/tasks-protokube.yaml), but for what a machine
// without a cloud has to be told.
const kopsUnit = `[Unit]
Description=Kubernetes Protokube Service
Documentation=https://kops.sigs.k8s.io

[Service]
ExecStart=/opt/kops/bin/protokube --cloud=metal --containerized=false --gossip=true --v=4 --node-name=worker --cluster=atlas.k8s.local --seeds=127.0.0.2 --gossip-listen=127.0.0.1:3999 --gossip-protocol-secondary=
EnvironmentFile=/etc/sysconfig/protokube
Restart=always
RestartSec=3s
StartLimitInterval=0

[Install]
WantedBy=multi-user.target
`

// newKopsNode boots a worker that has muster-peer installed, and on which protokube does not run yet.
//
// No protokube of kOps's can be had here. In its place is another copy of muster-peer, which does what one does: it speaks the same gossip
// with the same flags and keeps the same block.
func newKopsNode(t *testing.T) *machine {
	t.Helper()
	m := &machine{systemdtest.New(t)}
	binary := filepath.Join(cmp.Or(os.Getenv("MUSTER_BIN"), t.TempDir()), "muster-peer")
	if os.Getenv("MUSTER_BIN") == "" {
		if out, err := exec.Command("go", "build", "-o", binary, "github.com/muster-dev/muster/cmd/muster-peer").CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	m.Start(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	m.Install(t, binary, "/usr/bin/muster-peer")
	m.Install(t, binary, "/opt/kops/bin/protokube")
	m.Install(t, self, "/opt/control-plane")
	m.Write(t, "/etc/hosts", "127.0.0.1 localhost\n")
	m.Write(t, "/etc/sysconfig/protokube", "")
	m.Write(t, "/lib/systemd/system/protokube.service", kopsUnit)
	m.Write(t, "/lib/systemd/system/control-plane.service", "[Service]\nEnvironment="+peerVariable+"=127.0.0.2:3999\nExecStart=/opt/control-plane\n[Install]\nWantedBy=multi-user.target\n")
	m.Must(t, "systemctl", "daemon-reload")
	m.Must(t, "systemctl", "enable", "--now", "control-plane")
	return m
}

// awaitTakeover waits until muster-protokube.service has nothing more to do.
func (m *machine) awaitTakeover(t *testing.T) {
	t.Helper()
	m.await(t, "muster-protokube.service ends", func() bool {
		state, _ := m.Run("systemctl", "is-active", "muster-protokube")
		return state == "inactive\n"
	})
}

// who returns the binary that the unit runs.
func (m *machine) who() string {
	out, _ := m.Run("sh", "-c", `pid=$(systemctl show -p MainPID --value protokube)
for program in /usr/bin/muster-peer /opt/muster/muster-peer /opt/kops/bin/protokube; do
  if [ /proc/$pid/exe -ef $program ]; then basename $program; fi
done`)
	return cmp.Or(strings.TrimSpace(out), "nobody")
}

func (m *machine) expect(t *testing.T, when, want string) {
	t.Helper()
	m.await(t, when+" "+want+" runs", func() bool { return m.who() == want && m.resolves(apiName) == 2 })
	t.Logf("%s: %s runs, and the API has both addresses", when, want)
}

func (m *machine) await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(3 * time.Minute); time.Now().Before(deadline); {
		if ok() {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	log, _ := m.Run("journalctl", "-u", "protokube", "--no-pager", "-n", "40")
	t.Fatalf("not within 3 minutes: %s; %s runs\n%s", what, m.who(), log)
}

func (m *machine) resolves(name string) int {
	content, err := os.ReadFile(m.Path("/etc/hosts"))
	if err != nil {
		return -1
	}
	return len(hosts.Lookup(content, name))
}

// watch polls the hosts file. The function that it returns stops that, and fails if the API had no address at any
// moment.
func (m *machine) watch(t *testing.T) func() {
	done := make(chan struct{})
	var watching sync.WaitGroup
	polls, gaps := 0, 0
	watching.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(2 * time.Millisecond):
				if polls++; m.resolves(apiName) == 0 {
					gaps++
				}
			}
		}
	})
	return func() {
		t.Helper()
		close(done)
		watching.Wait()
		t.Logf("the API had no address in %d of %d looks at the hosts file", gaps, polls)
		if gaps > 0 {
			t.Fail()
		}
	}
}
