package audit

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

// checkMesh reports weaknesses of the gossip mesh, and wrong records in it.
func checkMesh(in Input, r *Report) {
	if in.usesGossip() {
		checkGossipSecrets(in, r)
	}
	checkGossipPorts(in, r)
	var foreign []string
	for name := range in.Mesh {
		// kOps also publishes spec.masterPublicName, which may be in any domain.
		public := in.Spec.API.PublicName != "" && strings.EqualFold(strings.TrimSuffix(name, "."), strings.TrimSuffix(in.Spec.API.PublicName, "."))
		if !cluster.OwnsName(in.Spec.Name, name) && !public {
			foreign = append(foreign, name)
		}
	}
	if slices.Sort(foreign); len(foreign) > 0 {
		r.addFinding("MU320", in.Spec.Name, "gossip has records for %s", strings.Join(foreign, ", "))
	}
	checkHostsAPIEntry(in, r)
	checkStaleHostsEntries(in, r)
}

// checkHostsAPIEntry reports nodes whose hosts file has no working API address. With hosted DNS the file needs none.
func checkHostsAPIEntry(in Input, r *Report) {
	if in.Cloud == nil || in.usesHostedDNS() {
		return
	}
	for _, node := range slices.Sorted(maps.Keys(in.Hosts)) {
		file := in.Hosts[node]
		if slices.ContainsFunc(file.API, in.mayServeAPI) {
			continue
		}
		name := kops.APIInternalPrefix + in.Spec.Name
		seen := "/etc/hosts has no address for " + name
		if len(file.API) > 0 {
			seen = fmt.Sprintf("/etc/hosts has only %v for %s, and no API server has such an address", file.API, name)
		} else if file.Malformed != "" {
			seen = fmt.Sprintf("the line %q for %s in /etc/hosts is malformed", file.Malformed, name)
		}
		r.addFinding("MU327", node, "%s", seen).ResolvedBy = in.modeReplacingRole(in.roleOfLivingInstance(node))
	}
}

// checkGossipSecrets reports weak settings of the gossip protocols and secrets.
func checkGossipSecrets(in Input, r *Report) {
	g := in.Spec.Gossip
	switch {
	case g == nil, !g.Secret.Set():
		r.addFinding("MU310", in.Spec.Name, "spec.gossipConfig.secret is not set: anyone who can reach port %d can redirect api.internal", in.primaryGossipPort())
	case g.Protocol == cluster.ProtocolMemberlist:
		r.addFinding("MU310", in.Spec.Name, "spec.gossipConfig.protocol is memberlist, which ignores the secret: anyone who can reach port %d can redirect api.internal", in.primaryGossipPort())
	}
	switch {
	case g == nil, g.Secondary == nil:
		r.addFinding("MU311", in.Spec.Name, "the secondary gossip protocol is memberlist (kOps's default), which is not encrypted")
	case g.Protocol == cluster.ProtocolMemberlist || g.Secondary.Protocol != cluster.ProtocolMesh && !g.Secondary.ProtocolEmpty:
		r.addFinding("MU311", in.Spec.Name, "spec.gossipConfig uses memberlist, which is not encrypted")
	}
	var where []string
	for path, c := range map[string]*cluster.GossipConfig{"spec.gossipConfig": g, "spec.dnsControllerGossipConfig": in.Spec.DNSControllerGossip} {
		if c == nil {
			continue
		}
		if c.Secret.Set() {
			where = append(where, path+".secret")
		}
		if c.Secondary != nil && c.Secondary.Secret.Set() {
			where = append(where, path+".secondary.secret")
		}
	}
	if slices.Sort(where); len(where) > 0 {
		r.addFinding("MU312", in.Spec.Name, "the gossip secret is readable in %s", strings.Join(where, ", "))
	}
}

