// Package cloud models a cluster's infrastructure in terms common to all providers: its instances and whether they are
// up to date, what the next instance would boot with, the API's load balancers, the allowed traffic, and the
// permissions of roles.
//
// Each provider is a subpackage and links its vendor's SDK; this package links none. What could not be read is a [Gap],
// never an empty value, because "none" and "unknown" lead to different decisions.
package cloud

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloudinit"
	"github.com/muster-dev/muster/internal/lists"
)

// Provider observes one cluster. All methods only read, follow every page and zone, retry transient errors until ctx
// ends, and are safe for concurrent use.
type Provider interface {
	// Seeds returns the private addresses of the cluster's control-plane instances that run or are starting, sorted. If
	// there is none, the error is [ErrNotFound], since a node without seeds would form a gossip mesh of its own.
	Seeds(ctx context.Context) ([]netip.Addr, error)

	// Observe returns everything else. It fails only if nothing could be learned; [Observation.Gaps] lists what is
	// missing otherwise.
	Observe(ctx context.Context) (*Observation, error)
}

// GossipProvider is the provider of a cloud on which kOps supports gossip.
type GossipProvider interface {
	Provider

	// Workers returns the private addresses of the cluster's other instances that run or are starting, sorted: all but the control
	// plane and bastions. There may be none. It needs the same permissions as Seeds.
	Workers(ctx context.Context) ([]netip.Addr, error)
}

// Self is what an instance learns about itself from its cloud's metadata service.
type Self struct {
	Cluster string     // kOps's name of the cluster, as the instance is tagged
	Name    string     // the instance's id or name, by which peers know it
	Addr    netip.Addr // private
}

// The kinds of error that callers tell apart. Providers wrap them.
var (
	// ErrNotFound: the provider answered that it does not exist.
	ErrNotFound = errors.New("not found")
	// ErrDenied: the cloud has refused the credentials, or they lack a permission.
	ErrDenied = errors.New("denied")
	// ErrNoCredentials: no request was sent, because there are no credentials to sign it, as after a login has ended. It is not
	// ErrDenied, after which some callers go on without the permission.
	ErrNoCredentials = errors.New("no credentials")
	// ErrTransient: throttled or unreachable until the deadline; a retry may succeed.
	ErrTransient = errors.New("no answer")
	// ErrUsage: the configuration is wrong, such as a region that does not exist.
	ErrUsage = errors.New("bad configuration")
)

// Observation is the observed infrastructure of a cluster.
type Observation struct {
	Cluster       string         `json:"cluster"`
	Cloud         cluster.Cloud  `json:"cloud"`
	Groups        []Group        `json:"groups"` // sorted by name
	LoadBalancers []LoadBalancer `json:"loadBalancers,omitempty"`
	Network       Network        `json:"network"`
	Roles         []Role         `json:"roles"` // permissions, sorted by name
	Calls         []Call         `json:"-"`     // the API calls made, in order
	Gaps          []Gap          `json:"gaps,omitempty"`
	// Images describes, by ID, the AMIs that a migration has to name instead of giving their ID. Package observe adds them.
	Images map[string]Image `json:"-"`
}

// Gap is something that could not be observed.
type Gap struct {
	What    string `json:"what"`    // the part of the observation, such as "target health"
	Subject string `json:"subject"` // the group, load balancer or role; empty for all
	Why     string `json:"why"`     // one line: what was attempted and what came back
	// Absent: the cloud answered that it does not exist. Otherwise it may exist but could not be read.
	Absent bool `json:"absent,omitempty"`
}

// String describes on one line what could not be observed, and why.
func (g Gap) String() string {
	if g.Subject == "" {
		return fmt.Sprintf("%s: %s", g.What, g.Why)
	}
	return fmt.Sprintf("%s of %s: %s", g.What, g.Subject, g.Why)
}

// Call is one API call, or one page of it.
type Call struct {
	Action     string // such as ec2:DescribeInstances
	Resource   string // what it was about, without secrets
	Permission string // what allows it; often the same as Action
	Took       time.Duration
	Err        string // empty if it succeeded
}

