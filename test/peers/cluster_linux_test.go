package peers

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

const (
	// timeout is longer than two of memberlist's full state exchanges, which repair a lost broadcast.
	timeout = 150 * time.Second
	// kopsInterval is how often protokube writes the hosts file (v1.35.1:protokube/pkg/gossip/dns/dns.go:39), and how often
	// dns-controller publishes changes (its --update-interval).
	kopsInterval = 5 * time.Second
)

// A protocol is a gossipConfig, as the flags that kOps renders from it (v1.35.1:nodeup/pkg/model/protokube.go:200,
// v1.35.1:upup/pkg/fi/cloudup/template_functions.go:588).
type protocol struct {
	name          string
	peerFlags     string
	dnsController string
	ports         []int
}

var (
	weave      = protocol{"weave", "--gossip-protocol-secondary=", "--gossip-seed=127.0.0.1:3999", []int{3999}}
	memberlist = protocol{
		"memberlist", "--gossip-protocol=memberlist --gossip-listen=0.0.0.0:4000 --gossip-protocol-secondary=",
		"--gossip-protocol=memberlist --gossip-listen=0.0.0.0:3993 --gossip-seed=127.0.0.1:4000", []int{4000},
	}
	// bothProtocols is kOps's default. Hosts files follow weave.
	bothProtocols = protocol{
		"both", "",
		"--gossip-seed=127.0.0.1:3999 --gossip-protocol-secondary=memberlist --gossip-listen-secondary=0.0.0.0:3993 --gossip-seed-secondary=127.0.0.1:4000",
		[]int{3999, 4000},
	}
)

func (p protocol) withSecret(secret string) protocol {
	p.name += "-secret"
	p.peerFlags += " --gossip-secret=" + secret
	p.dnsController += " --gossip-secret=" + secret
	return p
}

// A cluster has the network 10.NUMBER.0.0/16. Only its test's goroutine uses it.
type cluster struct {
	*testing.T
	*services
	protocol        protocol
	number          int32
	namespace, name string
	api             string // the API server's internal name
	launched        int
	nodes           []*node // not terminated
	dnsController   *process
}

var clusterCount atomic.Int32

func newCluster(t *testing.T, p protocol) *cluster {
	t.Helper()
	c := &cluster{T: t, services: sharedServices(t), protocol: p, number: clusterCount.Add(1)}
	c.namespace = fmt.Sprint("c", c.number)
	c.name = c.namespace + ".k8s.local"
	c.api = "api.internal." + c.name
	check(t, c.request(http.MethodPost, "namespaces", fmt.Sprintf(`{"metadata": {"name": %q}}`, c.namespace)))
	return c
}

// address returns an address in the cluster's network that no node has.
func (c *cluster) address(n int) string { return fmt.Sprintf("10.%d.1.%d", c.number, n) }

// startControlPlane starts the first node and dns-controller, and waits until the node's hosts file has the API server.
func (c *cluster) startControlPlane(k kind) *node {
	c.Helper()
	n := c.launch(controlPlane).start(k)
	c.addPod(c.api, n.addr)
	c.startDNSController(n, "1.35")
	n.awaitHosts(c.api, n.addr)
	return n
}

// startDNSController starts dns-controller on a node, and kills the one that ran before.
func (c *cluster) startDNSController(n *node, release string) {
	c.Helper()
	if c.dnsController != nil {
		c.dnsController.kill()
	}
	n.awaitListening()
	c.dnsController = n.run("e2e/kops-"+release+"/dns-controller",
		"--watch-ingress=false --dns=gossip --internal-ipv4 --zone=*/* -v=2 --watch-namespace="+c.namespace+" "+c.protocol.dnsController,
		"HOSTNAME="+n.id, "KUBERNETES_SERVICE_HOST="+router, "KUBERNETES_SERVICE_PORT="+apiServerPort)
}

// publishedAt returns when dns-controller first published a change, not before since.
func (c *cluster) publishedAt(since time.Time) (at time.Time) {
	c.Helper()
	c.await("dns-controller publishes", func() (found bool) {
		at, found = c.dnsController.loggedAt("Applying DNS changeset", since)
		return found
	})
	return at
}

// addPod creates a pod for which dns-controller adds an address to a name, as it does for kube-apiserver.
func (c *cluster) addPod(name, addr string) {
	c.Helper()
	check(c.T, c.request(http.MethodPost, "namespaces/"+c.namespace+"/pods", fmt.Sprintf(`{
		"metadata": {"name": %q, "annotations": {"dns.alpha.kubernetes.io/internal": %q}},
		"spec": {"hostNetwork": true, "nodeName": "any", "containers": [{"name": "c", "image": "none"}]}}`, name+"-"+addr, name)))
	check(c.T, c.request(http.MethodPatch, c.podPath(name, addr)+"/status",
		fmt.Sprintf(`{"status": {"phase": "Running", "podIP": %q, "podIPs": [{"ip": %[1]q}]}}`, addr)))
}

func (c *cluster) deletePod(name, addr string) {
	c.Helper()
	check(c.T, c.request(http.MethodDelete, c.podPath(name, addr)+"?gracePeriodSeconds=0", ""))
}

// movePod changes one address of a name.
func (c *cluster) movePod(name, from, to string) {
	c.Helper()
	c.addPod(name, to)
	c.deletePod(name, from)
}

func (c *cluster) podPath(name, addr string) string {
	return "namespaces/" + c.namespace + "/pods/" + name + "-" + addr
}

// awaitAllHosts waits until every node resolves a name to exactly these addresses.
func (c *cluster) awaitAllHosts(name string, addrs ...string) {
	c.Helper()
	for _, n := range c.nodes {
		n.awaitHosts(name, strings.Join(addrs, ","))
	}
}

func (c *cluster) await(what string, condition func() bool) {
	c.Helper()
	if !poll(timeout, condition) {
		c.Fatalf("not within %v: %s", timeout, what)
	}
}

// poll reports whether a condition becomes true within a limit.
func poll(limit time.Duration, condition func() bool) bool {
	for deadline := time.Now().Add(limit); !condition(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}
