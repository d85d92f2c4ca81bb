package kopstest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// Detach implements step.Machines.
func (p FakeAWS) Detach(ctx context.Context, id string) error {
	return p.Change(ctx, func(s *FakeState) error {
		i := s.instance(id)
		if i == nil {
			return fmt.Errorf("detach instance %s: it is gone: %w", id, cloud.ErrNotFound)
		}
		i.Detached = true
		s.fill(i.Group)
		return nil
	})
}

// UndoSurge implements step.Machines. Like the real one it ends no more instances than come back.
func (p FakeAWS) UndoSurge(ctx context.Context, group string, old, remove []string, confirm func(context.Context, string) (bool, error)) error {
	var refused, gone error
	remove = slices.DeleteFunc(slices.Clone(remove), func(id string) bool {
		ok, err := confirm(ctx, id)
		if refused = errors.Join(refused, err); !ok && len(old) > 0 {
			old = old[1:] // it ends up detached
		}
		return !ok
	})
	err := p.Change(ctx, func(s *FakeState) error {
		gone = nil
		g := s.Groups[s.group(group)] // which is told by its ID
		back := false
		for _, id := range old {
			i := s.instance(id)
			if i == nil {
				gone = errors.Join(gone, fmt.Errorf("%s is gone: %w", id, cloud.ErrNotFound))
				continue
			}
			back = back || i.Detached
			i.Out = i.Out && !i.Detached // AttachInstances registers it
			i.Detached = false
		}
		members := 0
		for _, i := range s.Instances {
			if i.Group == g.Name && !i.Detached && !i.Warm {
				members++
			}
		}
		for _, id := range remove {
			if i := s.instance(id); back && members > g.Size && i != nil {
				s.remove(id)
				members--
			}
		}
		s.fill(g.Name)
		return nil
	})
	return errors.Join(refused, gone, err)
}

// RestoreSize implements step.Machines.
func (p FakeAWS) RestoreSize(ctx context.Context, group string, old []string) error {
	if s, err := p.Read(ctx); err != nil || s.Groups[s.group(group)].SavedSize == 0 {
		return err
	}
	return p.Change(ctx, func(s *FakeState) error {
		g := &s.Groups[s.group(group)]
		for _, id := range old {
			if i := s.instance(id); i != nil && !i.Detached && g.Size > g.SavedSize {
				i.Detached = true
				g.Size--
			}
		}
		g.SavedSize = 0
		return nil
	})
}

// Deregister implements step.Machines.
func (p FakeAWS) Deregister(ctx context.Context, id string) error { return p.register(ctx, id, true) }

// Register implements step.Machines.
func (p FakeAWS) Register(ctx context.Context, id string) error { return p.register(ctx, id, false) }

func (p FakeAWS) register(ctx context.Context, id string, out bool) error {
	return p.Change(ctx, func(s *FakeState) error {
		if i := s.instance(id); i != nil {
			i.Out = out
		}
		return nil
	})
}

// Terminate implements step.Machines and [Site].
func (p FakeAWS) Terminate(ctx context.Context, id string) error {
	return p.Change(ctx, func(s *FakeState) error {
		if i := s.instance(id); i != nil {
			group := i.Group
			s.remove(id)
			s.fill(group)
		}
		return nil
	})
}

// StopTraffic implements step.Machines.
func (p FakeAWS) StopTraffic(ctx context.Context, id string) error {
	if s, err := p.Read(ctx); err != nil || s.instance(id) == nil || s.instance(id).Out {
		return err
	}
	return p.Deregister(ctx, id)
}

// Enlarge implements step.Machines. A group with a higher desired capacity launches the difference (Auto Scaling API Reference,
// UpdateAutoScalingGroup).
func (p FakeAWS) Enlarge(ctx context.Context, group string) error {
	return p.changeGroup(ctx, group, func(_ *FakeState, g *FakeGroup) {
		g.EnlargedFrom = cmp.Or(g.EnlargedFrom, g.Size)
		g.Size = g.EnlargedFrom + 1
	})
}

