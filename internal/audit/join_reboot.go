package audit

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloudinit"
	"github.com/muster-dev/muster/internal/lists"
)

// A reboot is not a first boot. The kubelet is enabled and its certificates are on disk, so the node needs neither nodeup
// nor kops-controller. It cannot count on nodeup either, which stops early if the Node is still Ready or the node
// configuration has changed. What it needs is an address for api.internal in /etc/hosts, and an API server there.

// LinkHostsFile is the link of a reboot that says whether /etc/hosts still has api.internal afterwards.
const LinkHostsFile = "hosts-file"

// Reboot tells whether the live instances of one launch template version would reach the API after a reboot.
type Reboot struct {
	Version   string   `json:"version"` // of their template; empty if unknown
	Instances []string `json:"instances"`
	// Current is true if they were launched from the group's current template.
	Current bool `json:"current,omitempty"`
	// Frozen says why protokube would not start again. The nodes come back with the hosts block that is on disk, and
	// that block never changes again.
	Frozen string `json:"frozen,omitempty"`
	Verdict
}

// DecidingReason explains in one line why the nodes would or would not reach the API after a reboot.
func (r Reboot) DecidingReason() string {
	if l := r.Link(LinkHostsFile); r.Joinable == Joins && l.Name != "" {
		return l.Detail
	}
	return r.Verdict.DecidingReason()
}

// Age returns "up-to-date" if the instances have their group's current launch template version, or else "outdated".
func (r Reboot) Age() string {
	if r.Current {
		return "up-to-date"
	}
	return "outdated"
}

// DropsHosts reports whether a live node of an instance group would lose api.internal if it rebooted now.
func (r Report) DropsHosts(group string) bool {
	return slices.ContainsFunc(r.Groups, func(g Group) bool {
		return g.Name == group && slices.ContainsFunc(g.Reboots, func(b Reboot) bool { return b.BrokenLink == LinkHostsFile })
	})
}

// evaluateReboots evaluates a reboot for each launch template version of a group. The current version is returned only
// if it would lose its hosts block: a new node needs all its other links too, so the group's own verdict covers them,
// and [Input.unknownHostsAtBoot] names the groups for which that is unknown.
func (in Input) evaluateReboots(g cloud.Group) (all []Reboot) {
	for _, r := range groupByTemplateVersion(g) {
		boot := firstBootConfigOf(g, r.Instances)
		if r.Current {
			boot = g.Template.Boot
		}
		c := bootCheck{in: in, group: g, live: true}
		c.addLink(LinkTemplate, Satisfied, "%d running, launched from version %s", len(r.Instances), cmp.Or(r.Version, "unknown"))
		if c.loadBootConfig(boot) {
			c.evaluateAPIAccessAfterReboot(&r)
		}
		if c.markUnknownRelease(in.Version) {
			r.Frozen = ""
		}
		r.Verdict = verdictFromLinks(c.path, c.links, in.Strict)
		if !r.Current || r.BrokenLink == LinkHostsFile {
			all = append(all, r)
		}
	}
	return all
}

// groupByTemplateVersion groups live instances by launch template version and boot configuration, without verdicts. The
// current version is a single entry, and comes last.
func groupByTemplateVersion(g cloud.Group) []Reboot {
	var all []Reboot
	current := Reboot{Version: g.Template.Version, Current: true}
	at := map[string]int{}
	for _, i := range g.Living() {
		if i.Generation == cloud.GenerationNew {
			current.Instances = append(current.Instances, i.ID)
			continue
		}
		key := i.Version
		if i.Boot != nil {
			key += "\x00" + fmt.Sprint(i.Boot.Servers, i.Boot.ConfigBase, i.Boot.ConfigHash, i.Boot.Hosts, i.Boot.PreservesHosts)
		}
		n, ok := at[key]
		if !ok {
			n = len(all)
			at[key] = n
			all = append(all, Reboot{Version: i.Version})
		}
		all[n].Instances = append(all[n].Instances, i.ID)
	}
	if len(current.Instances) > 0 {
		all = append(all, current)
	}
	return all
}

