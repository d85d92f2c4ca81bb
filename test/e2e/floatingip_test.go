//go:build linux

package e2e

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/test/e2e/mirror"
	"github.com/muster-dev/muster/test/e2e/vpc"
)

// withFloatingIPs returns a cluster without a load balancer, which migrates with --endpoints list.
func withFloatingIPs(s clusterSpec) clusterSpec {
	s.floatingIPs, s.editManifest = true, setFields(object{"api": object{"dns": object{}}})
	return s
}

// agentFlags say where nodes get muster-agent, which only a release knows. The ID of an image does not tell its distribution.
func (c *cluster) agentFlags() []string {
	return []string{"--agent-image", mirror.Host + "/muster-agent:1.0", "--agent-url", agentURL, "--agent-sha256", c.agentChecksum(), "--cloud-init"}
}

// publicName resolves the name by which kOps calls an API without a load balancer. With gossip, that is left to the operator.
type publicName struct {
	vpc.Cloud
	c *cluster
}

func (p publicName) Resolve(name string) []netip.Addr {
	if name != "api."+clusterName {
		return p.Cloud.Resolve(name)
	}
	return lists.Map(p.c.running(controlPlane), func(i *vpc.Instance) netip.Addr { return i.Addr })
}

// migrateToFloatingIPs then replaces a control-plane node without Muster, while a worker joins.
func migrateToFloatingIPs(c *cluster) {
	steps := c.plan("none")
	c.wantUndisturbed(c.measure("none", func() {
		c.runUntil(slices.Index(steps, "roll-control-plane"))
		c.pointKubeconfigAt(c.floatingIP(c.running(controlPlane)[0]))
		c.runUntil(len(steps))
	}), c.controlPlaneNodes, len(c.workerImages))
	c.wantMigrated()
	c.disturb(func() {
		c.wantFloatingIPPermissionNeeded()
		c.wantFailoverToTheNodesOwnAddress()
		c.wantFloatingIPToOutlastItsNode()
	})
}

func (c *cluster) wantFloatingIPToOutlastItsNode() {
	addr := c.floatingIP(c.running(controlPlane)[0])
	_, err := c.terminate(c.running(worker)[0])
	c.must(err)
	successor, err := c.terminate(c.running(controlPlane)[0])
	c.must(err)
	c.awaitHealthy(c.newKops())
	if got := c.floatingIP(successor); got != addr {
		c.Errorf("the new control-plane node has the floating IP %s, want %s", got, addr)
	}
}

func (c *cluster) floatingIP(i *vpc.Instance) netip.Addr {
	addrs := c.ec2(i).SecondaryAddresses()
	if len(addrs) != 1 {
		c.Fatalf("%s has the secondary addresses %v, want one", i.ID, addrs)
	}
	return addrs[0]
}

// pointKubeconfigAt follows docs/daemons/floating-ips.md.
func (c *cluster) pointKubeconfigAt(addr netip.Addr) {
	path := scratch("home", ".kube", "config")
	config, err := clientcmd.LoadFromFile(path)
	c.must(err)
	config.Clusters[clusterName].Server, config.Clusters[clusterName].TLSServerName = "https://"+addr.String(), "api.internal."+clusterName
	c.must(clientcmd.WriteToFile(*config, path))
}

// wantFloatingIPPermissionNeeded checks that muster iam audit finds the action in one role, which needs all that it grants.
func (c *cluster) wantFloatingIPPermissionNeeded() {
	const action = `"ec2:AssignPrivateIpAddresses"`
	out, _ := c.command(muster, "iam", "audit", "-o", "json").Output() // kOps's own policies have findings
	if compact := strings.Join(strings.Fields(string(out)), ""); strings.Count(compact, action) != 1 || !strings.Contains(compact, action+`,"standing":"needed"`) {
		c.Errorf("muster iam audit does not find %s once, and needed:\n%s", action, out)
	}
}

// wantFailoverToTheNodesOwnAddress checks that a worker uses the address in the API's EndpointSlice while the floating IP is silent, and only then.
func (c *cluster) wantFailoverToTheNodesOwnAddress() {
	node, owner := c.running(worker)[0], c.running(controlPlane)[0]
	awaitHosts := func(want ...netip.Addr) {
		c.await("the hosts file of "+node.ID, time.Minute, func() error {
			if got := c.apiAddresses(node, "/etc/hosts"); !slices.Equal(got, want) {
				return fmt.Errorf("it has %v, want %v", got, want)
			}
			return nil
		})
	}
	floating := c.floatingIP(owner)
	awaitHosts(floating)
	restore := c.drop(node, floating)
	awaitHosts(owner.Addr, floating)
	restore()
	awaitHosts(floating)
}
