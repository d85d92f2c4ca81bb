package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan/kopshook"
	"github.com/muster-dev/muster/internal/shell"
)

// runInstallPeer writes muster-peer into one instance group: the one that is named, or the next.
func runInstallPeer(ctx context.Context, s console.Streams, o installOptions, config kopshook.Config) error {
	switch {
	case len(o.servers) > 0 || o.cloudInit:
		return console.Usagef("--server and --cloud-init apply only to muster-agent; muster-peer learns of servers by gossip")
	case len(o.groups) > 1:
		return console.Usagef("--instance-group lists %d instance groups; install muster-peer in one at a time, so that a failure affects only that one", len(o.groups))
	}
	p, parsed, err := o.readCluster(ctx, s)
	if err != nil {
		return err
	}
	r, err := newPeerRollout(p.Was, parsed)
	if err != nil {
		return err
	}
	candidates := slices.Concat(o.groups, r.pendingGroups())
	if len(candidates) == 0 {
		fmt.Fprintln(s.Err, "nothing to change: every eligible instance group has muster-peer; to change the binary in one, pass --instance-group")
		return nil
	}
	name := candidates[0]
	if err := r.checkCanInstall(name); err != nil {
		return err
	}
	group, _ := p.Was.Group(name)
	role := parsed.Groups[slices.IndexFunc(parsed.Groups, func(g cluster.Group) bool { return g.Name == name })].Role
	if err := refuseConflicts(p.Store, kopshook.PeerEntries(), role, p.Was.Spec); err != nil {
		return err
	}
	change := func(group store.Object) ([]byte, error) { return kopshook.InstallPeer(group.Data, config) }
	return o.confirmAndWrite(ctx, s, p, []store.Object{group}, change, r.nextStepsAfter(name, o.shellFor(p)))
}

// A peerRollout knows which groups of a cluster may get muster-peer, and in which order.
type peerRollout struct {
	stored  *store.Cluster
	cluster *cluster.Cluster
	release kops.Release
}

// newPeerRollout returns the state for replacing protokube with muster-peer group by group. It fails without gossip.
func newPeerRollout(stored *store.Cluster, c *cluster.Cluster) (peerRollout, error) {
	release, err := protokubeRelease(stored)
	if err != nil {
		return peerRollout{}, err
	}
	if t := c.DNSMode(release); t != cluster.Gossip && t != cluster.Hybrid {
		return peerRollout{}, console.Usagef("%s does not use gossip (DNS mode %s), so there is no protokube to replace; for workers, use --program muster-agent", c.Name, dnsModeName(t))
	}
	return peerRollout{stored, c, release}, nil
}

// protokubeRelease returns the release that last updated a cluster, which may be older than those that muster migrates.
func protokubeRelease(c *store.Cluster) (kops.Release, error) {
	var r kops.Release
	if _, err := fmt.Sscanf(strings.TrimPrefix(c.KopsVersion, "v"), "1.%d", &r); err == nil && r.TooOld() {
		if !r.Has(kops.PeerCompatibleFlags) {
			return 0, console.Usagef("kOps %s last updated %s; muster-peer supports the protokube of kOps %s and later, so upgrade the cluster first", r, c.Name, kops.PeerCompatibleFlags.First())
		}
		return r, nil
	}
	r, _, err := c.Release()
	return cmp.Or(r, kops.AssumedRelease), err
}

// checkEligible returns why a group's nodes cannot run muster-peer, or nil. kOps decides which nodes run protokube in
// nodeup/pkg/model/protokube.go.
func (r peerRollout) checkEligible(g cluster.Group) error {
	switch {
	case g.Role == cluster.RoleBastion:
		return console.Usagef("instance group %q has bastions, which do not run protokube; choose a worker instance group", g.Name)
	case g.Role != cluster.RoleControlPlane && r.cluster.DNSMode(r.release) == cluster.Hybrid:
		return console.Usagef("new nodes of instance group %q do not run protokube, because %s is hybrid; for workers, use --program muster-agent", g.Name, r.cluster.Name)
	}
	return nil
}

// groupsWithoutPeer returns the groups of these roles that can have muster-peer and do not, role by role.
func (r peerRollout) groupsWithoutPeer(roles ...cluster.Role) (names []string) {
	for _, role := range roles {
		for _, g := range r.cluster.Groups {
			if g.Role != role || r.checkEligible(g) != nil {
				continue
			}
			if object, ok := r.stored.Group(g.Name); ok && !kopshook.PeerEntries().In(object.Data) {
				names = append(names, g.Name)
			}
		}
	}
	return names
}

// pendingGroups returns the groups that are still to get muster-peer, workers first.
func (r peerRollout) pendingGroups() []string {
	return r.groupsWithoutPeer(cluster.RoleNode, cluster.RoleAPIServer, cluster.RoleControlPlane)
}

// checkCanInstall returns why a group does not get muster-peer now, or nil.
func (r peerRollout) checkCanInstall(name string) error {
	object, stored := r.stored.Group(name)
	i := slices.IndexFunc(r.cluster.Groups, func(g cluster.Group) bool { return g.Name == name })
	if !stored || i < 0 {
		return unknownGroupError(r.stored, name)
	}
	g := r.cluster.Groups[i]
	if err := r.checkEligible(g); err != nil {
		return err
	}
	if workers := r.groupsWithoutPeer(cluster.RoleNode); g.Role != cluster.RoleNode && len(workers) > 0 && !kopshook.PeerEntries().In(object.Data) {
		return console.Refusef("install muster-peer on all workers before instance group %q, which they depend on; continue with --instance-group %s", name, workers[0])
	}
	return nil
}

// nextStepsAfter describes what to do once a group's spec is written. It names the last kOps, since a newer one would
// also change the DNS mode.
func (r peerRollout) nextStepsAfter(name string, t shell.Target) string {
	next := "with the kOps that last updated the cluster, run " +
		shell.Chain(t.KopsUpdate().Add("--yes"), t.Kops("rolling-update cluster").Add("--instance-group %s --yes", name)).String()
	if rest := slices.DeleteFunc(r.pendingGroups(), func(other string) bool { return other == name }); len(rest) > 0 {
		next += "\nwhen its new nodes are Ready, repeat for: " + strings.Join(rest, ", ")
	}
	return next
}