// Group is an instance group in the cloud.
type Group struct {
	Name      string       `json:"name"` // kOps's name of the group
	ID        string       `json:"id"`   // the cloud's name of it
	Role      cluster.Role `json:"role"`
	Min       int          `json:"min"`
	Max       int          `json:"max"`
	Desired   int          `json:"desired"`
	Zones     []string     `json:"zones,omitempty"`
	Template  Template     `json:"template"` // what the next instance is created from
	Instances []Instance   `json:"instances"`
	// Suspended are the suspended processes of an Auto Scaling group that a replacement needs; see [NeededProcesses].
	Suspended []string `json:"suspended,omitempty"`
	// Enlarged is true while Muster has the group launch an instance more than Desired.
	Enlarged bool `json:"enlarged,omitempty"`
	// Replacing has the IDs of the workers whose replacements Muster has added to the group, so that they stay in its load balancers.
	// They count as detached, and Min, Max and Desired are the group's own.
	Replacing []string `json:"-"`
	// HasBalancers is true if an Auto Scaling group is attached to a target group or a Classic Load Balancer.
	HasBalancers bool `json:"-"`
	// Karpenter launches its instances. It has no ID, and its template is the nodeup script in the state store.
	Karpenter bool `json:"karpenter,omitempty"`
	// FixedVersion is true if an Auto Scaling group names its launch template version by number, as kOps's Terraform does. kOps
	// itself sets $Latest (v1.35.1:upup/pkg/fi/cloudup/awstasks/autoscalinggroup.go:460,1039).
	FixedVersion bool `json:"-"`
	// Subnets are the IDs of the subnets in which an Auto Scaling group launches instances.
	Subnets []string `json:"-"`
	// OnlyAPITargets is true if an Auto Scaling group is attached to kOps's target groups for the API, and to nothing else.
	OnlyAPITargets bool `json:"-"`
	// Tags are those of an Auto Scaling group, and CapacityRebalance is its setting of that name; nil if the cloud has not returned it.
	Tags              map[string]string `json:"-"`
	CapacityRebalance *bool             `json:"-"`
	// HealthCheckType lists the checks by which an Auto Scaling group replaces instances, such as EBS,ELB.
	HealthCheckType string `json:"-"`
	// Mixed is true if an Auto Scaling group has a mixed instances policy.
	Mixed bool `json:"-"`
}

// Living returns the instances that are running or starting. A state that it does not know counts as living.
func (g Group) Living() []Instance {
	return slices.DeleteFunc(slices.Clone(g.Instances), func(i Instance) bool {
		return slices.ContainsFunc(goneStates, func(s string) bool { return strings.Contains(i.State, s) })
	})
}

// Existing returns the instances that are not being deleted, whether or not they run.
func (g Group) Existing() []Instance {
	return slices.DeleteFunc(slices.Clone(g.Instances), func(i Instance) bool { return strings.Contains(i.State, "delet") })
}

// Warm returns the instances of a warm pool. They become nodes only when the group grows, and then boot with the
// configuration that they were launched with.
func (g Group) Warm() []Instance {
	return slices.DeleteFunc(slices.Clone(g.Instances), func(i Instance) bool {
		return !strings.HasPrefix(i.State, "warmed:") || strings.HasPrefix(i.State, "warmed:terminat")
	})
}

// goneStates are parts of the states of machines that do not run and will not start by themselves. Each provider has its
// own words: shutting-down, terminating:wait and warmed:running on AWS, pending_stop on GCE, deallocated on Azure, off on Hetzner, archive
// on DigitalOcean, shutoff and shelved_offloaded on OpenStack, "stopped in place" on Scaleway.
var goneStates = []string{"archive", "deallocat", "delet", "hibernat", "off", "paused", "shelved", "shut", "stop", "suspend", "terminat", "warmed"}

// Template is what an instance of a group is created from.
type Template struct {
	ID      string `json:"id"`
	Version string `json:"version"` // the cloud's version; empty where it has none
	// Hash identifies the user-data: hexadecimal SHA-256; empty if it could not be read.
	Hash string `json:"hash,omitempty"`
	// Content identifies all that an instance is launched from. It is read on AWS only; empty if unknown.
	Content string `json:"-"`
	// Boot is what the instance boots with; nil if it could not be read, and then a [Gap] with What "boot
	// configuration" says why.
	Boot *BootConfig `json:"boot,omitempty"`
	// Permissions names the [Role] that the instance gets.
	Permissions string `json:"permissions,omitempty"`
	// Older counts the earlier versions that still exist, or that may exist if they were not all read.
	Older int `json:"older"`
	// MachineType and Image, an AMI ID, are read on AWS only; empty if unknown.
	MachineType string `json:"-"`
	Image       string `json:"-"`
	// NotOfKops are the settings of a launch template that kOps has no field for, each with its value.
	NotOfKops []string `json:"-"`
}

// Generation says whether an instance was created from its group's current template. The contents count, not the
// cloud's version number.
type Generation string

// The generations. GenerationUnknown must be treated as old.
const (
	GenerationNew     Generation = "new"
	GenerationOld     Generation = "old"
	GenerationUnknown Generation = "unknown"
)

