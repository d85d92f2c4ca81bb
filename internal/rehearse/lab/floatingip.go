package lab

import (
	"context"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
)

// FloatingIPDaemon keeps a control-plane node's floating IP on its interface.
const FloatingIPDaemon Component = "floating-ip daemon"

// assignFloatingIPs gives each control-plane node a floating IP.
func (l *Layout) assignFloatingIPs() {
	for i := range l.ControlPlane() {
		b := l.Nodes[i].Addr.As4()
		b[2] = 0
		l.Nodes[i].Held = netip.AddrFrom4(b)
	}
}

// referenceAddr returns the address of a machine that does nothing but answer ARP.
func (l Layout) referenceAddr() netip.Addr { return l.etcd.Next() }

// bootAddrs returns the addresses of the control plane that a node boots with.
func (l Layout) bootAddrs(port uint16) []netip.AddrPort {
	addrs := l.controlPlaneAddrs(port)
	for i, n := range l.ControlPlane() {
		if n.Held.IsValid() {
			addrs[i] = netip.AddrPortFrom(n.Held, port)
		}
	}
	return addrs
}

// listenAddr returns the IP that the node's servers listen on: its own, or 0.0.0.0 if it has a floating IP.
func (n Node) listenAddr() netip.Addr {
	if n.Held.IsValid() {
		return netip.IPv4Unspecified()
	}
	return n.Addr
}

// floatingIPArgs returns the arguments of the FloatingIPDaemon. The lease is long, because all nodes share this
// machine's CPUs.
func (l *Lab) floatingIPArgs(m *machine) []string {
	return []string{"hold", "--on", "link", "--address", m.Held.String(), "--witness", l.Layout().referenceAddr().String(), "--port", strconv.Itoa(APIPort), "--lease", "10s"}
}

// StartFloatingIPs starts a FloatingIPDaemon on each control-plane node of a lab with [Config.FloatingIPs], and on its
// replacements.
func (l *Lab) StartFloatingIPs(ctx context.Context) error {
	layout := l.Layout()
	if _, err := l.addNamespace(ctx, "witness.lab", layout.referenceAddr(), l.path("witness.hosts")); err != nil {
		return err
	}
	for m := range l.machinesOf(layout.ControlPlane()) {
		if err := l.addComponent(ctx, m, FloatingIPDaemon); err != nil {
			return err
		}
	}
	return nil
}

// PowerOnAsNew boots a powered-off worker with its original configuration, but no endpoint cache and no hosts entries.
func (l *Lab) PowerOnAsNew(ctx context.Context, name string) error {
	m, err := l.machine(name)
	if err != nil {
		return err
	}
	if err := os.RemoveAll(filepath.Join(m.stateDir(l), "endpoints.json")); err != nil {
		return err
	}
	if err := os.WriteFile(m.path("hosts"), []byte("127.0.0.1\tlocalhost\n"), 0o644); err != nil {
		return err
	}
	return l.PowerOnAsBefore(ctx, name)
}
