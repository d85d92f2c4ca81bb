package drift

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
)

// A Refusal is a difference between the cloud and the spec at which every update fails, and which no unapplied edit explains.
type Refusal struct {
	Change
	// Edit may make kOps accept the resource as it is; nil if Muster knows none. Purpose says what it does, as an instruction.
	Edit    *Edit
	Purpose string
	// Ignore are the types of task that kOps has to ignore instead. A weaker lifecycle does not help, since kOps refuses a difference
	// before it looks at that (v1.36.2:upup/pkg/fi/default_methods.go). It is empty if other tasks need the resource's ID.
	Ignore []string
	// Undo says how to end the difference in the cloud.
	Undo string
}

const routeTask = "Route"

// IsOfRoute reports whether the difference is in a route.
func (r Refusal) IsOfRoute() bool { return r.Resource.Type == routeTask }

var (
	// NATTasks are those of a zone's NAT gateway. If kOps ignores them, its preview shows where the zone's default route leads.
	NATTasks = []string{"NatGateway", "ElasticIP"}

	// kOps finds a zone's Elastic IP through the route to its NAT gateway. Without that route it wants a new address, and finds the
	// gateway, or only its ID, in a tag of the subnet (v1.36.2:upup/pkg/fi/cloudup/awstasks/elastic_ip.go and natgateway.go).
	lostNATGateway = regexp.MustCompile(`^ElasticIP: Forbidden: field is immutable: old=\S+ new=(""|)$|^error listing NatGateway .*NotFound`)
	// fixedField matches the two errors of v1.36.2:upup/pkg/fi/errors.go.
	fixedField = regexp.MustCompile(`^Field cannot be changed: (\w+)|(\w+): Forbidden: field is immutable: old=(\S+) new=(\S+)`)
	duplicate  = regexp.MustCompile(`(?i)^found multiple `)
)

// taskSources are the fields below spec from which kOps takes those values of a resource that it cannot change
// (v1.36.2:pkg/model/awsmodel/network.go and api_loadbalancer.go, and pkg/model/master_volumes.go).
var taskSources = map[string][]string{
	"VPC":                    {"networkCIDR", "networkID"},
	"VPCCIDRBlock":           {"additionalNetworkCIDRs", "networkID"},
	"Subnet":                 {"subnets", "networkID"},
	"NatGateway":             {"subnets"},
	"ElasticIP":              {"subnets"},
	"EBSVolume":              {"etcdClusters", "subnets"},
	"SecurityGroup":          {"networkID", "api.loadBalancer.securityGroupOverride"},
	"IAMOIDCProvider":        {"serviceAccountIssuerDiscovery"},
	kops.NetworkBalancerTask: {"api.loadBalancer", "subnets"},
}

// Refusals returns the differences that make some tasks of kOps fail. It returns none if the spec may be at fault for one of the tasks.
// withoutNAT is a preview that ignores the [NATTasks]; it only adds to the texts, and may be zero.
func (c Cluster) Refusals(failures []preview.Failure, withoutNAT preview.Result) []Refusal {
	var all []Refusal
	for _, failure := range failures {
		refusal, ok := c.refusalOf(failure, withoutNAT)
		if !ok {
			return nil
		}

		refusal.IsRefused = true
		all = append(all, refusal)
	}
	return all
}

func (c Cluster) refusalOf(f preview.Failure, withoutNAT preview.Result) (_ Refusal, ok bool) {
	zone := strings.TrimSuffix(f.Name, "."+c.Name)
	isOfNAT := slices.Contains(NATTasks, f.Type)

	switch {
	case isOfNAT && lostNATGateway.MatchString(f.Reason):
		return c.replacedRoute(zone, withoutNAT), true
	case isOfNAT && strings.HasSuffix(f.Reason, "has multiple addresses"):
		r := newRefusal("NatGateway", f.Name, "the NAT gateway has a secondary address, and kOps can only work with one")
		r.Undo = "disassociate its secondary addresses"
		return c.withUnmanagedEgress(r, zone), true
	case duplicate.MatchString(f.Reason):
		r := newRefusal(f.Type, f.Name, "another resource has the name or the tags by which kOps finds this one ("+f.Reason+")")
		r.Undo = "remove the cluster's tags from the resource that the cluster does not use"
		return r, true
	case c.hasUnappliedEditOf(taskSources[f.Type]):
		return Refusal{}, false
	case strings.HasSuffix(f.Reason, "do not support detaching subnets"):
		return c.addedSubnet(f), true
	case strings.HasSuffix(f.Reason, "do not support modifying address settings"):
		r := newRefusal(f.Type, f.Name, "the load balancer has other addresses than spec.api.loadBalancer.subnets asks for")
		r.Undo = "give it those addresses again, or put today's into that field"
		return r, true
	}
	return changedFixedField(f)
}

func newRefusal(task, name, because string) Refusal {
	resource := preview.Resource{Action: preview.Modify, Type: task, Name: name}
	return Refusal{Resource: resource, Text: "fail, because " + because}
}

func (c Cluster) hasUnappliedEditOf(fields []string) bool {
	for _, edit := range c.Unapplied {
		if editsCluster(edit, fields...) {
			return true
		}
	}
	return false
}

