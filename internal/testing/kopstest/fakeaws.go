package kopstest

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
)

// FakeAWS is a fake AWS with one cluster, kept as an object in a store, for tests that
// carry out hundreds of migrations. Every change is one write.
//
// It keeps the rules of package awstest's emulation as far as a migration asks: a
// group that lost an instance has taken or started another when the call returns,
// warm ones first, what has ended is gone, a rule goes when its ports do. Everything
// is instant. It is a [cloud.Provider], a [Site], and all that
// package kopsexec changes.
type FakeAWS struct {
	Store store.Store
}

const fakeAWSKey = "fake/aws.json"

// TrueHealth is the environment variable that makes targets as healthy as they would
// answer, here and in package awstest's emulation: kops-controller before 1.36 says
// 404 to the health check of port 3988. Without it they all are healthy.
const TrueHealth = "MUSTER_TRUE_HEALTH"

// FakeState is the state of a [FakeAWS].
type FakeState struct {
	Cluster   string
	Groups    []FakeGroup
	Instances []FakeInstance
	Balancers []FakeBalancer
	Roles     []cloud.Role
	Rules     []cloud.Rule
	Launched  int // number of instances launched so far

	// Volumes are those of etcd. RefusesVolumes keeps instances from attaching them. Only a test sets either.
	Volumes        []cloud.EtcdVolume `json:",omitempty"`
	RefusesVolumes bool               `json:",omitempty"`

	// StrictCheck is true from TightenHealthCheck until RestoreHealthCheck.
	StrictCheck bool `json:",omitempty"`

	// Quota and Subnet limit how many instances can run. Only a test sets either.
	Quota  *FakeQuota  `json:",omitempty"`
	Subnet *FakeSubnet `json:",omitempty"`

	TrueHealth bool `json:",omitempty"` // as the variable [TrueHealth]
}

// FakeGroup is a group with its launch template.
type FakeGroup struct {
	OwnRole   string // of its spec.iam.profile
	Name, ID  string
	Role      cluster.Role
	Size      int
	Versions  []string // user data, by version less First
	First     int      // the oldest version that is left
	Balancers []string // names of those in front of it
	Warm      int      // instances that wait in its warm pool
	// Zone is that of its instances. Default us-east-1a.
	Zone string `json:",omitempty"`
	// Spot makes its instances Spot Instances.
	Spot bool `json:",omitempty"`
	// Lifetime is its maximum instance lifetime.
	Lifetime time.Duration `json:",omitempty"`
	// SavedSize is the Size before an UndoSurge that was interrupted; otherwise 0. Only a test sets it.
	SavedSize int `json:",omitempty"`
	// EnlargedFrom is the Size before Enlarge, until Shrink; otherwise 0.
	EnlargedFrom int `json:",omitempty"`
	// Replacing has the old instances from AddReplacement until RemoveSurplus. Size counts their replacements too.
	Replacing []string `json:",omitempty"`
	// LaunchFailure keeps the group from launching instances, which it has tried FailedLaunches times. Only a test sets it.
	LaunchFailure  string `json:",omitempty"`
	FailedLaunches int    `json:",omitempty"`
	// Refusal is why it lacks instances while the quota or the subnet has no room.
	Refusal string `json:",omitempty"`
}

func (g FakeGroup) zone() string { return cmp.Or(g.Zone, "us-east-1a") }

func (g FakeGroup) version() int { return g.First + len(g.Versions) - 1 }

// FakeInstance is an instance.
type FakeInstance struct {
	ID, Group string
	Version   int
	UserData  string // that it was launched with: its version may be gone
	Unread    bool   // its version is gone, and nobody can say what it held
	Detached  bool
	Out       bool // taken out of the load balancers
	Warm      bool // waits in the warm pool, as it was launched, until the group needs it
}

// FakeBalancer is a load balancer.
type FakeBalancer struct {
	Name, Class string
	Ports       []int
	Addrs       []netip.Addr
	External    bool // one of a group's externalLoadBalancers
}

// workersRules are kOps's rules from workers to the control plane, beside etcd's.
var workersRules = []cloud.Rule{
	{From: cloud.PartyWorkers, To: cloud.PartyControlPlane, Protocol: "tcp", Low: 1, High: 2379},
	{From: cloud.PartyWorkers, To: cloud.PartyControlPlane, Protocol: "tcp", Low: 2382, High: 4000},
	{From: cloud.PartyWorkers, To: cloud.PartyControlPlane, Protocol: "tcp", Low: 4003, High: 65535},
	{From: cloud.PartyWorkers, To: cloud.PartyControlPlane, Protocol: "udp", Low: 1, High: 65535},
}

