package lab

import (
	"context"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/rehearse/lab/proc"
)

// UsesKopsGossip reports whether the lab's nodes use kOps's gossip protocols, which muster gossip publish can write to.
func (l *Lab) UsesKopsGossip() bool { return l.isLegacy() }

// PublishBalancer adds the load balancer to the records of the legacy meshes, as a leaf that joins, writes and leaves.
// The control plane's own addresses stay in the records: its peers keep them there, and keep the balancer too while it
// answers. A record with the balancer alone would only be corrected.
func (l *Lab) PublishBalancer(ctx context.Context) error {
	layout := l.Layout()
	if err := l.publishRecords(ctx, layout.controlPlaneAddrs(APIPort), layout.balancerAddrs(APIPort)); err != nil {
		return err
	}
	l.updateDeclared(func(d *Declared) { d.TemporaryRecord = true })
	return nil
}

// WithdrawBalancer removes the load balancer from the records by writing the previous addresses: a record is never
// withdrawn while nodes read it.
func (l *Lab) WithdrawBalancer(ctx context.Context) error {
	if err := l.publishRecords(ctx, l.Layout().controlPlaneAddrs(APIPort), nil); err != nil {
		return err
	}
	l.updateDeclared(func(d *Declared) { d.TemporaryRecord = false })
	return nil
}

// publishRecords publishes the addresses to kOps's gossip as api.internal and kops-controller.internal.
func (l *Lab) publishRecords(ctx context.Context, controlPlane, balancer []netip.AddrPort) error {
	if !l.isLegacy() {
		return fmt.Errorf("publish the load balancer: the lab's gossip protocol is %s, which accepts records only from control-plane nodes", l.cfg.Mesh)
	}
	var at, addrs []string
	for _, n := range l.Layout().ControlPlane() {
		if m, err := l.machine(n.Name); err == nil && m.isRunning(Peer) {
			at = append(at, n.Addr.String())
		}
	}
	if len(at) == 0 {
		return nil // without peers there are no records
	}
	for _, a := range slices.Concat(controlPlane, balancer) {
		addrs = append(addrs, a.Addr().String())
	}
	// With two meshes the peers copy to the secondary what they read from the primary, and would undo what was written
	// to the secondary alone.
	mesh := Weave
	primary, _ := l.meshProtocols()
	if primary == cluster.ProtocolMemberlist {
		mesh = KopsMemberlist
	}
	for _, name := range []string{"api.internal", "kops-controller.internal"} {
		args := []string{
			"gossip", "publish", name + "." + l.cfg.Cluster.Name,
			"--at=" + strings.Join(at, ","), "--overlay=" + string(mesh), "--cluster=" + l.cfg.Cluster.Name,
			"--network=" + l.Layout().Network.String(), fmt.Sprintf("--check-port=%d", APIPort), "--yes",
		}
		if l.gossipSecrets()["gossip-secret"].Set() && mesh == Weave {
			args = append(args, "--secret-file="+l.path(filepath.Join(l.Layout().ControlPlane()[0].Name, "gossip-secret")))
		}
		spec := proc.Spec{Name: "leaf for " + name, Path: l.cfg.Binaries.Muster, Args: append(args, addrs...), LogFile: l.path("leaf.log")}
		if l.balancerSpace != nil {
			spec.Wrap = l.balancerSpace.Wrap
		}
		process, err := l.sup.Start(ctx, spec)
		if err != nil {
			return err
		}
		if err := process.Wait(ctx); err != nil {
			return fmt.Errorf("publish %s: %w", name, err)
		}
	}
	return nil
}

func (m *machine) isRunning(p Component) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.isRunningLocked(p)
}
