package kopstest

import (
	"context"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// AddReplacement implements step.Machines. A group with a higher desired capacity launches the difference (Auto Scaling API Reference,
// UpdateAutoScalingGroup).
func (p FakeAWS) AddReplacement(ctx context.Context, group, old string) error {
	return p.changeGroup(ctx, group, func(_ *FakeState, g *FakeGroup) {
		if !slices.Contains(g.Replacing, old) {
			g.Replacing = append(g.Replacing, old)
			g.Size++
		}
	})
}

// RemoveSurplus implements step.Machines.
func (p FakeAWS) RemoveSurplus(ctx context.Context, group, old, surplus string) error {
	return p.endEnlargement(ctx, group, old, func(s *FakeState) {
		if i := s.instance(surplus); i != nil {
			i.Detached, i.Out = true, true
		}
	})
}

// TerminateSurplus implements step.Machines.
func (p FakeAWS) TerminateSurplus(ctx context.Context, group, old, surplus string) error {
	return p.endEnlargement(ctx, group, old, func(s *FakeState) { s.remove(surplus) })
}

func (p FakeAWS) endEnlargement(ctx context.Context, group, old string, removeSurplus func(*FakeState)) error {
	return p.changeGroup(ctx, group, func(s *FakeState, g *FakeGroup) {
		if !slices.Contains(g.Replacing, old) {
			return
		}

		removeSurplus(s)

		// Below the number of its members, a group would terminate one (Auto Scaling API Reference, UpdateAutoScalingGroup).
		members := 0
		for _, i := range s.Instances {
			if i.Group == g.Name && !i.Detached && !i.Warm {
				members++
			}
		}
		if members < g.Size {
			g.Replacing = slices.DeleteFunc(g.Replacing, func(id string) bool { return id == old })
			g.Size--
		}
	})
}

// TargetsOfGroup implements step.Machines. A test with load balancers of applications overrides it.
func (FakeAWS) TargetsOfGroup(context.Context, string) ([]cloud.TargetGroup, error) { return nil, nil }

// TargetsBehind implements step.Machines. A test with load balancers of applications overrides it.
func (FakeAWS) TargetsBehind(_ context.Context, dnsName string) ([]cloud.TargetGroup, error) {
	return nil, fmt.Errorf("read the load balancer %s: %w", dnsName, cloud.ErrNotFound)
}
