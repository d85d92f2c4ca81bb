package lab

import (
	"context"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
)

// Holder keeps a control-plane node's held address on its interface.
const Holder Program = "floating-ip daemon"

// hold gives each control-plane node an address to hold.
func (l *Layout) hold() {
	for i := range l.ControlPlane() {
		b := l.Nodes[i].Addr.As4()
		b[2] = 0
		l.Nodes[i].Held = netip.AddrFrom4(b)
	}
}

// witness returns the address of a machine that does nothing but answer ARP.
func (l Layout) witness() netip.Addr { return l.etcd.Next() }

// list returns the addresses of the control plane that a node boots with.
func (l Layout) list(port uint16) []netip.AddrPort {
	addrs := l.addrs(port)
	for i, n := range l.ControlPlane() {
		if n.Held.IsValid() {
			addrs[i] = netip.AddrPortFrom(n.Held, port)
		}
	}
	return addrs
}

// listen returns where the node's servers listen.
func (n Node) listen() netip.Addr {
	if n.Held.IsValid() {
		return netip.IPv4Unspecified()
	}
	return n.Addr
}

// holderArgs has a long lease, because all nodes share this machine's processors.
func (l *Lab) holderArgs(m *machine) []string {
	return []string{"hold", "--on", "link", "--address", m.Held.String(), "--witness", l.Layout().witness().String(), "--port", strconv.Itoa(APIPort), "--lease", "10s"}
}

// HoldAddresses starts a holder on each control-plane node of a lab with [Config.Hold], and on its successors.
func (l *Lab) HoldAddresses(ctx context.Context) error {
	layout := l.Layout()
	if _, err := l.addNamespace(ctx, "witness.lab", layout.witness(), l.path("witness.hosts")); err != nil {
		return err
	}
	for _, n := range layout.ControlPlane() {
		m, err := l.machine(n.Name)
		if err != nil {
			return err
		}
		m.mu.Lock()
		m.wanted[Holder] = true
		m.mu.Unlock()
		if err := m.startWanted(ctx, l, Holder); err != nil {
			return err
		}
	}
	return nil
}

// PowerOnAsNew boots a worker that was powered off with no addresses but those of its original configuration.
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