// firstBootConfigOf returns the boot configuration of the first of the instances with the given IDs; nil if it is not known.
func firstBootConfigOf(g cloud.Group, ids []string) *cloud.BootConfig {
	first, _ := lists.Find(g.Instances, func(i cloud.Instance) bool { return i.ID == ids[0] })
	return first.Boot
}

func (c *bootCheck) evaluateAPIAccessAfterReboot(r *Reboot) {
	hosts := c.in.hostsAtBoot(c.group, c.boot.Hosts)
	switch {
	case c.path == cloud.BootGossip && c.runsAPIServer():
		c.evaluatePermissions()
	case c.path == cloud.BootGossip:
		c.evaluateEndpoints()
		c.evaluateNames()
		c.evaluateNetwork()
		r.Frozen = c.evaluateProtokube(hosts)
	case c.in.usesHostedDNS():
		c.addLink(LinkHostsFile, Satisfied, "api.internal is in a hosted zone")
	case c.runsAPIServer():
		c.evaluatePermissions()
		c.evaluateControlPlaneHostsFile(hosts)
	default:
		c.direct = slices.ContainsFunc(c.in.livingControlPlaneInstances(), c.callsDirectly)
		c.evaluateAPIAddresses()
		c.evaluateNetwork()
		c.evaluateTargets()
		c.evaluateWorkerHostsFile(hosts, r.Current && c.in.Manifest.hasAgent(c.group.Name))
	}
}

// callsDirectly reports whether the node has a control-plane instance's own address for api.internal.
func (c *bootCheck) callsDirectly(i cloud.Instance) bool {
	return slices.ContainsFunc(c.boot.APIServerIPs, func(text string) bool {
		addr, err := netip.ParseAddr(text)
		return err == nil && i.Has(addr)
	})
}

// evaluateProtokube evaluates a worker that gossips: protokube writes the hosts block again, if it is allowed to look up its own
// instance and its seeds. It returns why protokube would fail on a node that comes back without it.
func (c *bootCheck) evaluateProtokube(hosts cloudinit.Evidence) (frozen string) {
	c.evaluatePermissions()
	link := &c.links[len(c.links)-1]
	denied := link.Detail
	switch {
	case link.State != Broken:
		return ""
	case hosts.Hosts == cloudinit.Kept, c.boot.PreservesHosts:
		*link = Link{LinkHostsFile, Satisfied, "/etc/hosts keeps its entries, but they would never be updated again"}
	case hosts.Hosts == cloudinit.Rewritten:
		link.Detail += "; and cloud-init removes api.internal from /etc/hosts at boot (" + hosts.Source + ")"
		return ""
	default:
		*link = Link{LinkHostsFile, Undecided, "protokube would not start, and cloud-init may remove api.internal from /etc/hosts at boot: " + hosts.Source}
	}
	return denied
}

// evaluateWorkerHostsFile evaluates the hosts block of a worker that does not gossip.
func (c *bootCheck) evaluateWorkerHostsFile(hosts cloudinit.Evidence, agent bool) {
	switch {
	case c.boot.PreservesHosts:
		c.addLink(LinkHostsFile, Satisfied, "a boothook preserves api.internal in /etc/hosts")
	case agent:
		c.addLink(LinkHostsFile, Satisfied, "muster-agent writes api.internal to /etc/hosts")
	case hosts.Hosts == cloudinit.Kept:
		c.addLink(LinkHostsFile, Satisfied, "api.internal is in /etc/hosts, and cloud-init keeps the file (%s)", hosts.Source)
	case hosts.Hosts == cloudinit.Rewritten:
		c.addLink(LinkHostsFile, Broken, "cloud-init removes api.internal from /etc/hosts at boot (%s), and nothing restores it", hosts.Source)
	default:
		c.addLink(LinkHostsFile, Undecided, "cloud-init may remove api.internal from /etc/hosts at boot: %s", hosts.Source)
	}
}

// evaluateControlPlaneHostsFile evaluates the hosts block of a control-plane node that does not gossip. Its nodeup does not ask
// kops-controller, and so writes the block again for as long as the node configuration is the one that it pins. Its kubelet
// uses the loopback address; pods such as Cilium use api.internal.
func (c *bootCheck) evaluateControlPlaneHostsFile(hosts cloudinit.Evidence) {
	if c.in.Store != nil && c.in.Store.NodeConfigs[c.group.Name].Hash == c.boot.ConfigHash {
		c.addLink(LinkHostsFile, Satisfied, "nodeup writes api.internal to /etc/hosts")
		return
	}
	c.evaluateWorkerHostsFile(hosts, false)
}

