package compat

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/enrol"
	"github.com/muster-dev/muster/internal/node/identity"
	"github.com/muster-dev/muster/internal/node/status"
)

// The control plane that muster init made forms its gossip mesh, and enrols a worker of today.
func checkNewControlPlane(w *workdir) {
	const cp = "init/nodes/cp-1"
	if _, err := os.Stat(w.path(cp + "/tokens.json")); err == nil {
		w.listsTokens(cp)
	}
	subnet := loopbackSubnet()
	for i, dir := range w.glob("init/nodes/*") {
		w.reissue(dir, w.caKey(dir))
		w.edit(dir+"/cluster.yaml", "10.0.0.", subnet)
		w.edit(dir+"/node.yaml", "10.0.0.", subnet)
		w.serveAPI(dir, fmt.Sprint(subnet, i+1, ":6443"))
		w.start("muster-peer", dir, fmt.Sprint(subnet, i+1))
	}
	w.run(0, "muster token create --dir "+cp+" --node worker-9 --out worker --balance "+subnet+"9:6443")
	w.start("muster-agent", "worker", subnet+"9")
	w.await("muster-agent", "worker", "is enrolled, with both API servers", func(r status.Report, _ string) bool {
		return len(r.Problems) == 0 && strings.HasSuffix(r.Identity, "/worker-9") && len(r.Services[0].Serving) == 2
	})
	w.await("muster-peer", cp, "has found cp-2", func(r status.Report, _ string) bool { return len(r.Mesh.Members) == 2 })
}

// The lab is gone, so its nodes can know the API servers only from their state directories.
func checkLabNodes(w *workdir) {
	config := w.read("worker/node.yaml")
	lab := regexp.MustCompile(`stateDir: (.*)/state`).FindStringSubmatch(config)[1]
	released := regexp.MustCompile(`(127\.\d+\.)1\.1:6443`).FindStringSubmatch(config)[1]
	subnet := loopbackSubnet()
	addresses := []string{released + "1.", subnet, released + "3.", subnet + "10", released + "4.", subnet + "20"}

	before, after := w.reissue("worker", w.caKey("worker"))
	w.edit("worker/node.yaml", append(addresses, before, after, lab+"/state", ".", lab+"/", "")...)
	w.reissue("control-plane", w.caKey("control-plane"))
	w.write("control-plane/node.yaml", "cluster: atlas.k8s.local\nnode: control-plane-eu-central-1a\nrole: control-plane\nstateDir: .\n"+
		"services: [{name: api.internal, addresses: ['"+subnet+"99:6443']}]\nhosts: {path: hosts}\n")

	for dir, name := range map[string]string{"worker": "nodes-general-2-g2", "control-plane": "control-plane-eu-central-1a"} {
		w.edit(dir+"/endpoints.json", addresses...)
		stored := decode[map[string][]string](w, w.read(dir+"/endpoints.json"))["api.internal"]
		w.start("muster-agent", dir, subnet+"50")
		w.await("muster-agent", dir, "has its identity and endpoints", func(r status.Report, status string) bool {
			return strings.HasSuffix(r.Identity, "/"+name) && r.Written > 0 &&
				strings.Contains(status, stored[len(stored)-1]) && strings.Contains(status, `"disk"`)
		})
		w.contains(w.read(dir+"/hosts"), subnet+"1\tapi.internal.atlas.k8s.local")
	}
}

// muster token needs a cluster.yaml, which the nodes of a lab do not have.
func checkLabTokens(w *workdir) {
	w.write("control-plane/cluster.yaml", w.read("init/nodes/cp-1/cluster.yaml"))
	w.listsTokens("control-plane")
}

// checkRunningCluster starts a control-plane node and its workers again. As at the releases, there is an API server only
// from b1a2529 on.
func checkRunningCluster(w *workdir) {
	const cp = "nodes/control-plane"
	w.listsTokens(cp)
	subnet, key := loopbackSubnet(), w.caKey(cp)
	for _, dir := range []string{cp, "nodes/worker/state", "nodes/worker-revoked/state"} {
		w.reissue(dir, key)
	}
	for _, file := range w.files {
		if name := filepath.Base(file); name == "node.yaml" || name == "endpoints.json" {
			w.edit(file, "127.0.10.", subnet, "127.0.11.", subnet+"1", "127.0.0.1:", subnet+"13:")
		}
	}
	statusCode := 3
	if slices.Contains(sinceB1a2529, w.release) {
		w.serveAPI(cp, subnet+"1:6443")
		statusCode = 0
	}
	// The unused token has expired by now.
	for _, expires := range regexp.MustCompile(`"expires": "(.*)"`).FindAllStringSubmatch(w.read(cp+"/tokens.json"), -1) {
		w.edit(cp+"/tokens.json", expires[1], time.Now().Add(time.Hour).UTC().Format(time.RFC3339))
	}

	w.start("muster-peer", cp, subnet+"1")
	w.start("muster-agent", "nodes/worker", subnet+"11")
	w.run(0, "muster-agent check --config nodes/worker-revoked/node.yaml")
	w.start("muster-agent", "nodes/worker-not-enrolled", subnet+"13")

	w.await("muster-peer", cp, "has the fields of peer-status.json", func(_ status.Report, status string) bool {
		return len(lostFields(w, w.read("nodes/peer-status.json"), status)) == 0
	})
	w.await("muster-agent", "nodes/worker", "has the fields of agent-status.json", func(_ status.Report, status string) bool {
		return len(lostFields(w, w.read("nodes/agent-status.json"), status)) == 0
	})
	w.await("muster-agent", "nodes/worker-not-enrolled", "enrols with its token", func(r status.Report, _ string) bool {
		return strings.HasSuffix(r.Identity, "/worker-3")
	})
	w.run(statusCode, "muster-peer status --config "+cp+"/node.yaml")
	w.run(statusCode, "muster-agent status --config nodes/worker/node.yaml")
}

