package kopstest

import "context"

// NoSpotCapacity is the status message of a scaling activity that finds no Spot capacity (https://github.com/kubernetes/autoscaler/issues/3241).
const NoSpotCapacity = "Could not launch Spot Instances. InsufficientInstanceCapacity - There is no Spot capacity available that matches your request. " +
	"Launching EC2 instance failed."

// UseSpot makes all instances of a group Spot Instances.
func (p FakeAWS) UseSpot(ctx context.Context, group string) error {
	return p.changeGroup(ctx, group, func(_ *FakeState, g *FakeGroup) { g.Spot = true })
}

// Reclaim ends an instance, as EC2 does two minutes after an interruption notice. Its group launches another only at its next change, or
// at [FakeAWS.CheckHealth].
func (p FakeAWS) Reclaim(ctx context.Context, id string) error {
	return p.Change(ctx, func(s *FakeState) error {
		s.remove(id)
		return nil
	})
}

// CheckHealth has a group notice the instances that it has lost, and replace them.
func (p FakeAWS) CheckHealth(ctx context.Context, group string) error {
	return p.changeGroup(ctx, group, func(*FakeState, *FakeGroup) {})
}

// Rebalance launches the replacement of an instance ahead of its interruption, without a change of the desired capacity, as Capacity
// Rebalancing does. It does nothing for an instance that is in no group.
func (p FakeAWS) Rebalance(ctx context.Context, id string) error {
	return p.Change(ctx, func(s *FakeState) error {
		if i := s.instance(id); i != nil && !i.Detached {
			s.start(s.Groups[s.group(i.Group)])
		}
		return nil
	})
}
