package plan

import (
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
	"github.com/muster-dev/muster/internal/shell"
)

// Executor identifies what runs a plan. It determines the side effects of steps.
type Executor string

// The executors.
const (
	// Kops: kOps with the cloud's API. Its update is one large step.
	Kops Executor = "kops"
	// Terraform: the files that kOps generates are applied target by target.
	Terraform Executor = "terraform"
	// Lab: steps have no side effects.
	Lab Executor = "lab"
)

// LifecycleOverrides returns those of every update of a cluster: the operator's, and with kOps those that the spec needs. Terraform
// would destroy what an override takes out of its files, and has the same resources as before without one.
func (e Executor) LifecycleOverrides(s kops.Spec, operators string) string {
	if e != Kops {
		return operators
	}
	return kops.MergeOverrides(s.LifecycleOverrides(), operators)
}

// Executors returns the ways in which a plan can be carried out: with kOps, with Terraform, or in the lab.
func Executors() []Executor { return []Executor{Kops, Terraform, Lab} }

// Endpoints is what workers boot with once they do not gossip.
type Endpoints string

// The kinds of endpoints.
const (
	// Balancer: the addresses of the API's load balancer.
	Balancer Endpoints = "load-balancer"
	// Addresses: the control plane's own addresses, behind muster-agent's local
	// balancer.
	Addresses Endpoints = "list"
)

