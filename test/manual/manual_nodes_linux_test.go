//go:build binaries && full

package manual_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/testing/addresstest"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/systemdtest"
	"github.com/muster-dev/muster/internal/testing/testca"
	"github.com/muster-dev/muster/test/manual"
)

// node is a machine with a real systemd, and with what Muster's packages install.
type node struct {
	*systemdtest.Machine
	t *testing.T
}

func newNode(t *testing.T, binaries ...string) node {
	t.Helper()
	bin := fixture.Env(t, "MUSTER_BIN")
	n := node{systemdtest.New(t), t}
	n.Start(t)
	n.Write(t, "/etc/hosts", "127.0.0.1 localhost\n")
	for _, name := range binaries {
		n.Install(t, filepath.Join(bin, name), "/usr/bin/"+name)
		if name != "muster" {
			n.Write(t, "/lib/systemd/system/"+name+".service", readFile(t, "packaging/systemd/"+name+".service"))
		}
	}
	return n
}

// workDir is the directory on a node in which the manual's commands run.
const workDir = "/srv/manual"

// sh runs a script in workDir. It has to succeed.
func (n node) sh(script string) string {
	n.t.Helper()
	out := n.Must(n.t, "sh", "-ec", "mkdir -p "+workDir+"; cd "+workDir+"; "+script)
	n.t.Logf("# %s\n%s", script, out)
	return out
}

// run runs a line of the manual. It has to succeed.
func (n node) run(line string, edits ...manual.Edit) string {
	n.t.Helper()
	return n.sh(manual.Line(n.t, line, edits...))
}

// inBackground leaves a line running, with its output in the node's journal.
var inBackground = manual.Append("2>&1 | systemd-cat >/dev/null 2>&1 &")

// await repeats a script until it succeeds.
func (n node) await(script string) {
	n.t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(500 * time.Millisecond) {
		out, err := n.Run("sh", "-ec", script)
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			log, _ := n.Run("journalctl", "--no-pager", "-n", "30")
			n.t.Fatalf("%s: %v\n%s\n%s", script, err, out, log)
		}
	}
}

func TestManualEnrollsAndRevokesAWorker(t *testing.T) {
	const api = "api.internal.home.example"
	cp, worker, ca := newNode(t, "muster", "muster-peer"), newNode(t, "muster-agent"), testca.New(t)
	systemdtest.Connect(t, cp.Machine, "10.0.0.1/24", worker.Machine, "10.0.0.101/24")
	serveAPI(t, cp.Listen(t, "10.0.0.1:6443"), ca, "kubernetes")
	cp.Write(t, "/etc/kubernetes/pki/ca.crt", string(ca.PEM()))
	worker.Write(t, "/etc/kubernetes/pki/ca.crt", string(ca.PEM()))

	cp.run("muster init --name home.example --control-plane cp-1=10.0.0.1 --out muster --api-ca /etc/kubernetes/pki/ca.crt --api-server-name kubernetes")
	cp.sh("cp -r muster/nodes/cp-1 /etc/muster; systemctl enable --now muster-peer")
	cp.run("muster token create --dir /etc/muster --node worker-1 --out worker-1")
	if out, err := exec.Command("cp", "-r", cp.Path(workDir+"/worker-1"), worker.Path("/etc/muster")).CombinedOutput(); err != nil {
		t.Fatalf("copy the worker's configuration: %v\n%s", err, out)
	}

	worker.run("muster-agent check")
	worker.sh("systemctl enable --now muster-agent")
	worker.await(manual.Line(t, "muster-agent status"))
	worker.await("grep -F " + api + " /etc/hosts")

	before := cp.sh("cat /etc/muster/certificates.json || true")
	cp.run("muster token revoke --worker worker-1")
	if after := cp.sh("cat /etc/muster/certificates.json"); after == before || !strings.Contains(after, "worker-1") {
		t.Errorf("the revocation is not recorded:\n%s", after)
	}

	worker.sh("systemctl disable --now muster-agent")
	worker.run("muster-agent cleanup --yes")
	if hosts := worker.sh("cat /etc/hosts"); strings.Contains(hosts, api) {
		t.Errorf("the hosts file still has the API:\n%s", hosts)
	}
}

func TestManualTakesAFloatingIP(t *testing.T) {
	router, cp := newNode(t), newNode(t, "muster-agent")
	systemdtest.Connect(t, router.Machine, "10.0.0.1/24", cp.Machine, "10.0.0.2/24")

	serveAPI(t, cp.Listen(t, ":6443"), testca.New(t), "kubernetes")
	cp.run("muster-agent hold --on link --address 10.0.0.10 --witness 10.0.0.1 --port 6443", inBackground)
	cp.await("ip address show eth0 | grep -F 10.0.0.10/")

	const own = "172.20.0.4"
	cp.sh("ip link add eth1 up type veth; ip address add " + own + "/18 dev eth1")
	serveAPI(t, cp.Listen(t, ":443"), testca.New(t), apiName)
	aws := &httptest.Server{Listener: cp.Listen(t, "127.0.0.1:0"), Config: &http.Server{Handler: new(addresstest.VPC).Instance("eni-1", own)}}
	aws.Start()
	defer aws.Close()
	cp.sh("export " + strings.Join(addresstest.Environ(aws.URL), " ") + "; " + manual.Line(t, "muster-agent hold --on aws --address 172.20.63.254", inBackground))
	cp.await("ip address show eth1 | grep -F 172.20.63.254/")
}

// The node is a chroot with two files, so that the audit does not read all of this machine.
func TestManualAuditsANodeAndAnImage(t *testing.T) {
	sh := newShell(t)
	for name, path := range map[string]string{"muster": "usr/bin/muster", "muster-agent": "opt/kops/bin/protokube"} {
		binary, err := os.ReadFile(filepath.Join(os.Getenv("MUSTER_BIN"), name))
		if err != nil {
			t.Fatal(err)
		}
		sh.Write("node/"+path, string(binary))
		if err := os.Chmod(filepath.Join(sh.Dir, "node", path), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	inChroot := manual.Replace("muster", fixture.Command(t, "chroot", "coreutils")+" node /usr/bin/muster")
	sh.Want(sh.Run(0, "muster audit --node", inChroot, manual.Append("-o json")), "opt/kops/bin/protokube")

	sh.Run(0, "muster audit --root /mnt/image -o cyclonedx > sbom.json", manual.Replace("/mnt/image", "node"))
	var sbom struct{ Components []any }
	if err := json.Unmarshal([]byte(sh.Read("sbom.json")), &sbom); err != nil || len(sbom.Components) == 0 {
		t.Errorf("sbom.json has %d components: %v", len(sbom.Components), err)
	}
}
