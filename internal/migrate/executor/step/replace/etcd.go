package replace

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
)

// EtcdProber probes the members of etcd clusters.
type EtcdProber interface {
	// Probe returns, in the order of the addresses, why each member is not known to serve clients; nil for one that does.
	Probe(ctx context.Context, members []netip.AddrPort) []error
}

var errNoEtcdProber = errors.New("there is no way to probe it")

// probeEtcdMembers notes in the inventory which control-plane nodes lack a working member of an etcd cluster that the API
// server's readiness does not cover. Only the replacement of one of several control-plane nodes can cost etcd its quorum.
func (c *rollCluster) probeEtcdMembers(ctx context.Context, inv *inventory) {
	if c.step.ID.Replaces() != cluster.RoleControlPlane || inv.DesiredControlPlaneSize() == 1 {
		return
	}
	type member struct{ instance, etcd string }
	var members []member
	var addresses []netip.AddrPort
	for _, etcd := range inv.Features.Spec.EtcdOutsideReadiness() {
		for _, g := range inv.GroupsOf(cluster.RoleControlPlane) {
			for _, i := range g.Living() {
				if inv.nodes[i.ID] != nil {
					members, addresses = append(members, member{i.ID, etcd.Name}), append(addresses, netip.AddrPortFrom(i.Addr, etcd.Port))
				}
			}
		}
	}
	if len(members) == 0 {
		return
	}
	results := slices.Repeat([]error{errNoEtcdProber}, len(members))
	if c.Etcd != nil {
		results = c.Etcd.Probe(ctx, addresses)
	}
	for n, err := range results {
		if m := members[n]; err != nil {
			inv.etcdProblems[m.instance] = fmt.Sprintf("has no member of etcd cluster %s that is known to work: %s", m.etcd, humanize.Line(err.Error()))
		}
	}
}
