//go:build linux

package vpc

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/muster-dev/muster/test/e2e/machine"
)

// A Role is that of an instance group.
type Role string

// The roles of instances that boot.
const (
	ControlPlane Role = "control-plane"
	Worker       Role = "node"
)

// An Instance is a machine that a cloud has launched.
type Instance struct {
	*machine.Machine
	// ID is the name of its Node.
	ID       string
	Group    string
	Role     Role
	Launched time.Time

	mu         sync.Mutex
	terminated time.Time
}

// Terminated returns when the instance began to shut down for good, or the zero time.
func (i *Instance) Terminated() time.Time {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.terminated
}

// Running reports whether the instance has not been terminated.
func (i *Instance) Running() bool { return i.Terminated().IsZero() }

// AssignAddress gives a running instance another address, and routes it there, as for a floating IP. It lasts until a reboot.
func (i *Instance) AssignAddress(ctx context.Context, addr netip.Addr) error {
	if out, err := i.Run(ctx, "ip", "address", "replace", addr.String(), "dev", "lo"); err != nil {
		return fmt.Errorf("add %s to %s: %w: %s", addr, i.ID, err, out)
	}
	return i.Route(addr)
}

// Route delivers the packets for another address to an instance, until it is off.
func (i *Instance) Route(addr netip.Addr) error {
	return machine.IP(fmt.Sprintf("route replace %s via %s", addr, i.Addr))
}

// Add gives an instance a machine, which is off. Of its configuration, the caller sets the image, the volumes and the address.
func (n *Network) Add(i *Instance, c machine.Config) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	high, low := byte(len(n.instances)>>8), byte(len(n.instances))
	c.Name, c.MAC, c.Gateway = i.ID, fmt.Sprintf("02:00:00:00:%02x:%02x", high, low), Gateway
	i.Machine, i.Launched = machine.New(c), time.Now()
	if n.RoutePods {
		i.Pods = netip.PrefixFrom(netip.AddrFrom4([4]byte{100, 96 + high, low, 0}), 24) // within kOps's default podCIDR
		if err := i.WriteFile("/etc/cni/net.d/10-routed.conflist", fmt.Sprintf(cniConfig, i.Pods)); err != nil {
			return err
		}
	}
	n.instances = append(n.instances, i)
	return nil
}

// cniConfig gives pods addresses that the network routes to their node, as kubenet does.
const cniConfig = `{"cniVersion": "0.4.0", "name": "routed", "plugins": [
	{"type": "ptp", "ipam": {"type": "host-local", "subnet": "%s", "dataDir": "/run/cni", "routes": [{"dst": "0.0.0.0/0"}]}}
]}`

// MarkTerminated records that an instance begins to shut down for good. The caller stops its machine, and then calls [Network.Delete].
func (n *Network) MarkTerminated(i *Instance) {
	n.Log.Printf("terminating %s", i.ID)
	i.mu.Lock()
	defer i.mu.Unlock()
	i.terminated = time.Now()
}

// Delete deletes the disk of an instance that is off.
func (n *Network) Delete(i *Instance) error {
	n.BeforeDelete(i)
	return i.Delete()
}

// Instances returns every instance that was ever launched, oldest first.
func (n *Network) Instances() []*Instance {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.instances)
}

// Instance returns the instance with an ID, or nil.
func (n *Network) Instance(id string) *Instance {
	return n.findInstance(func(i *Instance) bool { return i.ID == id })
}

// InstanceAt returns the latest instance with an address, or nil.
func (n *Network) InstanceAt(addr netip.Addr) *Instance {
	return n.findInstance(func(i *Instance) bool { return i.Addr == addr })
}

// Caller returns the instance that has sent a request, or nil.
func (n *Network) Caller(r *http.Request) *Instance {
	from, _ := netip.ParseAddrPort(r.RemoteAddr) // no instance has the zero address
	return n.InstanceAt(from.Addr())
}

func (n *Network) findInstance(matches func(*Instance) bool) *Instance {
	for _, i := range slices.Backward(n.Instances()) {
		if matches(i) {
			return i
		}
	}
	return nil
}