// Problem is the input of a search for a plan.
type Problem struct {
	Cluster   string          `json:"cluster"`
	Cloud     cluster.Cloud   `json:"cloud,omitempty"`
	From      cluster.DNSMode `json:"from"`
	To        cluster.DNSMode `json:"to"` // Gossip, Hybrid or None
	Via       Executor        `json:"via"`
	Endpoints Endpoints       `json:"endpoints"`

	// ToKops is the release that migrates, unless that is [kops.MigrationRelease]. See [Problem.Release].
	ToKops kops.Release `json:"toKops,omitempty"`
	// OtherPatch is the version of kOps that migrates, unless that is the one that Muster advises. See [Problem.MigratingKops].
	OtherPatch string `json:"otherPatch,omitempty"`
	// Upgrade means that the cluster has left gossip, and that the plan only takes it to ToKops.
	Upgrade bool `json:"upgrade,omitempty"`

	// ResourceGroup is the cluster's on Azure, if the spec names one.
	ResourceGroup string `json:"resourceGroup,omitempty"`

	// ReadOnly has no effect. Stored plans may have it for a state store in Swift, and their checksum covers it.
	ReadOnly bool `json:"readOnly,omitempty"`

	// NoTemporaryChanges forbids steps whose effect lasts only while the plan runs.
	NoTemporaryChanges bool `json:"noBridge,omitempty"`
	// CreateBalancer allows a load balancer to be created, which costs money.
	CreateBalancer bool `json:"createBalancer,omitempty"`
	// BalancerType is the type of that load balancer, if the spec has none.
	BalancerType cluster.LoadBalancerType `json:"balancerType,omitempty"`
	// Classic is the API's Classic Load Balancer, if there is one and it was observed.
	Classic *ClassicBalancer `json:"classic,omitempty"`
	// InternalBalancer means that the API's load balancer is internal.
	InternalBalancer bool `json:"internalBalancer,omitempty"`
	// Kubernetes is the minor version in the spec, such as 1.31; empty if it is unknown.
	Kubernetes string `json:"kubernetes,omitempty"`
	// Networking is the cluster's key of spec.networking, such as cilium.
	Networking string `json:"networking,omitempty"`
	// VPCPodNetwork names the CNI if it gives pods addresses of the VPC.
	VPCPodNetwork string `json:"vpcPodNetwork,omitempty"`
	// Karpenter means that Karpenter manages an instance group.
	Karpenter bool `json:"karpenter,omitempty"`
	// ClientsUseNodes means that a kubeconfig names one control-plane node, whatever the spec says of a load balancer.
	ClientsUseNodes bool `json:"clientsUseNodes,omitempty"`
	// Caveats say what the plan's use of a load balancer exposes or ends.
	Caveats []string `json:"caveats,omitempty"`
	// DespiteTerraform is why Terraform seems to manage the cluster, if the operator has asked for kOps all the same.
	DespiteTerraform string `json:"despiteTerraform,omitempty"`
	// MaxAway is the number of workers that may be away at once in all groups together, at the sizes that the groups had when
	// the plan was made. A run uses [Problem.Limit].
	MaxAway int `json:"maxAway,omitempty"`
	// MaxAwayPercent is the percentage of all workers that MaxAway follows from, if --max-away was one.
	MaxAwayPercent int `json:"maxAwayPercent,omitempty"`
	// MaxAwayBySpec says that MaxAway follows from the spec's rollingUpdate, since there was no --max-away.
	MaxAwayBySpec bool `json:"maxAwayBySpec,omitempty"`
	// SoakSeconds is the value of --soak; nil if there was none. A run uses [Problem.Soak].
	SoakSeconds *int `json:"soakSeconds,omitempty"`
	// TrafficWaits is how often a replacement is expected to wait until a load balancer of an application uses a new target.
	TrafficWaits int `json:"trafficWaits,omitempty"`
	// CNIRestarts is in how many batches the CNI is expected to restart its pods after the update; 0 if they keep running.
	CNIRestarts int `json:"cniRestarts,omitempty"`
	// ControlPlaneAddons are the workloads that run on the only control-plane node, and can run on no other. Those outside kube-system have
	// their namespace.
	ControlPlaneAddons []string `json:"controlPlaneAddons,omitempty"`
	// ShortBackOff means that kOps limits the back-off of the kubelet on the only control-plane node.
	ShortBackOff bool `json:"shortBackOff,omitempty"`

	// OwnRoles means that the operator manages the workers' IAM roles: neither kOps nor a plan changes them.
	OwnRoles bool `json:"ownRoles,omitempty"`

	// LifecycleOverrides are those that the spec needs, for the printed commands of a plan via kOps. A run takes them from the spec.
	LifecycleOverrides string `json:"lifecycleOverrides,omitempty"`

	// APIServers says that the cluster has API-server groups, which are updated with the control plane.
	APIServers bool `json:"apiServers,omitempty"`

	// Assumed is the kOps release that is assumed to have configured the cluster, if the real one is unknown.
	Assumed string `json:"assumed,omitempty"`

	// PreviousKops is the version of kOps that a rollback returns to; empty if unknown. A file has it among its facts.
	PreviousKops string `json:"-"`
	// OwnCloudController says that the spec replaces a cloud controller manager of that version that no longer works.
	OwnCloudController bool `json:"ownCloudController,omitempty"`

	// KeepsSysctl says that the step set-none also adds [kops.KeptSysctl] to the spec, and OtherSysctls that the list has other entries.
	KeepsSysctl  bool `json:"keepsSysctl,omitempty"`
	OtherSysctls bool `json:"otherSysctls,omitempty"`

	// PreserveHosts are the instance groups that get a boothook, since cloud-init rewrites their /etc/hosts at boot, or may.
	PreserveHosts []string `json:"preserveHosts,omitempty"`
	// HostsUnknown are the instance groups for which it is only assumed that cloud-init does not.
	HostsUnknown []string `json:"hostsUnknown,omitempty"`

	// Blocked lists why no order of steps can work, if so.
	Blocked []string `json:"blocked,omitempty"`

	// Groups are the instance groups with workers or control-plane nodes.
	Groups []Group `json:"groups"`

	// BalancerAddresses is the number of the load balancer's addresses. A single one
	// is assumed to stay; of several, one may change while the plan runs. 0 means
	// unknown, and counts as several.
	BalancerAddresses int `json:"balancerAddresses,omitempty"`

	// Starts are the states that the cluster may be in; several where something
	// that matters could not be observed.
	Starts []Start `json:"starts"`

	// UpdateHazards are the risks of a plain update by kOps 1.36 that the states do not show.
	UpdateHazards []string `json:"-"`
	// FloatingIPBlockers lists why the control plane cannot have floating IPs.
	FloatingIPBlockers []string `json:"-"`
	// KopsInstead is the release that a blocker asks for in place of [Problem.Release], if one does.
	KopsInstead kops.Release `json:"-"`

	visitLimit     int  // most visits of an explorer; 0 means maxVisits
	emptiesClassic bool // it is that of a stored plan, whose step make-balancer takes the Classic Load Balancer's targets
}

// MigratingKops returns the version of kOps that the plan was made for.
func (p Problem) MigratingKops() string { return p.Release().VersionOr(p.OtherPatch, p.PreviousKops) }