// hostsAtBoot tells whether cloud-init rewrites /etc/hosts on nodes of a group whose user-data has the given setting.
func (in Input) hostsAtBoot(g cloud.Group, userData cloudinit.Hosts) cloudinit.Evidence {
	node := in.Nodes[g.Name]
	for _, i := range g.Instances {
		if in.Hosts[i.ID].AtBoot == cloudinit.Rewritten {
			node = cloudinit.Evidence{Hosts: cloudinit.Rewritten, Source: "/etc/hosts of " + i.ID, RunsBoothooks: true}
		}
	}
	at := slices.IndexFunc(in.Spec.Groups, func(s cluster.Group) bool { return s.Name == g.Name })
	if at < 0 {
		return cloudinit.Combine(cloudinit.Evidence{Source: "the spec has no such instance group"}, userData, node)
	}
	spec := in.Spec.Groups[at]
	spec.Hosts = userData
	return in.Spec.HostsAtBoot(spec, node)
}

// unprotectedGroups yields the instance groups whose spec does not preserve the hosts block, with what cloud-init does on
// their next nodes.
func (in Input) unprotectedGroups(yield func(cluster.Group, cloudinit.Evidence) bool) {
	if in.usesHostedDNS() {
		return
	}
	for _, g := range in.Spec.Groups {
		if g.Role == cluster.RoleBastion || g.PreservesHosts || g.Role == cluster.RoleNode && in.Manifest.hasAgent(g.Name) {
			continue
		}
		seen, _ := in.findCloudGroup(g.Name)
		seen.Name = g.Name
		if !yield(g, in.hostsAtBoot(seen, g.Hosts)) {
			return
		}
	}
}

// unknownHostsAtBoot returns the instance groups of which it is not known whether cloud-init rewrites /etc/hosts.
func (in Input) unknownHostsAtBoot() (groups []string) {
	for g, hosts := range in.unprotectedGroups {
		if hosts.Hosts == cloudinit.Unknown {
			groups = append(groups, g.Name)
		}
	}
	return groups
}

// checkReboots reports the nodes that a reboot harms today, and the instance groups that need a boothook without gossip.
func checkReboots(in Input, r *Report) {
	var unprotected []string
	for g, hosts := range in.unprotectedGroups {
		if hosts.Hosts != cloudinit.Rewritten {
			continue
		}
		unprotected = append(unprotected, g.Name)
		if in.isReverted(g.Name) {
			continue // MU740 has the cause and the fix
		}
		harm := "without gossip, a worker loses the API when it reboots"
		if g.Role != cluster.RoleNode {
			harm = "without gossip, pods such as Cilium can lose api.internal when the node reboots"
		}
		r.addFinding("MU506", g.Name, "cloud-init rewrites /etc/hosts at every boot (%s): %s", hosts.Source, harm).ResolvedBy = in.modeReplacingRole(g.Role)
	}
	for _, g := range r.Groups {
		for _, b := range g.Reboots {
			subject := fmt.Sprintf("%s (%d of version %s)", g.Name, len(b.Instances), cmp.Or(b.Version, "unknown"))
			var f *Finding
			switch {
			case b.BrokenLink == LinkHostsFile && slices.Contains(unprotected, g.Name):
				continue // MU506 has the cause and the fix
			case b.Joinable == DoesNotJoin:
				f = r.addFinding("MU503", subject, "%s", b.DecidingReason())
			case b.Frozen != "":
				f = r.addFinding("MU503", subject, "after a reboot /etc/hosts would no longer be updated, so the node would lose the API when the control plane is replaced: %s", b.Frozen)
			case b.Joinable == Unknown:
				f = r.addFinding("MU504", subject, "%s", b.DecidingReason())
			default:
				continue
			}
			f.ResolvedBy = in.modeReplacingRole(g.Role)
		}
	}
}