// checkGossipPorts reports gossip ports of the control plane that are needlessly open to workers or to the internet.
func checkGossipPorts(in Input, r *Report) {
	if in.Cloud == nil {
		return
	}
	// Gossiping workers write to the mesh by design: closing dns-controller's ports to them would not keep them out.
	if open := openPorts(in, partyWorkers, kops.GossipPorts()); len(open) > 0 && in.DNSMode() == cluster.Hybrid && !in.anyWorkerGossips() {
		r.addFinding("MU313", in.Spec.Name, "the control plane's gossip ports %s are open to workers", joinPortNumbers(open))
	}
	if open := openPorts(in, cloud.PartyAnyone, kops.GossipPorts()); len(open) > 0 {
		f := r.addFinding("MU314", in.Spec.Name, "the control plane's ports %s are open to every address", joinPortNumbers(open))
		if !in.usesGossip() {
			f.Severity = Medium
		}
	}
}

func checkKopsControllerOpenToInternet(in Input, r *Report) {
	if in.Cloud == nil {
		return
	}
	isOpen := func(party string) bool {
		return in.Cloud.Network.Allows(cloud.PartyAnyone, party, "tcp", kops.ControllerPort) == cloud.Yes
	}
	switch lb, _ := in.Cloud.APIBalancer(); {
	case isOpen(partyControl):
		r.addFinding("MU315", in.Spec.Name, "the control plane's port %d (kops-controller) is open to every address", kops.ControllerPort)
	case in.Spec.Cloud == cluster.AWS && lb.Scheme == "public" && len(lb.SecurityGroups) > 0 && isOpen(partyLB): // without any, the control plane's rules decide
		r.addFinding("MU315", in.Spec.Name, "a security group of %s opens port %d to every address, and without gossip kops-controller answers there", lb.Name, kops.ControllerPort)
	}
}

// anyWorkerGossips reports whether any living worker gossips, or the next one would.
func (in Input) anyWorkerGossips() bool {
	gossips := func(b *cloud.BootConfig) bool { return bootconfig.Path(b) == cloud.BootGossip }
	return slices.ContainsFunc(in.Cloud.Groups, func(g cloud.Group) bool {
		return g.Role == cluster.RoleNode && slices.ContainsFunc(bootConfigsOf(g), gossips)
	})
}

// openPorts returns the control-plane TCP ports that the firewall opens to from, such as workers or the internet.
func openPorts(in Input, from string, ports []int) (open []int) {
	for _, p := range ports {
		if in.Cloud.Network.Allows(from, partyControl, "tcp", p) == cloud.Yes {
			open = append(open, p)
		}
	}
	return open
}

func joinPortNumbers(ports []int) string {
	return lists.Join(ports, strconv.Itoa)
}

// checkStaleHostsEntries reports hosts blocks with addresses that no instance or load balancer
// has.
func checkStaleHostsEntries(in Input, r *Report) {
	if in.Cloud == nil {
		return
	}
	alive, known := in.balancerAddrs()
	if !known {
		return // the address may be a load balancer's
	}
	if _, missing := in.instancesUnreadable(); missing {
		return // or that of an instance
	}
	for _, g := range in.Cloud.Groups {
		for _, i := range g.Living() {
			alive = append(append(alive, i.Addr), i.FloatingIPs...)
		}
	}
	for _, node := range slices.Sorted(maps.Keys(in.Hosts)) {
		var dead []string
		for _, name := range slices.Sorted(maps.Keys(in.Hosts[node].Block)) {
			for _, a := range in.Hosts[node].Block[name] {
				if !a.IsLoopback() && !slices.Contains(alive, a) {
					dead = append(dead, a.String()+" for "+name)
				}
			}
		}
		if len(dead) > 0 {
			r.addFinding("MU321", node, "/etc/hosts has stale entries: %s", strings.Join(dead, ", ")).ResolvedBy = in.modeReplacingRole(in.roleOfLivingInstance(node))
		}
	}
}