// Options returns the options that the plan was made with, so that a later observation is modeled the same way.
func (p Problem) Options() Options {
	return Options{
		To: p.To, ToKops: p.ToKops, Via: p.Via, Endpoints: p.Endpoints, NoTemporaryChanges: p.NoTemporaryChanges, CreateBalancer: p.CreateBalancer, MaxAway: p.Limit(),
		Soak: p.chosenSoak(), KopsVersion: p.OtherPatch, Planned: true, Upgrade: p.Upgrade, PreserveHosts: p.PreserveHosts,
	}
}

// ReplanCommand returns the command that makes the same plan again. A lab is planned from its manifest.
func (p Problem) ReplanCommand(t shell.Target) shell.Line {
	command := t.Muster("plan cluster")
	if p.Via == Lab {
		command = shell.Command("muster plan -f MANIFEST")
	}
	command = command.Flag("--to", string(p.To))
	if p.IsDirect() {
		command = command.Flag("--to-kops", p.ToKops.String())
	}
	if p.Via != Kops || p.DespiteTerraform != "" {
		command = command.Flag("--via", string(p.Via))
	}
	if p.Endpoints != Balancer {
		command = command.Flag("--endpoints", string(p.Endpoints))
	}
	if p.NoTemporaryChanges {
		command = command.Add("--no-bridge")
	}
	if p.addsFirstBalancer() { // otherwise the spec implies it
		command = command.Add("--create-balancer")
	}
	if maxAway := p.Limit(); !maxAway.IsZero() {
		command = command.Flag("--max-away", maxAway.String())
	}
	if soak := p.chosenSoak(); soak != nil {
		command = command.Flag("--soak", FormatSoak(*soak))
	}
	return command.Add("-o plan.yaml")
}

// addsFirstBalancer reports whether the plan may create a load balancer for an API that has none.
func (p Problem) addsFirstBalancer() bool {
	return p.CreateBalancer && len(p.Starts) > 0 && !p.firstStartState().NLBExists && !p.hasClassic()
}

// shell returns how commands name the cluster where nothing is known of the operator's machine.
func (p Problem) shell() shell.Target { return shell.Target{Name: p.Cluster} }

// Group is an instance group.
type Group struct {
	Name string       `json:"name"`
	Role cluster.Role `json:"role"`
	// Live counts its nodes by the name of their class; control-plane nodes are
	// gossip or none.
	Live map[string]int `json:"live"`
	// RollingUpdate is how many of its workers the spec lets be away at once.
	RollingUpdate limit.Budget `json:"rollingUpdate,omitzero"`
	// Room is how many extra instances the account's quota and the free addresses allowed when the plan was made; 0 if they set no limit.
	// A run reads them again.
	Room int `json:"room,omitempty"`
}

// Size returns the number of the group's nodes.
func (g Group) Size() (n int) {
	for _, k := range g.Live {
		n += k
	}
	return n
}

// MaxStarts bounds the number of states in which a cluster may be.
const MaxStarts = 64

// Start is one state that the cluster may be in.
type Start struct {
	State State `json:"-"`
	// Assumes lists what this state assumes about what was not observed, one phrase
	// each; empty if everything that matters was.
	Assumes []string `json:"assumes,omitempty"`
	Key     uint64   `json:"state"` // the State, packed
}

func (p *Problem) workerCount() (n int) {
	for _, g := range p.Groups {
		if g.Role == cluster.RoleNode {
			n += g.Size()
		}
	}
	return n
}

func (p *Problem) controlPlaneNodeCount() (n int) {
	for _, g := range p.Groups {
		if g.Role == cluster.RoleControlPlane {
			n += g.Size()
		}
	}
	return n
}

// targetClass returns how every worker is to find the API at the end of the plan: gossip, hybrid, None or address list.
func (p *Problem) targetClass() Class {
	switch {
	case p.To == cluster.Gossip:
		return Gossip
	case p.Endpoints == Addresses:
		return List
	case p.To == cluster.Hybrid:
		return Hybrid
	default:
		return None
	}
}

// HasGroup reports whether the cluster has an instance group with this name and role.
func (p Problem) HasGroup(name string, role cluster.Role) bool {
	return slices.ContainsFunc(p.Groups, func(g Group) bool { return g.Name == name && g.Role == role })
}
