package cloudtest

import (
	"context"
	"errors"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
)

// Apply is terraform apply of what a version of kOps renders, with -target for what the groups of a role boot with.
func (s *Site) Apply(ctx context.Context, version string, role cluster.Role) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.api, s.targeted = nil, true
	errs := []error{s.adopt(ctx, version)}
	for _, g := range s.applied.GroupsOf(role) {
		errs = append(errs, s.updateGroup(ctx, g))
	}
	return errors.Join(errs...)
}

// ApplyAddons is the same for the add-ons.
func (s *Site) ApplyAddons(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.putAddons(ctx)
}

// Replace recreates the machine of a node, and changes nothing else.
func (s *Site) Replace(node string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.api = nil
	s.machines = slices.DeleteFunc(s.machines, func(m *machine) bool { return s.name(m) == node })
	for _, g := range s.applied.Groups {
		s.fill(g)
	}
}
