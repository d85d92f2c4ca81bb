package kopstest

import (
	"context"
	"fmt"
)

// ScaleIn terminates an instance and makes its group smaller, as Cluster Autoscaler does with TerminateInstanceInAutoScalingGroup. It fails
// for an instance that is in no group.
func (p FakeAWS) ScaleIn(ctx context.Context, id string) error {
	return p.Change(ctx, func(s *FakeState) error {
		i := s.instance(id)
		if i == nil || i.Detached {
			return fmt.Errorf("instance %s is in no group", id)
		}

		s.Groups[s.group(i.Group)].Size--
		s.remove(id)

		return nil
	})
}
