//go:build binaries && full

package takeover

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/testca"
)

const goldenNode = "master.hostname.invalid"

// The node has kube-apiserver, etcd and the channels of kOps 1.35.
func TestAddonsOnARealControlPlane(t *testing.T) {
	unit, variables := goldenUnit(t)
	m := newControlPlaneNode(t)
	m.Write(t, "/etc/sysconfig/protokube", variables)
	m.runAsProtokube(t, unit)
	m.awaitAddons(t, "by the golden unit, before the API server", "connection refused")
	m.Must(t, "systemctl", "start", "etcd", "kube-apiserver")
	m.awaitAddons(t, "before the kubelet", "has not registered node "+goldenNode)
	m.kube(t, "POST", "nodes", `{"metadata": {"name": "`+goldenNode+`", "labels": {"zone": "a"}}}`)
	m.awaitAddons(t, "with both", "ok")
	m.expectLabels(t)
	if out := m.Must(t, "ss", "-Hlntu", "( sport 3999 or sport 4000 ) and not src 127.0.0.2"); out != "" || m.resolves(apiName) != 0 {
		t.Errorf("it gossips, in a cluster that does not: %s", out)
	}
	m.refuses(t, 2, "protokube does not gossip on this node")

	// The same node in a cluster that gossips, as far as a machine without a cloud can be.
	const channel = "file:///srv/addons/channel.yaml"
	m.runAsProtokube(t, strings.NewReplacer("minimal.example.com", "atlas.k8s.local", "--cloud=aws", "--channels="+channel+
		" --cloud=metal --gossip=true --seeds=127.0.0.2 --gossip-listen=127.0.0.1:3999 --gossip-protocol-secondary=").Replace(unit))
	m.expect(t, "on the control plane", "protokube")
	never := m.watch(t)
	m.refuses(t, 4, `add-ons: `+channel+`: cannot build the addon menu from args: error loading channel`)

	m.writeAddon(t, "first")
	t.Log(m.Must(t, "muster-peer", "takeover", "--yes", "--timeout", "100s"))
	m.expect(t, "taken over", "muster-peer")
	if addon := m.kube(t, "GET", addonObject, ""); !strings.Contains(addon, "first") {
		t.Errorf("the take-over has ended before the add-on is there: %s", addon)
	}

	m.writeAddon(t, "second")
	m.kube(t, "PATCH", "nodes/"+goldenNode, `{"metadata": {"labels": {"kops.k8s.io/kops-controller-pki": null}}}`)
	m.await(t, "the next minute's add-ons and labels are applied in the sandbox", func() bool {
		return strings.Contains(m.kube(t, "GET", addonObject, ""), "second") && strings.Contains(m.kube(t, "GET", "nodes/"+goldenNode, ""), "controller-pki")
	})
	m.expectLabels(t)
	t.Log("a changed add-on was applied, and a label that was removed is back")
	m.Must(t, "muster-peer", "release", "--yes")
	m.expect(t, "released", "protokube")
	never()
}

// goldenUnit returns the unit and the file of variables that kOps 1.35 renders for a control-plane node.
func goldenUnit(t *testing.T) (unit, variables string) {
	f, err := os.Open(fixture.KopsSource(t, "1.35").ProtokubeTasks())
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for tasks := yaml.NewDecoder(f); ; {
		var task struct {
			Path, Definition string
			Contents         any
		}
		if err := tasks.Decode(&task); err != nil {
			t.Fatal(err)
		}
		if task.Path == "/etc/sysconfig/protokube" {
			variables = task.Contents.(string)
		}
		if task.Definition != "" {
			return task.Definition, variables
		}
	}
}