// TightenHealthCheck implements step.Machines.
func (p FakeAWS) TightenHealthCheck(ctx context.Context, _ string) error {
	return p.setStrictCheck(ctx, true)
}

// RestoreHealthCheck implements step.Machines.
func (p FakeAWS) RestoreHealthCheck(ctx context.Context, _ string) error {
	return p.setStrictCheck(ctx, false)
}

// setStrictCheck changes the target group that all groups of the control plane share.
func (p FakeAWS) setStrictCheck(ctx context.Context, isStrict bool) error {
	return p.Change(ctx, func(s *FakeState) error {
		s.StrictCheck = isStrict
		return nil
	})
}

// IsCrossZone implements step.Machines. kOps 1.36 turns that on with the port for workers (v1.36.3:pkg/model/awsmodel/api_loadbalancer.go:268).
func (p FakeAWS) IsCrossZone(ctx context.Context, balancer string) (bool, error) {
	s, err := p.Read(ctx)
	servesWorkers := func(b FakeBalancer) bool { return "arn:"+b.Name == balancer && slices.Contains(b.Ports, 3988) }

	return slices.ContainsFunc(s.Balancers, servesWorkers), err
}

// Withhold implements step.Machines.
func (p FakeAWS) Withhold(ctx context.Context, id string) (leftAPI bool, _ error) {
	s, err := p.Read(ctx)
	if err != nil || s.instance(id) == nil || s.StrictCheck {
		return false, err
	}
	return true, p.StopTraffic(ctx, id)
}

// Retire implements step.Machines. With the desired capacity decremented, the group launches no replacement (Auto Scaling API
// Reference, TerminateInstanceInAutoScalingGroup).
func (p FakeAWS) Retire(ctx context.Context, group, id string) error {
	return p.changeGroup(ctx, group, func(s *FakeState, g *FakeGroup) {
		if s.instance(id) != nil {
			g.Size = cmp.Or(g.EnlargedFrom, g.Size)
			s.remove(id)
		}
	})
}

// Shrink implements step.Machines.
func (p FakeAWS) Shrink(ctx context.Context, group string) error {
	return p.changeGroup(ctx, group, func(_ *FakeState, g *FakeGroup) {
		g.Size, g.EnlargedFrom = cmp.Or(g.EnlargedFrom, g.Size), 0
	})
}

// FailLaunches keeps a group from launching instances, until it is called without a reason.
func (p FakeAWS) FailLaunches(ctx context.Context, group, reason string) error {
	return p.changeGroup(ctx, group, func(_ *FakeState, g *FakeGroup) { g.LaunchFailure, g.FailedLaunches = reason, 0 })
}

// changeGroup changes a group, which then launches the instances that it lacks.
func (p FakeAWS) changeGroup(ctx context.Context, group string, change func(*FakeState, *FakeGroup)) error {
	return p.Change(ctx, func(s *FakeState) error {
		g := &s.Groups[s.group(group)]
		change(s, g)
		s.fill(g.Name)
		return nil
	})
}

// LaunchFailure implements step.Machines.
func (p FakeAWS) LaunchFailure(ctx context.Context, group string) (string, error) {
	s, err := p.Read(ctx)
	if err != nil {
		return "", err
	}

	g := s.Groups[s.group(group)]
	if g.FailedLaunches == 0 {
		return g.Refusal, nil
	}
	return fmt.Sprintf("%s (attempt %d)", g.LaunchFailure, g.FailedLaunches), nil
}

// Console implements step.Machines.
func (FakeAWS) Console(context.Context, string) (string, error) { return "", nil }