// Instance is a machine.
type Instance struct {
	ID         string     `json:"id"`
	Name       string     `json:"name,omitempty"` // name of its node, if the cloud decides it
	Addr       netip.Addr `json:"addr"`           // private; zero if it has none yet
	Zone       string     `json:"zone,omitempty"`
	State      string     `json:"state"` // running, pending, stopping and the like, in the cloud's terms
	Generation Generation `json:"generation"`
	// Version is the version of the template that it was created from; empty if unknown.
	Version string `json:"version,omitempty"`
	// Boot is what it was created with, if that differs from the group's template and could be read; otherwise nil.
	Boot     *BootConfig `json:"boot,omitempty"`
	Launched time.Time   `json:"launched,omitzero"`
	// FloatingIPs are the secondary private addresses of a control-plane instance.
	FloatingIPs []netip.Addr `json:"held,omitempty"`
	// AddressCount is how many IPv4 addresses it takes from its subnet, with those for its pods; 0 if unknown.
	AddressCount int `json:"-"`
	// Detached instances belong to the cluster but to no group, as while kOps surges.
	Detached bool `json:"detached,omitempty"`
	// Spot is true for a Spot Instance. It is read on AWS only.
	Spot bool `json:"-"`
	// Manager names what launched it, if its tags show that this was not a group of the cloud's.
	Manager string `json:"manager,omitempty"`
	// Link is the identifier that kOps uses for the instance, where that is not its ID.
	Link string `json:"-"`
	// Image is the ID of the AMI that it was launched from; empty if unknown, and on other clouds.
	Image string `json:"-"`
}

// ManagerKarpenter is a value of [Instance.Manager], and of an instance group's spec.manager.
const ManagerKarpenter = "Karpenter"

// BootPath is how an instance finds the control plane when it boots.
type BootPath string

// The boot paths.
const (
	// BootGossip: reads the state store, finds seeds by cloud tag, gossips.
	BootGossip BootPath = "gossip"
	// BootAddresses: connects to addresses in its boot configuration.
	BootAddresses BootPath = "addresses"
	// BootName: connects to a name, which something must resolve.
	BootName BootPath = "name"
	// BootUnknown: could not be read.
	BootUnknown BootPath = "unknown"
)

// BootConfig is what an instance boots with, according to its user-data.
type BootConfig struct {
	Cluster       string       `json:"cluster"`
	Group         string       `json:"group"`
	Role          cluster.Role `json:"role"`
	Cloud         string       `json:"cloud,omitempty"`
	ConfigBase    string       `json:"configBase,omitempty"`    // the state store's path, on the gossip path
	Servers       []string     `json:"servers,omitempty"`       // URLs of the configuration server
	TLSServerName string       `json:"tlsServerName,omitempty"` // name that its certificate must have; empty: the URL's host
	CA            string       `json:"-"`                       // PEM bundle that its certificate must chain to
	CAHash        string       `json:"caHash,omitempty"`        // hexadecimal SHA-256 of CA
	APIServerIPs  []string     `json:"apiServerIPs,omitempty"`  // written into the hosts block at boot
	ConfigHash    string       `json:"configHash,omitempty"`    // NodeupConfigHash, base64 SHA-256
	// Listed says that APIServerIPs are written by Muster's boothook, and are what the name in Servers resolves to.
	Listed bool `json:"listed,omitempty"`
	// ProbesList says that the boothook puts addresses that answer first.
	ProbesList bool `json:"probesList,omitempty"`
	// Hosts is how the cloud-config in the user-data makes cloud-init manage /etc/hosts; unknown if it does not say.
	Hosts cloudinit.Hosts `json:"hosts,omitempty"`
	// PreservesHosts says that a boothook of Muster's keeps the hosts block across reboots.
	PreservesHosts bool `json:"preservesHosts,omitempty"`
	// KopsVersion is the release whose nodeup the user-data downloads; empty if unknown.
	KopsVersion string `json:"kopsVersion,omitempty"`
	// Credentials are the names of environment variables with secrets that the user-data exports. Values are never
	// kept.
	Credentials []string `json:"credentials,omitempty"`
}

// StateStore returns the cluster's place in a state store on S3, as BUCKET/PATH; empty if it is elsewhere or not known.
func (b *BootConfig) StateStore() string {
	if b == nil {
		return ""
	}
	path, ok := strings.CutPrefix(strings.TrimRight(b.ConfigBase, "/"), "s3://")
	if !ok {
		return ""
	}
	return path
}

// LoadBalancer is a load balancer of the API.
type LoadBalancer struct {
	ID        string       `json:"id"`
	Name      string       `json:"name"`
	Class     string       `json:"class"`  // network or classic on AWS; the vendor's term elsewhere
	Scheme    string       `json:"scheme"` // public or internal
	DNSName   string       `json:"dnsName,omitempty"`
	Addresses []netip.Addr `json:"addresses"` // private and public, sorted; if empty, there should be a Gap
	Listeners []Listener   `json:"listeners"` // sorted by port
	// SecurityGroups are its security groups, where the cloud has them.
	SecurityGroups []string `json:"securityGroups,omitempty"`
	// Unmanaged is true for a load balancer in front of the control plane that is not kOps's API load balancer: one of
	// the operator's own, or an earlier one that kOps replaced and did not delete.
	Unmanaged bool `json:"aside,omitempty"`
}

