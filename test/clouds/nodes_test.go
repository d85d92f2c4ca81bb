//go:build linux && kops

package clouds

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/test/clouds/mock"
)

// bootTime returns how long a machine takes to become a node. DigitalOcean's rate limit allows about four replacements a minute.
func (c *testCluster) bootTime() time.Duration {
	if c.cloud == cluster.DigitalOcean {
		return 20 * time.Second
	}
	return 3 * time.Second
}

// startNodes makes the account's machines nodes, until the test ends.
func (c *testCluster) startNodes() {
	n := &nodes{testCluster: c, listeners: map[netip.Addr]net.Listener{}}
	booter := &kopstest.Booter{Cluster: clusterName, Store: c.account.Store, Provider: n, Environment: n, Kube: c.api.Typed, Every: time.Second}
	var running sync.WaitGroup
	running.Go(func() { booter.Run(c.Context()) })
	c.Cleanup(func() {
		running.Wait()
		n.close()
	})
	machines, _ := c.account.Machines()
	time.Sleep(time.Until(machines[len(machines)-1].Created.Add(c.bootTime()))) // the booter does not wait for a machine that cannot boot yet
	ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
	defer cancel()
	c.must(booter.Settled(ctx))
	c.must(booter.KeepBackupsRecent(ctx))
}

// nodes is the account as its machines see it, for a [kopstest.Booter]. Instances have the names of their Nodes.
type nodes struct {
	endpoints
	cloud.Provider // of which the booter calls only Observe
}

func (n *nodes) Observe(context.Context) (*cloud.Observation, error) {
	o := &cloud.Observation{}
	running, _ := n.account.Machines()
	for _, m := range running {
		role := map[bool]cluster.Role{true: cluster.RoleControlPlane, false: cluster.RoleNode}[m.ControlPlane]
		o.Groups = append(o.Groups, cloud.Group{Name: m.Group, Role: role, Instances: []cloud.Instance{{ID: m.Node, Addr: m.Addr, State: "running"}}})
	}
	for _, at := range slices.DeleteFunc(n.account.Endpoints(), func(at mock.Endpoint) bool { return !n.isUp(at) }) {
		o.LoadBalancers = append(o.LoadBalancers, cloud.LoadBalancer{Addresses: []netip.Addr{at.Addr}, Listeners: lists.Map(at.Ports, func(port int) cloud.Listener {
			return cloud.Listener{Port: port, Targets: []cloud.Target{{Health: cloud.TargetHealthy}}}
		})})
	}
	return o, nil
}

func (n *nodes) Prepare(context.Context, *observe.Cluster) error { return n.listen() }

// Boot lets each machine register once, if nodeup would accept its configuration (v1.36.2:upup/pkg/fi/nodeup/command.go:154).
func (n *nodes) Boot(ctx context.Context, _ cloud.Group, i cloud.Instance) error {
	m := n.machine(i.ID)
	if m.ID == "" || m.Joined || time.Since(m.Created) < n.bootTime() {
		return errors.New("its kubelet is not starting")
	}
	role := map[bool]string{true: "control-plane", false: "node"}[m.ControlPlane]
	config, err := n.account.Store.Get(ctx, store.Paths(clusterName).NodeConfig(role, m.Group))
	if sum := sha256.Sum256(config.Data); err != nil || !strings.Contains(m.UserData, "NodeupConfigHash: "+base64.StdEncoding.EncodeToString(sum[:])) {
		return errors.New("nodeup refuses the node configuration")
	}
	n.account.Join(m.ID)
	return nil
}

// EditNode also dates a Node back, by more than the six minutes that Muster gives DigitalOcean's health checks.
func (n *nodes) EditNode(node *corev1.Node) {
	m := n.machine(node.Name)
	node.Spec.ProviderID = m.ProviderID
	node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: m.Addr.String()}}
	node.Status.NodeInfo = corev1.NodeSystemInfo{KubeletVersion: "v1.34.3", OSImage: "Ubuntu 24.04.3 LTS"}
	node.Status.Conditions[0].LastTransitionTime.Time = time.Now().Add(-7 * time.Minute)
}

func (n *nodes) machine(node string) mock.Machine {
	running, _ := n.account.Machines()
	m, _ := lists.Find(running, func(m mock.Machine) bool { return m.Node == node })
	return m
}
