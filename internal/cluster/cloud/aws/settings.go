package aws

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

var _ cloud.InstanceSettingReader = (*Provider)(nil)

// A node is a running instance that a migration replaces.
type node struct {
	*ec2types.Instance
	group *group
	// launched is the launch template version that it was launched from, and next is that of its replacement. Either is nil if unknown.
	launched, next *version
}

func (n *node) id() string { return aws.ToString(n.InstanceId) }

// primaryInterface returns the network interface that the instance was launched with; zero if EC2 has returned none.
func (n *node) primaryInterface() ec2types.InstanceNetworkInterface {
	for _, eni := range n.NetworkInterfaces {
		if isPrimary(eni) {
			return eni
		}
	}

	return ec2types.InstanceNetworkInterface{}
}

func isPrimary(eni ec2types.InstanceNetworkInterface) bool {
	return eni.Attachment != nil && aws.ToInt32(eni.Attachment.DeviceIndex) == 0 && aws.ToInt32(eni.Attachment.NetworkCardIndex) == 0
}

// A settingSearch is one call of [Provider.InstanceSettings].
type settingSearch struct {
	*lookup
	podRanges []netip.Prefix

	nodes []*node
	// byReference has each node under its ID, the IDs of its network interfaces, its private addresses and its DNS names.
	byReference map[string]*node
	vpcs        []string

	foundMu sync.Mutex // guards found and unread
	found   []cloud.InstanceSetting
	unread  []cloud.SettingGap
}

// InstanceSettings finds what was attached to the cluster's instances, or set on them, since their launch. It reads the groups and their
// instances itself, so that an observation, which a run repeats, keeps none of this.
//
// It does not read what EC2 returns for only one instance at a time: stop protection, the shutdown behavior and the user data.
func (p *Provider) InstanceSettings(ctx context.Context, podRanges []netip.Prefix) ([]cloud.InstanceSetting, []cloud.SettingGap) {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()

	s := &settingSearch{lookup: &lookup{Provider: p}, podRanges: podRanges, byReference: map[string]*node{}}
	if err := s.readNodes(ctx); err != nil {
		return nil, []cloud.SettingGap{{What: "what was attached to instances by hand", Err: err}}
	}
	if len(s.nodes) == 0 {
		return nil, nil
	}

	s.findAttributes()
	s.findInterfaces()

	read := func(what string, find func(context.Context) error) func() {
		return func() { s.noteUnread(what, find(ctx)) }
	}
	inParallel(
		read("the DNS records that lead to instances", s.findRecords),
		read("the target groups of instances", s.findTargetGroups),
		read("the Classic Load Balancers of instances", s.findClassicRegistrations),
		read("the volumes of instances", s.findVolumes),
		read("the Elastic IPs of instances", s.findElasticIPs),
		read("the routes that lead to instances", s.findRoutes),
	)

	s.dropRecordsOfElasticIPs()

	slices.SortFunc(s.unread, func(a, b cloud.SettingGap) int { return strings.Compare(a.What, b.What) })
	slices.SortFunc(s.found, func(a, b cloud.InstanceSetting) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Text, b.Text), cmp.Compare(a.Instance, b.Instance))
	})

	return slices.Compact(s.found), s.unread
}

// readNodes sets the nodes of the search. Bastions stay as they are, and the instances of a warm pool serve nobody.
func (s *settingSearch) readNodes(ctx context.Context) error {
	groups, err := s.listGroupsWithInstances(ctx)
	if err != nil {
		return err
	}
	for _, gap := range s.gaps {
		if gap.What != cloud.GapWarmPool {
			return errors.New(gap.Why)
		}
	}

	forgetKarpenterTemplates(groups)
	templates := s.readTemplates(ctx, groups)

	vpcs := map[string]bool{}
	for _, g := range groups {
		next, _ := templates.find(g.from, g.version) // the observation reports a launch template that cannot be read
		for _, m := range g.machines {
			isReplaced := g.Role != cluster.RoleBastion && (g.scaling != nil || isLaunchedByKarpenter(g, &m))
			if !isReplaced || m.described == nil || m.State != string(ec2types.InstanceStateNameRunning) {
				continue
			}

			launched, _ := templates.find(m.from, m.Version)
			s.addNode(&node{Instance: m.described, group: g, launched: withData(launched), next: withData(next)})
			vpcs[aws.ToString(m.described.VpcId)] = true
		}
	}
	s.vpcs = slices.Sorted(maps.Keys(vpcs))

	return nil
}

func withData(v *version) *version {
	if v == nil || v.data == nil {
		return nil
	}

	return v
}

func (s *settingSearch) addNode(n *node) {
	s.nodes = append(s.nodes, n)

	references := []*string{n.InstanceId, n.PrivateIpAddress, n.PrivateDnsName, n.PublicIpAddress, n.PublicDnsName}
	for _, eni := range n.NetworkInterfaces {
		references = append(references, eni.NetworkInterfaceId)
		for _, address := range eni.PrivateIpAddresses {
			references = append(references, address.PrivateIpAddress)
		}
		for _, address := range eni.Ipv6Addresses {
			references = append(references, address.Ipv6Address)
		}
	}

	for _, reference := range references {
		if aws.ToString(reference) != "" {
			s.byReference[*reference] = n
		}
	}
}

// add records a setting of a node.
func (s *settingSearch) add(n *node, setting cloud.InstanceSetting) {
	setting.Group, setting.Instance = n.group.Name, n.id()

	s.foundMu.Lock()
	defer s.foundMu.Unlock()
	s.found = append(s.found, setting)
}

// addDifference records a setting that a node has not got from its launch template version. If that version is gone, nobody can tell.
func (s *settingSearch) addDifference(n *node, setting cloud.InstanceSetting) {
	if n.launched == nil {
		setting.Doubt = "it may come from a launch template version that no longer exists"
	}

	s.add(n, setting)
}

// versions returns the launch template versions that explain what a node has.
func (n *node) versions() []*version {
	if n.launched == nil {
		return []*version{n.next}
	}

	return []*version{n.launched, n.next}
}

// noteUnread records the error of a part of the search, if there is one.
func (s *settingSearch) noteUnread(what string, err error) {
	if err == nil {
		return
	}

	s.foundMu.Lock()
	defer s.foundMu.Unlock()
	s.unread = append(s.unread, cloud.SettingGap{What: what, Err: err})
}

// hasAnyPrefix reports whether a text begins with one of some prefixes.
func hasAnyPrefix(text string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(text, prefix) })
}

// hasAnyTag reports whether the key of a tag begins with one of some prefixes.
func hasAnyTag(tags map[string]string, prefixes []string) bool {
	for key := range tags {
		if hasAnyPrefix(key, prefixes) {
			return true
		}
	}

	return false
}
