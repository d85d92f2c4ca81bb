package audit

import (
	"crypto/x509"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloudinit"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

// Input is everything that an audit evaluates. Only Spec is required; any other
// part is nil if it was not observed.
type Input struct {
	Spec *cluster.Cluster
	// Manifest holds the fields of the spec that are not about discovery.
	Manifest Manifest
	// Version is the kOps version that last updated the cluster, from
	// kops-version.txt in the state store; empty if unknown.
	Version string

	// ToKops is the release that is to migrate the cluster. Default: [kops.MigrationRelease].
	ToKops kops.Release
	// Upgrading is true if the cluster has left gossip, and a run is to take it to ToKops.
	Upgrading bool
	// KopsVersion is the version of the binary that is to update the cluster; empty if none is chosen yet.
	KopsVersion string
	// FeatureFlags are those with which that binary would run.
	FeatureFlags kops.FeatureFlags
	// ViaKops is true if kops update cluster is to apply the migration's changes, and not Terraform.
	ViaKops bool

	Cloud  *cloud.Observation
	Store  *Store
	Probes *Probes
	// Workloads are read from the cluster's API.
	Workloads *Workloads
	// Mesh has the addresses in the gossip records, by name; nil if they were not read.
	Mesh map[string][]netip.Addr
	// Hosts has the nodes' /etc/hosts, by instance ID. A file that is missing was not read.
	Hosts map[string]HostsFile
	// Nodes holds what a running node shows of cloud-init, by instance group; nil if none was inspected.
	Nodes map[string]cloudinit.Evidence
	// Inspection is what only the checks of the upgrade need.
	Inspection Inspection
	// Plan is zero if there is nothing to migrate, or the planner was not asked.
	Plan PlanOutline
	// Run is nil unless a run of Muster is unfinished.
	Run   *Progress
	Names APINames
	// APIError says why the cluster's API was not read, and what to do; empty if it was read, or not tried.
	APIError string
	// Reader is what the commands in fixes need on the reader's machine; nil if they are to name only the cluster. Its KopsBinary
	// is the kOps that last updated the cluster, or empty if the machine lacks that.
	Reader *shell.Target
	// MigrationKopsBinary is the kOps that migrates, on the reader's machine; empty if the machine lacks it, or no fix runs it.
	MigrationKopsBinary string

	// Strict makes a verdict unknown if any of its links is [Unobservable].
	Strict bool
	// Now is the time at which acceptances must still be valid.
	Now time.Time
}

// HostsFile is a node's /etc/hosts.
type HostsFile struct {
	// Block holds the entries of kOps's block, by name.
	Block map[string][]netip.Addr
	// API is where the node finds the cluster's api.internal, inside the block and
	// outside.
	API []netip.Addr
	// Malformed is a line with that name which no resolver understands; empty if there is
	// none.
	Malformed string
	// AtBoot is what the file shows of whether cloud-init rewrites it.
	AtBoot cloudinit.Hosts
}

// Store is what the state store holds besides the spec.
type Store struct {
	// NodeConfigs are the node configurations, by group. A missing group has none,
	// unless there is a gap for it.
	NodeConfigs map[string]NodeConfig
	// Addons are the add-ons of the bootstrap channel; nil if it could not be read.
	Addons []Addon
	Gaps   []cloud.Gap
}

// NodeConfig is a group's nodeupconfig.yaml.
type NodeConfig struct {
	Hash string // base64 SHA-256, comparable with the ConfigHash of a [cloud.BootConfig] with servers
	// Gossip is usesLegacyGossip; false also if that could not be read.
	Gossip bool
}

// Addon is an entry of the bootstrap channel.
type Addon struct {
	Name string
	// Empty is true if the add-on's manifest is empty: kOps then prunes what it
	// once installed.
	Empty bool
}

// Probes are the results of network probes from where the audit runs.
type Probes struct {
	// Resolved holds the addresses of each name that was looked up; empty if it
	// does not exist.
	Resolved map[string][]netip.Addr
	// TLSNames holds the names and addresses in the certificate that each
	// HOST:PORT served.
	TLSNames map[string][]string
	// Leaves holds those certificates themselves.
	Leaves map[string]*x509.Certificate
	// Gaps are the probes without a result.
	Gaps []cloud.Gap
}

// Workloads are the pods that use the cluster's names or protokube, and what
// dns-controller publishes names for.
type Workloads struct {
	Pods []Workload
	// BalancedServices counts the Services that have a load balancer, and LocalServices those of them with externalTrafficPolicy Local.
	BalancedServices, LocalServices int
	// Leftovers are read only in DNS mode None.
	Leftovers []Leftover
	Gaps      []cloud.Gap
}

func (w *Workloads) lacksPods() bool {
	return slices.ContainsFunc(w.Gaps, func(g cloud.Gap) bool { return g.What == GapPods })
}

// Workload stands for the pods of one owner with the same properties.
type Workload struct {
	Namespace string
	Owner     string // kind and name, such as DaemonSet agent
	Pods      int    // running ones
	// HostNetwork is spec.hostNetwork: containers start with a copy of the node's
	// /etc/hosts.
	HostNetwork bool
	// MountsHosts is true if every container mounts the node's /etc/hosts, and so
	// sees its changes.
	MountsHosts bool
	Names       []string // the cluster's names in the configuration
	Protokube   bool     // a command, argument or environment variable contains "protokube"
	Published   []string // other names that dns-controller publishes for it, also for a Service
}

// release returns the release whose rules apply: the one that last updated the
// cluster. If that is not known it is the nearest known one, and without a version
// [kops.AssumedRelease].
func (in Input) release() (r kops.Release, known bool) {
	if r, err := kops.ParseRelease(in.Version); err == nil {
		return r, true
	}
	var minor int
	if _, err := fmt.Sscanf(strings.TrimPrefix(in.Version, "v"), "1.%d", &minor); err != nil {
		return kops.AssumedRelease, false
	}
	all := kops.Releases()
	return min(max(kops.Release(minor), all[0]), all[len(all)-1]), false
}

func (in Input) primaryGossipPort() int {
	if g := in.Spec.Gossip; g != nil && g.Listen.Port() != 0 {
		return int(g.Listen.Port())
	}
	return kops.ProtokubeWeavePort
}

// readFailureReason says why the cloud read of the kind what, for the resource subject, failed, if it did.
func (in Input) readFailureReason(what, subject string) (why string, missing bool) {
	if in.Cloud == nil {
		return "the cloud was not read", true
	}
	gap, missing := lists.Find(in.Cloud.Gaps, func(g cloud.Gap) bool { return g.What == what && (g.Subject == subject || g.Subject == "") })
	return gap.Why, missing
}

// absenceReason returns the reason if the cloud answered that a part of the observation
// does not exist.
func (in Input) absenceReason(what, subject string) (why string, absent bool) {
	gap, absent := lists.Find(in.Cloud.Gaps, func(g cloud.Gap) bool { return g.What == what && g.Subject == subject && g.Absent })
	return gap.Why, absent
}

// instancesUnreadable returns the reason if the observation may lack instances. An
// address that no observed instance has may then still be in use.
func (in Input) instancesUnreadable() (why string, missing bool) {
	gap, missing := lists.Find(in.Cloud.Gaps, func(g cloud.Gap) bool { return g.What == cloud.GapInstances || g.What == cloud.GapGroups })
	return gap.Why, missing
}

func (in Input) findIAMRole(name string) (cloud.Role, bool) {
	if in.Cloud == nil {
		return cloud.Role{}, false
	}
	return lists.Find(in.Cloud.Roles, func(r cloud.Role) bool { return r.Name == name })
}

func (in Input) livingControlPlaneInstances() []cloud.Instance {
	if in.Cloud == nil {
		return nil
	}
	var all []cloud.Instance
	for _, g := range in.Cloud.Groups {
		if g.Role == cluster.RoleControlPlane {
			all = append(all, g.Living()...)
		}
	}
	return all
}

// isUsedAtBoot reports whether the boot configuration of a node or a launch template has one of lb's addresses. Such a
// load balancer matters even if kOps does not manage it as the API's.
func (in Input) isUsedAtBoot(lb cloud.LoadBalancer) bool {
	for _, g := range in.Cloud.Groups {
		for _, b := range bootConfigsOf(g) {
			if b == nil {
				continue
			}
			for _, s := range b.Servers {
				if a, ok := parseIPFromServerURL(s); ok && slices.Contains(lb.Addresses, a) {
					return true
				}
			}
		}
	}
	return false
}

// balancerAddrs returns the addresses of all load balancers. known is false if some
// may be missing.
func (in Input) balancerAddrs() (addrs []netip.Addr, known bool) {
	if in.Cloud == nil {
		return nil, false
	}
	_, missing := in.readFailureReason(cloud.GapLoadBalancers, "")
	known = !missing
	for _, lb := range in.Cloud.LoadBalancers {
		addrs = append(addrs, lb.Addresses...)
		if lb.Class != classic && len(lb.Addresses) == 0 {
			known = false
		}
	}
	return addrs, known
}

const (
	classic      = "classic"
	addonDNS     = kops.DNSControllerAddon
	partyWorkers = cloud.PartyWorkers
	partyControl = cloud.PartyControlPlane
	partyLB      = cloud.PartyLoadBalancer
)