// A daemon removes only a hosts block that its hosts.last has on record. That file names the hosts file by its absolute path,
// under a checksum, so the copy gets this test's path.
func checkHostsRecords(w *workdir) {
	for _, file := range w.files {
		lines := strings.SplitN(w.read(file), "\n", 3) // checksum, header, contents before and after the last write
		header := decode[struct {
			Path     string
			OldBytes int
		}](w, lines[1])
		checksum := func(body string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(body))) }
		if body := lines[1] + "\n" + lines[2]; checksum(body) != lines[0] {
			w.Fatalf("%s has another checksum than this test computes", file)
		}
		dir := filepath.Dir(file)
		w.write(dir+"/hosts", lines[2][header.OldBytes:])
		w.write(dir+"/node.yaml", "cluster: home.example\nnode: a\nrole: worker\nstateDir: .\nhosts: {path: hosts}\n"+
			"services: [{name: api.internal, addresses: ['127.0.0.1:6443']}]\n")
		cleanup := "muster-agent cleanup --yes --config " + dir + "/node.yaml"
		w.run(4, cleanup) // the record is about another file

		body := strings.Replace(lines[1], header.Path, w.path(dir+"/hosts"), 1) + "\n" + lines[2]
		w.write(file, checksum(body)+"\n"+body)
		w.run(0, cleanup)
		if hosts := w.read(dir + "/hosts"); strings.Contains(hosts, "api.internal") || !strings.Contains(hosts, "localhost") {
			w.Errorf("%s/hosts after cleanup:\n%s", dir, hosts)
		}
	}
}

// listsTokens fails unless muster token list shows each token of a control-plane node.
func (w *workdir) listsTokens(dir string) {
	w.Helper()
	type token struct{ ID, Node, Created, Expires, Used, UsedBy string }
	stored := decode[struct{ Tokens []token }](w, w.read(dir+"/tokens.json")).Tokens
	listed := decode[[]token](w, w.run(0, "muster token list -o json --dir "+dir).stdout)
	if len(stored) == 0 || !slices.Equal(listed, stored) {
		w.Errorf("muster token list shows %v, want %v", listed, stored)
	}
}

// loopbackSubnet returns the prefix of 254 addresses on which the released ports are free, such as 127.80.3.
func loopbackSubnet() string {
	return fmt.Sprintf("127.%d.%d.", 70+mathrand.IntN(50), mathrand.IntN(250))
}

// start checks the node.yaml in a directory, and runs a daemon with it until the test ends. The daemon gets a hosts file in that
// directory, and serves its status on the given address unless node.yaml has one.
func (w *workdir) start(binary, dir, address string) {
	w.Helper()
	file := dir + "/node.yaml"
	w.edit(file, "/etc/hosts", "hosts")
	if config := w.read(file); !strings.Contains(config, "\nstatus:") {
		w.write(file, config+"status: {listen: '"+address+":7948'}\n")
	}
	config, err := config.LoadConfig(w.path(file))
	w.must(err)
	if config.Hosts.Path != w.path(dir+"/hosts") {
		w.Fatalf("%s would have the daemon write %s", file, config.Hosts.Path)
	}
	if _, err := os.Stat(config.Hosts.Path); err != nil {
		w.write(dir+"/hosts", "127.0.0.1 localhost\n")
	}
	w.run(0, binary+" check --config "+file)

	var log strings.Builder
	cmd := w.command(w.Context(), binary+" --config "+file)
	cmd.Stderr, cmd.WaitDelay = &log, 5*time.Second
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	w.must(cmd.Start())
	w.Cleanup(func() {
		cmd.Wait()
		if w.Failed() {
			w.Logf("%s in %s:\n%s", binary, dir, &log)
		}
	})
}

// await asks a daemon for its status until done accepts it.
func (w *workdir) await(binary, dir, what string, done func(report status.Report, status string) bool) {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
	defer cancel()
	var r result
	for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
		r = w.try(binary + " status -o json --config " + dir + "/node.yaml")
		if r.stdout != "" && done(decode[status.Report](w, r.stdout), r.stdout) {
			return
		}
	}
	w.Fatalf("waited a minute until %s %s:\n%s%s", dir, what, r.stdout, r.stderr)
}

// serveAPI answers /readyz at an address, with a certificate of the CA in a directory.
func (w *workdir) serveAPI(dir, address string) {
	w.Helper()
	const cluster = "home.example"
	ca, err := enrol.LoadCA(w.path(dir+"/ca.crt"), w.path(dir+"/ca.key"), cluster)
	w.must(err)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	w.must(err)
	der, err := ca.Issue(key.Public(), identity.Identity{Cluster: cluster, Role: identity.ControlPlane, Node: "api"},
		enrol.IssueOptions{DNSNames: []string{"api.internal." + cluster}})
	w.must(err)
	listener, err := net.Listen("tcp", address)
	w.must(err)
	server := &httptest.Server{
		Listener: listener,
		Config:   &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "ok") })},
		TLS:      &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}},
	}
	server.StartTLS()
	w.Cleanup(server.Close)
}
