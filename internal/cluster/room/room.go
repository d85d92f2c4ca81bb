// Package room computes how many extra instances the groups of workers may have at once, by the account's vCPU quotas, the subnets' free
// addresses and the ranges for pods. It does no I/O.
//
// A successor is assumed to take what its predecessor takes. That covers the addresses of pods with the Amazon VPC CNI or Cilium's ENI mode,
// and groups with several subnets, instance types or purchase options.
package room

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
)

// Supply is what instances take from. What is unknown is left out, and sets no limit.
type Supply struct {
	Quotas    []cloud.VCPUQuota
	Subnets   []cloud.Subnet
	PodRanges PodRanges
}

// Limit is the room of one group.
type Limit struct {
	// Instances is how many extra instances the group may have at once. It is at least 1, which kOps would launch too.
	Instances int
	// By names what has no room for more, such as "the free addresses of subnet-0a1b".
	By string
}

// Of returns the limits of the groups for which surges is true, by name. A group that has room for all its successors has none.
//
// The groups share the supply in proportion to their sizes, and leave a tenth of each quota and subnet free. Extra instances that already
// run count as part of the room, so the answer stays the same during a replacement.
func Of(s Supply, groups []cloud.Group, surges func(group string) bool) map[string]Limit {
	pools := s.pools(groups)

	var claims []*claim
	for _, g := range groups {
		own, _ := splitExtra(g)
		if surges(g.Name) && len(own) > 0 {
			claims = append(claims, newClaim(g.Name, own, pools))
		}
	}

	for _, c := range claims {
		c.grant()
	}

	// The group with the smallest share gets the next instance.
	limits := map[string]Limit{}
	for len(claims) > 0 {
		c := slices.MinFunc(claims, func(a, b *claim) int { return cmp.Compare(a.granted*b.size, b.granted*a.size) })

		full := c.findFullPool()
		if full == nil && c.granted < c.size {
			c.grant()
			continue
		}

		if full != nil {
			limits[c.group] = Limit{Instances: c.granted, By: full.name}
		}
		claims = slices.DeleteFunc(claims, func(other *claim) bool { return other == c })
	}

	return limits
}

// splitExtra returns the instances that a group would have without a replacement, and the newest ones, which it has in addition.
func splitExtra(g cloud.Group) (own, extra []cloud.Instance) {
	living := g.Living()
	slices.SortStableFunc(living, func(a, b cloud.Instance) int { return a.Launched.Compare(b.Launched) })

	detached := 0
	for _, i := range living {
		if i.Detached {
			detached++
		}
	}

	size := min(max(g.Desired, len(living)-detached), len(living))
	return living[:size], living[size:]
}

// A pool is one quota, one subnet, or the ranges for pods.
type pool struct {
	name string
	// left is what extra instances may still take. It may be negative.
	left  int
	takes func(cloud.Instance) int
}

// pools returns the supply as it would be without any extra instance.
func (s Supply) pools(groups []cloud.Group) (all []*pool) {
	var extra []cloud.Instance
	nodes := 0
	for _, g := range groups {
		own, more := splitExtra(g)
		extra = append(extra, more...)
		if g.Role != cluster.RoleBastion {
			nodes += len(own)
		}
	}

	for _, q := range s.Quotas {
		all = append(all, &pool{
			name:  fmt.Sprintf("the account's quota of %s for %s", humanize.Count(q.Limit, "vCPU"), q.Name),
			left:  q.Limit - q.Used() - tenthOf(q.Limit),
			takes: func(i cloud.Instance) int { return q.VCPUs[i.ID] },
		})
	}
	for _, subnet := range s.Subnets {
		all = append(all, &pool{
			name:  "the free addresses of " + subnet.ID,
			left:  subnet.Free - tenthOf(subnet.Size()),
			takes: func(i cloud.Instance) int { return addressesIn(subnet, i) },
		})
	}
	for _, p := range all {
		for _, i := range extra {
			p.left += p.takes(i)
		}
	}

	if r := s.PodRanges; r.Total > 0 {
		taken := max(r.Taken-len(extra), nodes) // an extra instance has no range until it has registered
		all = append(all, &pool{name: "the free ranges for pods in " + r.CIDR.String(), left: r.Total - taken, takes: func(cloud.Instance) int { return 1 }})
	}

	return all
}

// tenthOf returns the part of a quota or a subnet that is left to others.
func tenthOf(n int) int { return (n + 9) / 10 }

func addressesIn(s cloud.Subnet, i cloud.Instance) int {
	if !s.CIDR.Contains(i.Addr) {
		return 0
	}
	return max(i.AddressCount, 1)
}

// A claim is what the successors of one group need.
type claim struct {
	group         string
	size, granted int
	needs         []need
}

// A need has what each instance of a group takes from a pool, the largest amount first: any of them may be replaced first.
type need struct {
	pool    *pool
	amounts []int
}

func newClaim(group string, instances []cloud.Instance, pools []*pool) *claim {
	c := &claim{group: group, size: len(instances)}
	for _, p := range pools {
		n := need{pool: p}
		for _, i := range instances {
			n.amounts = append(n.amounts, p.takes(i))
		}

		slices.Sort(n.amounts)
		slices.Reverse(n.amounts)
		c.needs = append(c.needs, n)
	}

	return c
}

// findFullPool returns a pool that has no room for the group's next successor; nil if there is none, or if each instance has its successor.
func (c *claim) findFullPool() *pool {
	if c.granted == c.size {
		return nil
	}

	for _, n := range c.needs {
		if amount := n.amounts[c.granted]; amount > 0 && amount > n.pool.left {
			return n.pool
		}
	}
	return nil
}

// grant gives the group one more successor.
func (c *claim) grant() {
	for _, n := range c.needs {
		n.pool.left -= n.amounts[c.granted]
	}
	c.granted++
}