// Expose implements step.Infrastructure and [Site].
func (p FakeAWS) Expose(ctx context.Context, want cloud.Exposure) error {
	ports := []int{3988}
	if want.CiliumEtcd {
		ports = append(ports, 4003)
	}
	return p.Change(ctx, func(s *FakeState) error {
		for n := range s.Balancers {
			b := &s.Balancers[n]
			for _, port := range ports {
				if "arn:"+b.Name == want.Balancer && !slices.Contains(b.Ports, port) {
					b.Ports = append(b.Ports, port)
					s.Rules = append(s.Rules, cloud.Rule{From: cloud.PartyLoadBalancer, To: cloud.PartyControlPlane, Protocol: "tcp", Low: port, High: port})
				}
			}
		}
		return nil
	})
}

// PutPolicy implements step.Infrastructure and [Site].
func (p FakeAWS) PutPolicy(ctx context.Context, role, name, document string) error {
	return p.policies(ctx, role, func(all map[string]string) { all[name] = document })
}

// DeletePolicy implements step.Infrastructure.
func (p FakeAWS) DeletePolicy(ctx context.Context, role, name string) error {
	return p.policies(ctx, role, func(all map[string]string) { delete(all, name) })
}

func (p FakeAWS) policies(ctx context.Context, role string, change func(map[string]string)) error {
	return p.Change(ctx, func(s *FakeState) error {
		for n := range s.Roles {
			if r := &s.Roles[n]; r.Name == role {
				if r.Policies == nil {
					r.Policies = map[string]string{}
				}
				change(r.Policies)
				return nil
			}
		}
		return fmt.Errorf("role %s: %w", role, cloud.ErrNotFound)
	})
}

// OpenPorts implements [Site].
func (p FakeAWS) OpenPorts(ctx context.Context) error {
	return p.Change(ctx, func(s *FakeState) error {
		for _, r := range workersRules {
			if !slices.ContainsFunc(s.Rules, func(have cloud.Rule) bool { return same(have, r) }) {
				s.Rules = append(s.Rules, r)
			}
		}
		return nil
	})
}

func same(a, b cloud.Rule) bool {
	return a.From == b.From && a.To == b.To && a.Protocol == b.Protocol && a.Low == b.Low && a.High == b.High
}

// DropVersions implements step.Infrastructure.
func (p FakeAWS) DropVersions(ctx context.Context, template, keep string) (dropped int, err error) {
	err = p.Change(ctx, func(s *FakeState) error {
		for n := range s.Groups {
			g := &s.Groups[n]
			if "lt-"+g.Name != template || strconv.Itoa(g.version()) != keep {
				continue
			}
			dropped = len(g.Versions) - 1
			g.First, g.Versions = g.First+dropped, g.Versions[dropped:]
		}
		return nil
	})
	return dropped, err
}

// RevertTemplate implements step.Infrastructure. Versions have no age here, and their numbers are used again.
func (p FakeAWS) RevertTemplate(ctx context.Context, group, to string, _ time.Time) error {
	return p.Change(ctx, func(s *FakeState) error {
		g := &s.Groups[slices.IndexFunc(s.Groups, func(g FakeGroup) bool { return g.ID == group })]
		number, err := strconv.Atoi(to)
		if err != nil || number < g.First || number > g.version() || g.Versions[number-g.First] != g.Versions[len(g.Versions)-1] {
			return fmt.Errorf("%s has no version %s with the contents of the latest", group, to)
		}
		g.Versions = g.Versions[:number-g.First+1]
		return nil
	})
}

// Render implements [Site].
func (p FakeAWS) Render(ctx context.Context, g cloud.Group, userData string) error {
	return p.Change(ctx, func(s *FakeState) error {
		have := &s.Groups[s.group(g.Name)]
		have.Versions = append(have.Versions, userData)
		return nil
	})
}

// SetInstanceLifetime implements step.Infrastructure.
func (p FakeAWS) SetInstanceLifetime(ctx context.Context, group string, lifetime time.Duration) error {
	return p.Change(ctx, func(s *FakeState) error {
		i := slices.IndexFunc(s.Groups, func(g FakeGroup) bool { return g.ID == group })
		if i < 0 {
			return fmt.Errorf("no Auto Scaling group %s", group)
		}
		s.Groups[i].Lifetime = lifetime
		return nil
	})
}