// Put writes the state of a cluster that has no instances yet.
func (p FakeAWS) Put(ctx context.Context, s FakeState) error {
	s.TrueHealth = s.TrueHealth || os.Getenv(TrueHealth) != ""
	s.Rules = append(s.Rules,
		cloud.Rule{From: cloud.PartyWorkers, To: cloud.PartyLoadBalancer, Protocol: "all", High: 65535},
		cloud.Rule{From: cloud.PartyControlPlane, To: cloud.PartyWorkers, Protocol: "all", High: 65535},
		cloud.Rule{From: cloud.PartyControlPlane, To: cloud.PartyControlPlane, Protocol: "all", High: 65535},
		cloud.Rule{From: cloud.PartyLoadBalancer, To: cloud.PartyControlPlane, Protocol: "tcp", Low: 443, High: 443})
	s.Rules = append(s.Rules, workersRules...)
	data, err := json.Marshal(s)
	if err != nil {
		return err
	}
	_, err = p.Store.Put(ctx, fakeAWSKey, data, store.Absent)
	return err
}

// Read returns the current state.
func (p FakeAWS) Read(ctx context.Context) (FakeState, error) {
	var s FakeState
	o, err := p.Store.Get(ctx, fakeAWSKey)
	if err == nil {
		err = json.Unmarshal(o.Data, &s)
	}
	return s, err
}

// Change changes the state in one write.
func (p FakeAWS) Change(ctx context.Context, change func(*FakeState) error) error {
	_, err := store.Update(ctx, p.Store, fakeAWSKey, func(old []byte) ([]byte, error) {
		var s FakeState
		if err := json.Unmarshal(old, &s); err != nil {
			return nil, err
		}
		if err := change(&s); err != nil {
			return nil, err
		}
		s.retryLaunches()
		s.attachVolumes()
		return json.Marshal(s)
	})
	return err
}

// Resize makes a group larger.
func (p FakeAWS) Resize(ctx context.Context, group string, size int) error {
	return p.Change(ctx, func(s *FakeState) error {
		s.Groups[s.group(group)].Size = size
		s.fill(group)
		return nil
	})
}

// start starts an instance from a group's current template.
func (s *FakeState) start(g FakeGroup) {
	s.Launched++
	s.Instances = append(s.Instances, FakeInstance{ID: fmt.Sprintf("i-%04d", s.Launched), Group: g.Name, Version: g.version(), UserData: g.Versions[len(g.Versions)-1]})
}

// fill starts instances up to a group's size, those of its warm pool first, and then fills that.
func (s *FakeState) fill(name string) {
	g := &s.Groups[s.group(name)]
	var members, warm int
	for _, i := range s.Instances {
		switch {
		case i.Group != name || i.Detached:
		case i.Warm:
			warm++
		default:
			members++
		}
	}
	for n := range s.Instances {
		if i := &s.Instances[n]; i.Group == name && i.Warm && members < g.Size {
			i.Warm = false
			members++
			warm--
		}
	}
	if members < g.Size && g.LaunchFailure != "" {
		g.FailedLaunches++
		return
	}
	for g.Refusal = ""; members < g.Size; members++ {
		if g.Refusal = s.whyNoRoom(); g.Refusal != "" {
			return
		}
		s.start(*g)
	}
	for ; warm < g.Warm; warm++ {
		s.start(*g)
		s.Instances[len(s.Instances)-1].Warm = true
	}
}

func (s *FakeState) group(name string) int {
	return slices.IndexFunc(s.Groups, func(g FakeGroup) bool { return g.Name == name || g.ID == name })
}

func (s *FakeState) instance(id string) *FakeInstance {
	if at := slices.IndexFunc(s.Instances, func(i FakeInstance) bool { return i.ID == id }); at >= 0 {
		return &s.Instances[at]
	}
	return nil
}

func (s *FakeState) remove(id string) {
	s.Instances = slices.DeleteFunc(s.Instances, func(i FakeInstance) bool { return i.ID == id })
}

// number returns the sequence number in an instance's or version's ID.
func number(id string) int {
	n, _ := strconv.Atoi(id[len("i-"):]) // start made it
	return n
}

// addr is the address of an instance.
func addr(id string) netip.Addr {
	n := number(id)
	return netip.AddrFrom4([4]byte{10, 9, byte(n >> 8), byte(n)})
}

// Seeds implements [cloud.Provider].
func (p FakeAWS) Seeds(ctx context.Context) (all []netip.Addr, err error) {
	s, err := p.Read(ctx)
	for _, i := range s.Instances {
		if s.Groups[s.group(i.Group)].Role == cluster.RoleControlPlane {
			all = append(all, addr(i.ID))
		}
	}
	return all, err
}