// checkGossipDependents reports what depends on parts that a migration removes or changes.
func checkGossipDependents(in Input, r *Report) {
	checkStaleBootAddresses(in, r)
	if in.DNSMode() == cluster.None && in.Store != nil {
		for _, a := range in.Store.Addons {
			if a.Name == addonDNS && !a.Empty {
				r.addFinding("MU323", a.Name, "the bootstrap channel still installs this add-on")
			}
		}
	}
	if in.usesGossip() && in.Manifest.Cilium && !kops.CiliumMountsHosts(in.Version) {
		r.addFinding("MU324", "Cilium", "its pods copy /etc/hosts when they start, and miss later changes of the API's addresses")
	}
	if in.usesHostedDNS() {
		return
	}
	if len(in.Manifest.ProtokubeRefs) > 0 {
		r.addFinding("MU326", in.Spec.Name, "protokube is mentioned in %s", strings.Join(in.Manifest.ProtokubeRefs, ", "))
	}
	checkWorkloads(in, r)
}

// checkWorkloads reports pods that depend on the hosts file or on protokube.
func checkWorkloads(in Input, r *Report) {
	if in.Workloads == nil {
		return
	}
	checkLeftoverGossipObjects(in, r)
	for _, w := range in.Workloads.Pods {
		subject := w.Namespace + "/" + w.Owner
		if w.HostNetwork && !w.MountsHosts && len(w.Names) > 0 && in.usesGossip() {
			r.addFinding("MU325", subject, "%s is looked up in a copy of /etc/hosts by %s", strings.Join(w.Names, ", "), humanize.Count(w.Pods, "host-network pod"))
		}
		published := slices.DeleteFunc(slices.Clone(w.Published), func(n string) bool { return n == in.Spec.API.PublicName || !kops.IsInGossipZone(n) })
		if len(published) > 0 && in.usesGossip() {
			r.addFinding("MU328", subject, "dns-controller publishes %s for it", strings.Join(published, ", "))
		}
		if w.Protokube {
			r.addFinding("MU326", subject, "protokube is mentioned in the command, arguments or environment of %s", humanize.Count(w.Pods, "pod"))
		}
	}
}

// checkStaleBootAddresses reports addresses in boot configurations that neither a load
// balancer nor a control-plane node has.
func checkStaleBootAddresses(in Input, r *Report) {
	balancers, known := in.balancerAddrs()
	if !known || len(balancers) == 0 {
		return
	}
	if _, missing := in.instancesUnreadable(); missing {
		return
	}
	for _, i := range in.livingControlPlaneInstances() {
		balancers = append(append(balancers, i.Addr), i.FloatingIPs...)
	}
	for _, g := range in.Cloud.Groups {
		var stale []string
		for _, b := range bootConfigsOf(g) {
			if b == nil {
				continue
			}
			for _, ip := range b.APIServerIPs {
				if a, err := netip.ParseAddr(ip); err == nil && !slices.Contains(balancers, a) {
					stale = append(stale, ip)
				}
			}
		}
		slices.Sort(stale)
		if stale = slices.Compact(stale); len(stale) > 0 {
			f := r.addFinding("MU322", g.Name, "the user data has API addresses that no load balancer or control-plane node has: %s", strings.Join(stale, ", "))
			r.setBlocksFromLinks(in, f, LinkEndpoints)
		}
	}
}

// checkProtokubeNodes reports how many nodes run protokube, according to their boot
// configurations. A node whose configuration is not known counts.
func checkProtokubeNodes(in Input, r *Report) {
	release, _ := in.release()
	if !in.usesGossip() || !release.Has(kops.Gossip) {
		return
	}
	if in.Cloud == nil {
		r.addFinding("MU402", in.Spec.Name, "every node that uses gossip runs protokube, which contains unmaintained code")
		return
	}
	on, all := 0, 0
	for _, g := range in.Cloud.Groups {
		for _, i := range g.Living() {
			all++
			boot := cmp.Or(i.Boot, g.Template.Boot)
			if g.Role == cluster.RoleControlPlane || boot == nil || bootconfig.Path(boot) == cloud.BootGossip {
				on++
			}
		}
	}
	if on > 0 {
		r.addFinding("MU402", in.Spec.Name, "protokube, which contains the unmaintained weaveworks/mesh, runs on %s of %s", humanize.Thousands(on), humanize.Count(all, "node"))
	}
}

