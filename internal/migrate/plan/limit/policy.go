package limit

import (
	"cmp"
	"fmt"

	"github.com/muster-dev/muster/internal/cluster"
)

// Policy is an instance group's spec.rollingUpdate, with the cluster's for the fields that it leaves out.
type Policy struct {
	// Manual is true if drainAndTerminate is false: the operator replaces the nodes.
	Manual bool

	maxSurge, maxUnavailable *Amount
	// isKarpenters is true if Karpenter manages the group, and would remove successors that wait for their pods.
	isKarpenters bool
}

// PolicyOf parses an instance group's rollingUpdate settings: maxSurge, maxUnavailable and drainAndTerminate.
func PolicyOf(g cluster.Group) (p Policy, err error) {
	p.Manual, p.isKarpenters = g.RollingUpdate.Manual, g.Karpenter
	if p.maxSurge, err = parseOptionalAmount(g.RollingUpdate.MaxSurge); err != nil {
		return Policy{}, fmt.Errorf("rollingUpdate.maxSurge of %s: %w", g.Name, err)
	}
	if p.maxUnavailable, err = parseOptionalAmount(g.RollingUpdate.MaxUnavailable); err != nil {
		return Policy{}, fmt.Errorf("rollingUpdate.maxUnavailable of %s: %w", g.Name, err)
	}
	return p, nil
}

// Policies returns the parsed rollingUpdate settings of all instance groups, by name.
func Policies(c *cluster.Cluster) (map[string]Policy, error) {
	policies := make(map[string]Policy, len(c.Groups))
	for _, g := range c.Groups {
		p, err := PolicyOf(g)
		if err != nil {
			return nil, err
		}
		policies[g.Name] = p
	}
	return policies, nil
}

func parseOptionalAmount(text string) (*Amount, error) {
	if text == "" {
		return nil, nil
	}
	a, err := parseNumberOrPercent(text)
	return &a, err
}

// Budget resolves maxSurge and maxUnavailable for a group's size, with kOps's defaults. Only ASGs can surge.
func (p Policy) Budget(size int, canSurge bool) Budget {
	var b Budget
	if canSurge {
		b.Surge = cmp.Or(p.maxSurge, &Amount{N: 1}).roundUp(size)
	}
	if p.maxUnavailable != nil {
		b.Unavailable = p.maxUnavailable.roundDown(size)
	}
	if b.Surge == 0 {
		b.Unavailable = max(b.Unavailable, 1) // with both 0 nothing could be replaced
	}

	setsLimit := p.maxSurge != nil || p.maxUnavailable != nil || p.Manual
	b.Together = canSurge && !setsLimit && !p.isKarpenters

	return b
}