// newControlPlaneNode boots a node whose API server is not started yet.
func newControlPlaneNode(t *testing.T) *machine {
	t.Helper()
	binaries := map[string]string{"ETCD": "/opt/etcd", "KUBE_APISERVER": "/opt/kube-apiserver", "CHANNELS": "/opt/kops/bin/channels"}
	for variable := range binaries {
		fixture.Env(t, variable)
	}
	m, ca := newKopsNode(t), testca.New(t)
	for variable, path := range binaries {
		m.Install(t, os.Getenv(variable), path)
	}
	m.Must(t, "mkdir", "-p", "/srv/pki")
	ca.Write(t, m.Path("/srv/pki"), "127.0.0.1")
	cert, key := testca.Encode(t, ca.Client(t, "admin", "system:masters"))
	m.Write(t, "/srv/pki/admin.pem", string(cert)+string(key))
	m.Write(t, "/var/lib/kops/kubeconfig", ca.Kubeconfig(t, "https://127.0.0.1"))
	m.Must(t, "chmod", "0400", "/var/lib/kops/kubeconfig")
	m.Write(t, "/lib/systemd/system/etcd.service", "[Service]\nExecStart=/opt/etcd --data-dir=/run/etcd --listen-client-urls=http://127.0.0.1:2379"+
		" --advertise-client-urls=http://127.0.0.1:2379 --listen-peer-urls=http://127.0.0.1:2380\n")
	m.Write(t, "/lib/systemd/system/kube-apiserver.service", "[Service]\nRestart=always\nExecStart=/opt/kube-apiserver --etcd-servers=http://127.0.0.1:2379"+
		" --bind-address=127.0.0.1 --secure-port=443 --advertise-address=192.0.2.1 --endpoint-reconciler-type=none --service-cluster-ip-range=10.96.0.0/16"+
		" --tls-cert-file=/srv/pki/api.crt --tls-private-key-file=/srv/pki/api.key --client-ca-file=/srv/pki/ca.crt --authorization-mode=RBAC --anonymous-auth=false"+
		" --service-account-issuer=https://"+apiName+" --service-account-key-file=/srv/pki/api.key --service-account-signing-key-file=/srv/pki/api.key\n")
	return m
}

// runAsProtokube writes protokube's unit and starts it, as nodeup does.
func (m *machine) runAsProtokube(t *testing.T, unit string) {
	t.Helper()
	m.Write(t, "/lib/systemd/system/protokube.service", unit)
	m.Must(t, "systemctl", "daemon-reload")
	m.Must(t, "systemctl", "restart", "protokube")
}

const addonObject = "namespaces/kube-system/configmaps/shop"

// writeAddon writes a channel with one add-on, which is an object with a word in it.
func (m *machine) writeAddon(t *testing.T, word string) {
	t.Helper()
	m.Write(t, "/srv/addons/shop.yaml", "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: shop, namespace: kube-system}\ndata: {word: "+word+"}\n")
	m.Write(t, "/srv/addons/channel.yaml", "kind: Addons\nmetadata: {name: own}\nspec:\n  addons:\n  - {name: shop, manifest: shop.yaml, manifestHash: "+word+"}\n")
}

// kube asks the API server for an object of the core group.
func (m *machine) kube(t *testing.T, method, object, body string) string {
	t.Helper()
	kind := map[string]string{"PATCH": "merge-patch+"}[method] + "json"
	return m.Must(t, "curl", "--silent", "--fail-with-body", "--cacert", "/srv/pki/ca.crt", "--cert", "/srv/pki/admin.pem",
		"-X", method, "-H", "Content-Type: application/"+kind, "-d", body, "https://127.0.0.1/api/v1/"+object)
}

func (m *machine) expectLabels(t *testing.T) {
	t.Helper()
	var node struct {
		Metadata struct{ Labels map[string]string }
	}
	err := yaml.Unmarshal([]byte(m.kube(t, "GET", "nodes/"+goldenNode, "")), &node)
	const want = "map[kops.k8s.io/kops-controller-pki: node-role.kubernetes.io/control-plane: node.kubernetes.io/exclude-from-external-load-balancers: zone:a]"
	if got := fmt.Sprint(node.Metadata.Labels); err != nil || got != want {
		t.Errorf("labels %s, %v; want %s", got, err, want)
	}
}

// awaitAddons waits until the status reports the wanted state of add-ons and node labels.
func (m *machine) awaitAddons(t *testing.T, when, want string) {
	t.Helper()
	var reported string
	m.await(t, when+" add-ons and labels are "+want, func() bool {
		status, _ := m.Run("muster-peer", "status") // fails with a problem
		_, reported, _ = strings.Cut(status, "\ntasks ")
		reported, _, _ = strings.Cut(strings.TrimSpace(reported), "\n")
		return strings.HasSuffix(reported, want)
	})
	t.Logf("%s: add-ons and labels: %s", when, reported)
}

// refuses checks that a take-over ends with a code and a reason, and that protokube stays.
func (m *machine) refuses(t *testing.T, code int, reason string) {
	t.Helper()
	out, err := m.Run("muster-peer", "takeover", "--yes", "--timeout", "15s")
	if err == nil || err.Error() != fmt.Sprint("exit status ", code) || !strings.Contains(out, reason) || m.who() != "protokube" {
		t.Errorf("%v, and %s runs; want exit %d and %q\n%s", err, m.who(), code, reason, out)
	}
	t.Logf("refused: %s", out)
}