// checkJoinability reports instance groups whose new nodes cannot or may not join, and unhealthy listeners.
func checkJoinability(in Input, r *Report) {
	for _, g := range r.Groups {
		switch g.Joinable {
		case DoesNotJoin:
			at := slices.IndexFunc(g.Evidence, func(l Link) bool {
				return l.State == Broken && l.Name != LinkObjects && !in.isReportedAsSuspended(g.Name, l) // those have findings of their own
			})
			if at >= 0 {
				r.addFinding("MU501", g.Name, "%s: %s", g.Evidence[at].Name, g.Evidence[at].Detail)
			}
		case Unknown:
			if l, lasts := in.lastingUnknown(g); lasts {
				in.reportLastingUnknown(r, g, l)
			} else if in.Cloud != nil { // else every group has the same reason, listed in Unknown
				l := g.undecidedLink()
				if f := r.addFinding("MU502", g.Name, "%s: %s", l.Name, l.Detail); l.Name == LinkBoot && kops.On(in.Spec.Cloud).HidesUserData {
					// On OpenStack an administrator would see it, but kOps would copy that login into the cluster.
					f.Severity, f.Next = Low, "nothing: this cloud does not show user data, so a migration finds out with one worker of each instance group"
				} else if kops.On(in.Spec.Cloud).HealthCheckDelay > 0 && g.lacksOnlyTargetHealth() {
					f.Severity, f.Next = Low, "nothing: this cloud's API does not report target health, so a migration tests the load balancer from workers"
				}
			}
		}
	}
	checkListenerHealth(in, r)
}

// lacksOnlyTargetHealth reports whether nothing is undecided about a new node but the load balancer's targets.
func (g Group) lacksOnlyTargetHealth() bool {
	return !slices.ContainsFunc(g.Evidence, func(l Link) bool { return l.State == Undecided && l.Name != LinkAPI && l.Name != LinkController })
}

// checkListenerHealth reports listeners without a target that works or may work.
func checkListenerHealth(in Input, r *Report) {
	if in.Cloud == nil {
		return
	}
	for _, lb := range in.Cloud.LoadBalancers {
		if lb.Unmanaged && !in.isUsedAtBoot(lb) || in.isReplacedClassic(lb) {
			continue
		}
		for _, l := range lb.Listeners {
			if in.isRepairedByMigration(l, r.Groups) {
				continue
			}
			if l.Targets != nil && !in.Cloud.AnyHealthCheckInconclusive(l) && !slices.ContainsFunc(l.Targets, func(t cloud.Target) bool {
				return t.Works() || t.Health == cloud.TargetUnknown || t.Health == cloud.TargetInitial || t.Health == ""
			}) {
				why := ""
				if len(l.Targets) > 0 && l.Targets[0].Reason != "" {
					why = ": " + l.Targets[0].Reason
				}
				f := r.addFinding("MU505", lb.Name, "none of %d targets of port %d is healthy%s", len(l.Targets), l.Port, why)
				if r.setBlocksFromLinks(in, f, LinkAPI, LinkController); lb.Class == classic || l.Port != kops.APIPort && l.Port != kops.ControllerPort {
					f.Blocks = Nothing // nodes do not use it
				}
			}
		}
	}
}

// isRepairedByMigration reports whether a listener is one that a migration adds for the workers, has no targets left, and is not
// missed by any group. A rollback leaves it so, and the next migration attaches the control plane to it again.
func (in Input) isRepairedByMigration(l cloud.Listener, groups []Group) bool {
	forWorkers := l.Port == kops.ControllerPort || l.Port == kops.CiliumEtcdPort && in.Manifest.CiliumEtcd
	detached := !slices.ContainsFunc(l.Targets, func(t cloud.Target) bool { return t.Health != cloud.TargetDraining })
	missed := slices.ContainsFunc(groups, func(g Group) bool { return g.Link(LinkController).State == Broken })
	return in.Spec.Cloud == cluster.AWS && in.NeedsMigration() && forWorkers && detached && !missed
}
