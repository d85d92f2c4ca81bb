package room_test

import (
	"fmt"
	"maps"
	"net/netip"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/room"
)

// newGroup returns a group in the subnet 10.0.SUBNET.0/24. Each extra instance has only just been launched, and has a single address.
func newGroup(name string, subnet byte, size, extra, addresses int) cloud.Group {
	g := cloud.Group{Name: name, Desired: size}
	for n := range size + extra {
		i := cloud.Instance{
			ID: fmt.Sprint(name, n), State: "running", Addr: netip.AddrFrom4([4]byte{10, 0, subnet, byte(n)}),
			AddressCount: addresses, Detached: n < extra, Launched: time.Unix(int64(n), 0),
		}
		if n >= size {
			i.AddressCount = 1
		}
		g.Instances = append(g.Instances, i)
	}

	return g
}

// quotaFor returns a quota against which the instances of some groups count with two vCPUs each.
func quotaFor(limit int, groups ...cloud.Group) room.Supply {
	q := cloud.VCPUQuota{Limit: limit, VCPUs: map[string]int{}}
	for _, g := range groups {
		for _, i := range g.Instances {
			q.VCPUs[i.ID] = 2
		}
	}

	return room.Supply{Quotas: []cloud.VCPUQuota{q}}
}

// subnetWith returns 10.0.1.0/24, whose tenth is 26 addresses.
func subnetWith(free int) room.Supply {
	return room.Supply{Subnets: []cloud.Subnet{{CIDR: netip.MustParsePrefix("10.0.1.0/24"), Free: free}}}
}

// rangesWith returns a network with 16 ranges for pods.
func rangesWith(taken byte) room.Supply {
	var ofNodes []netip.Prefix
	for n := range taken {
		ofNodes = append(ofNodes, netip.PrefixFrom(netip.AddrFrom4([4]byte{100, 96, n, 0}), 24))
	}

	return room.Supply{PodRanges: room.CountPodRanges(netip.MustParsePrefix("100.96.0.0/20"), ofNodes)}
}

func TestGroupsShareWhatIsLeft(t *testing.T) {
	a, surged := newGroup("a", 1, 10, 0, 10), newGroup("a", 1, 10, 3, 10)
	b, fixed := newGroup("b", 2, 20, 0, 1), newGroup("fixed", 2, 20, 0, 1)

	for _, tt := range []struct {
		name   string
		supply room.Supply
		groups []cloud.Group
		want   map[string]int
	}{
		{"nothing is known", room.Supply{}, []cloud.Group{a, b}, nil},
		{"all successors just fit", quotaFor(45, a), []cloud.Group{a}, nil},
		{"a tenth of the quota stays free", quotaFor(40, a), []cloud.Group{a}, map[string]int{"a": 8}},
		{"extra instances are part of the quota's room", quotaFor(40, surged), []cloud.Group{surged}, map[string]int{"a": 8}},
		{"shares follow the sizes", quotaFor(100, a, b), []cloud.Group{a, b}, map[string]int{"a": 5, "b": 10}},
		{"a full quota leaves one each", quotaFor(60, a, b), []cloud.Group{a, b}, map[string]int{"a": 1, "b": 1}},
		{"a group with another quota has no limit", quotaFor(40, a), []cloud.Group{a, b}, map[string]int{"a": 8}},
		{"a group without a surge takes no share", quotaFor(80, a, fixed), []cloud.Group{a, fixed}, map[string]int{"a": 6}},
		{"a node takes the addresses of its pods", subnetWith(75), []cloud.Group{a, b}, map[string]int{"a": 4}},
		{"extra instances are part of the subnet's room", subnetWith(72), []cloud.Group{surged}, map[string]int{"a": 4}},
		{"each node takes a range", rangesWith(10), []cloud.Group{a}, map[string]int{"a": 6}},
		{"extra instances have their ranges", rangesWith(13), []cloud.Group{surged}, map[string]int{"a": 6}},
		{"extra instances have yet to register", rangesWith(10), []cloud.Group{surged}, map[string]int{"a": 6}},
		{"a group is empty", quotaFor(0), []cloud.Group{{Name: "a"}}, nil},
	} {
		got := map[string]int{}
		for name, limit := range room.Of(tt.supply, tt.groups, func(group string) bool { return group != "fixed" }) {
			got[name] = limit.Instances
		}

		if !maps.Equal(got, tt.want) {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}