// APIBalancer returns kOps's API load balancer, through which nodes reach the API. On AWS this is never a classic one,
// and on GCE never the public one: nodes cannot join through those.
func (o *Observation) APIBalancer() (LoadBalancer, bool) {
	return lists.Find(o.LoadBalancers, func(lb LoadBalancer) bool {
		return lb.Class != "classic" && !lb.Unmanaged && !o.IsForExternalClients(lb)
	})
}

// ClassicBalancers returns the Classic Load Balancers that kOps has created for the API.
func (o *Observation) ClassicBalancers() []LoadBalancer {
	return slices.DeleteFunc(slices.Clone(o.LoadBalancers), func(lb LoadBalancer) bool { return lb.Class != "classic" || lb.Unmanaged })
}

// IsAPITarget reports whether an instance is registered behind port 443 of [Observation.APIBalancer].
func (o *Observation) IsAPITarget(id string) bool {
	lb, _ := o.APIBalancer()
	l, _ := lb.Listener(443)
	return slices.ContainsFunc(l.Targets, func(t Target) bool { return t.ID == id })
}

// IsForExternalClients reports whether lb is GCE's public load balancer. kOps creates a separate internal one for
// nodes.
func (o *Observation) IsForExternalClients(lb LoadBalancer) bool {
	return o.Cloud == cluster.GCE && lb.Scheme == "public"
}

// Listener returns the listener at a port.
func (lb LoadBalancer) Listener(port int) (Listener, bool) {
	return lists.Find(lb.Listeners, func(l Listener) bool { return l.Port == port })
}

// Listener is one port of a load balancer.
type Listener struct {
	ID       string   `json:"-"` // read only for an NLB
	Port     int      `json:"port"`
	Protocol string   `json:"protocol"`
	Check    string   `json:"check"`   // the health check, such as "HTTPS /healthz" or "TCP"
	Targets  []Target `json:"targets"` // nil with a Gap if unreadable
}

// TargetHealth is the health of a target according to the load balancer.
type TargetHealth string

// The states of a target.
const (
	TargetHealthy   TargetHealth = "healthy"
	TargetUnhealthy TargetHealth = "unhealthy"
	TargetDraining  TargetHealth = "draining"
	TargetInitial   TargetHealth = "initial"
	TargetUnknown   TargetHealth = "unknown"
)

// Target is a machine behind a listener.
type Target struct {
	ID     string       `json:"id"`
	Port   int          `json:"port"`
	Health TargetHealth `json:"health"`
	Reason string       `json:"reason,omitempty"`
	// Answers is true if the service responded to a direct probe, whatever the load balancer's health check says.
	Answers bool `json:"answers,omitempty"`
	// ProbeError says why a direct probe got no response; empty if none was made.
	ProbeError string `json:"-"`
}

// Healthy returns the number of targets that get traffic.
func (l Listener) Healthy() (n int) {
	for _, t := range l.Targets {
		if t.Health == TargetHealthy {
			n++
		}
	}
	return n
}

// Permission kinds: how a cloud expresses the permissions of a [Role].
const (
	KindPolicy  = "policy"  // AWS policy documents
	KindBinding = "binding" // roles of GCE or Azure, bound on a resource
	KindToken   = "token"   // a secret in the user-data
)

// Role is the set of cloud permissions that instances have.
type Role struct {
	Name  string         `json:"name"` // of the cloud, such as nodes.example.k8s.local
	Roles []cluster.Role `json:"roles"`
	Kind  string         `json:"kind"`
	// Policies are policy documents by name (JSON on AWS).
	Policies map[string]string `json:"policies,omitempty"`
	// Bindings are "role on resource" texts, sorted.
	Bindings []string `json:"bindings,omitempty"`
	// Managed are the names of attached policies whose text is not in Policies.
	Managed []string `json:"managed,omitempty"`
	// Attached has what was read of each policy in Managed.
	Attached []AttachedPolicy `json:"attached,omitempty"`
}

// AttachedPolicy is a managed policy of an IAM role. It has either a document or a read error.
type AttachedPolicy struct {
	Name string `json:"name"`
	// Document is the JSON of the policy's default version.
	Document string `json:"document,omitempty"`
	// ReadError is not a [Gap], because most roles have all that nodes need in their inline policy.
	ReadError string `json:"readError,omitempty"`
	// Denied is true if the cause of ReadError is [ErrDenied].
	Denied bool `json:"-"`
}