// Observe implements [cloud.Provider].
func (p FakeAWS) Observe(ctx context.Context) (*cloud.Observation, error) {
	s, err := p.Read(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the fake AWS: %w: %w", cloud.ErrTransient, err)
	}
	o := &cloud.Observation{Cluster: s.Cluster, Cloud: cluster.AWS, Roles: s.Roles, Network: cloud.Network{Rules: s.Rules}}
	for _, g := range s.Groups {
		seen, err := s.observe(g)
		if err != nil {
			return nil, err
		}
		o.Groups = append(o.Groups, seen)
	}
	for _, b := range s.Balancers {
		if !s.isObserved(b) {
			continue
		}
		lb := cloud.LoadBalancer{ID: "arn:" + b.Name, Name: b.Name, Class: b.Class, Scheme: "public", DNSName: b.Name + ".example.net", Addresses: b.Addrs, Unmanaged: b.External}
		for _, port := range b.Ports {
			check := "TCP"
			if port == kops.ControllerPort { // v1.36.2:pkg/model/awsmodel/api_loadbalancer.go
				check = "HTTPS /healthz"
			}
			if port == kops.APIPort && s.StrictCheck {
				check = "HTTPS /muster-handover"
			}
			lb.Listeners = append(lb.Listeners, cloud.Listener{Port: port, Protocol: "TCP", Check: check, Targets: s.targets(b, port)})
		}
		o.LoadBalancers = append(o.LoadBalancers, lb)
	}
	return o, nil
}

func (s *FakeState) observe(g FakeGroup) (cloud.Group, error) {
	now := g.Versions[len(g.Versions)-1]
	boot, err := parseUserData(now)
	if err != nil {
		return cloud.Group{}, err
	}
	size, hash := cmp.Or(g.EnlargedFrom, g.Size)-len(g.Replacing), bootconfig.Hash([]byte(now))
	seen := cloud.Group{
		Name: g.Name, ID: g.ID, Role: g.Role, Min: size, Max: size, Desired: size, Enlarged: g.EnlargedFrom > 0, Zones: []string{g.zone()},
		Replacing: g.Replacing, HasBalancers: len(g.Balancers) > 0,
		OnlyAPITargets: g.Role == cluster.RoleControlPlane && len(s.Balancers) == 1 && s.Balancers[0].Class == "network",
		Template: cloud.Template{
			ID: "lt-" + g.Name, Version: strconv.Itoa(g.version()), Hash: hash, Content: hash, Boot: boot,
			Permissions: cmp.Or(g.OwnRole, roleOf(g, s.Cluster)), Older: len(g.Versions) - 1,
		},
	}
	if s.Subnet != nil {
		seen.Subnets = []string{subnetID}
	}
	for _, i := range s.Instances {
		if i.Group != g.Name {
			continue
		}
		have := cloud.Instance{ID: i.ID, Addr: addr(i.ID), Zone: g.zone(), State: "running", Generation: cloud.GenerationNew, Version: strconv.Itoa(i.Version), Detached: i.Detached}
		have.Spot = g.Spot
		if s.Subnet != nil {
			have.AddressCount = s.Subnet.PerInstance
		}
		have.Detached = have.Detached || slices.Contains(g.Replacing, i.ID)
		if i.Warm {
			have.State = "warmed:stopped"
		}
		if i.Unread {
			have.Generation, have.Version = cloud.GenerationUnknown, ""
		} else if i.UserData != now {
			have.Generation = cloud.GenerationOld
			if have.Boot, err = parseUserData(i.UserData); err != nil {
				return seen, err
			}
		}
		seen.Instances = append(seen.Instances, have)
	}
	return seen, nil
}

func roleOf(g FakeGroup, name string) string {
	if g.Role == cluster.RoleControlPlane {
		return "masters." + name
	}
	return "nodes." + name
}

// servesHealth reports whether an instance's kops-controller serves /healthz, which it
// does from 1.36 on.
func (i FakeInstance) servesHealth() bool {
	boot, err := parseUserData(i.UserData)
	if err != nil {
		return false
	}
	release, err := kops.ParseRelease(boot.KopsVersion)
	return err == nil && release >= kops.Release136
}

func (s *FakeState) targets(b FakeBalancer, port int) []cloud.Target {
	all := []cloud.Target{} // none is an answer
	for _, i := range s.Instances {
		g := s.Groups[s.group(i.Group)]
		if slices.Contains(g.Balancers, b.Name) && !i.Detached && !i.Out && !i.Warm {
			t := cloud.Target{ID: i.ID, Port: port, Health: cloud.TargetHealthy}
			if s.TrueHealth && port == 3988 && !i.servesHealth() {
				t.Health, t.Reason, t.Answers = cloud.TargetUnhealthy, "Health checks failed with these codes: [404]", true
			}
			all = append(all, t)
		}
	}
	return all
}