func (c Cluster) replacedRoute(zone string, withoutNAT preview.Result) Refusal {
	name := "private-" + zone + "-0.0.0.0/0"
	today := "no longer leads to kOps's NAT gateway"
	for _, route := range withoutNAT.Resources {
		if route.Type != routeTask || route.Name != name {
			continue
		}

		if route.Action == preview.Create {
			today = "to kOps's NAT gateway was deleted"
		}
		for _, f := range route.Fields {
			targets := preview.Items(f.Old)
			switch {
			case len(targets) != 1:
			case f.Name == "NatGateway": // kOps would have found a gateway that works
				today = "leads to " + targets[0].String() + ", which is no working NAT gateway of kOps's"
			case f.New == preview.Unset:
				today = "leads to " + targets[0].String() + " instead of kOps's NAT gateway"
			}
		}
	}

	r := newRefusal(routeTask, name, "the default route of the private subnets in "+zone+" "+today)
	r.Undo = "make the route lead to the NAT gateway again"
	return c.withUnmanagedEgress(r, zone)
}

// withUnmanagedEgress adds the fixes with which kOps leaves a zone's NAT gateway and routes alone. The edit also holds for the operator's
// own updates (v1.36.2:pkg/model/awsmodel/network.go, isUnmanaged).
func (c Cluster) withUnmanagedEgress(r Refusal, zone string) Refusal {
	r.Ignore = append([]string{routeTask}, NATTasks...)

	var edit Edit
	for i, subnet := range c.Spec.Cluster.At("subnets").Items() {
		kind := subnet.At("type").Text()
		isPrivate := kind == "Private" || kind == "DualStack"
		if isPrivate && subnet.At("zone").Text() == zone {
			edit.set = append(edit.set, fmt.Sprintf("spec.networking.subnets[%d].egress=External", i))
		}
	}
	if len(edit.set) > 0 {
		r.Edit, r.Purpose = &edit, "tell kOps not to manage the routes and the NAT gateway of these subnets"
	}
	return r
}

// addedSubnet is the refusal of an NLB that is in more subnets than the spec gives it. Its private addresses tell in which.
func (c Cluster) addedSubnet(f preview.Failure) Refusal {
	r := newRefusal(f.Type, f.Name, "the load balancer is in a subnet that the spec does not give it, and kOps cannot detach that")
	r.Undo = "detach that subnet, or list all of its subnets in spec.subnets and in spec.api.loadBalancer.subnets"

	var listed []string
	for _, subnet := range c.Spec.Cluster.At("api", "loadBalancer", "subnets").Items() {
		listed = append(listed, subnet.At("name").Text())
	}

	var edit Edit
	today := c.subnetsOfBalancer()
	for _, name := range today {
		if !slices.Contains(listed, name) {
			// The empty value appends an element; see [Cluster.withExternalBalancers].
			edit.set = append(edit.set, "spec.api.loadBalancer.subnets=", fmt.Sprintf("spec.api.loadBalancer.subnets[%d].name=%s", len(listed), name))
			listed = append(listed, name)
		}
	}
	if len(edit.set) > 0 {
		r.Edit, r.Purpose = &edit, "put today's subnets into the spec"
		r.Text += "; it has addresses in " + strings.Join(today, ", ")
	}
	return r
}

// subnetsOfBalancer returns the names of the spec's subnets in which the API's load balancer has an address.
func (c Cluster) subnetsOfBalancer() (names []string) {
	if c.Cloud == nil {
		return nil
	}

	balancer, _ := c.Cloud.APIBalancer()
	for _, subnet := range c.Spec.Cluster.At("subnets").Items() {
		cidr, err := netip.ParsePrefix(subnet.At("cidr").Text())
		if err == nil && slices.ContainsFunc(balancer.Addresses, cidr.Contains) {
			names = append(names, subnet.At("name").Text())
		}
	}
	return names
}

// changedFixedField is the refusal of a resource with another value in a field that kOps cannot change. Mostly the cloud cannot either,
// so somebody has replaced the resource.
func changedFixedField(f preview.Failure) (_ Refusal, ok bool) {
	match := fixedField.FindStringSubmatch(f.Reason)
	if match == nil {
		return Refusal{}, false
	}

	field := match[1]
	because := "its " + field + " is not what the spec asks for"
	if field == "" {
		field = match[2]
		because = fmt.Sprintf("its %s is %s, whereas the spec asks for %s", field, match[3], match[4])
	}

	r := newRefusal(f.Type, f.Name, because+", and kOps cannot change that")
	r.Undo = "give the resource the spec's " + field + " again, or put today's into the spec"

	// etcd-manager finds its volume by the tags, which works for any volume in the node's zone.
	isUsableVolume := f.Type == "EBSVolume" && (field == "Encrypted" || field == "KmsKeyID")
	switch {
	case isUsableVolume:
		r.Ignore = []string{f.Type}
	case f.Type == "DHCPOptions":
		r.Ignore = []string{f.Type, "VPCDHCPOptionsAssociation"}
	}
	return r, true
}

// NeedsIgnore reports whether a [Refusal] can have kOps ignore a type of task. No migration changes a resource of such a type.
func NeedsIgnore(task string) bool {
	return slices.Contains(NATTasks, task) || slices.Contains([]string{routeTask, "EBSVolume", "DHCPOptions", "VPCDHCPOptionsAssociation"}, task)
}
