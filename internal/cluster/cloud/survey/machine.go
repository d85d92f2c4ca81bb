package survey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
)

// Machine is an instance with the contents of its tags.
type Machine struct {
	cloud.Instance
	Group string
	Role  cluster.Role
	// Alive is true if it runs or is about to.
	Alive bool
	// Fingerprint identifies what kOps created the machine from, if kOps recorded that in the cloud; else it is empty.
	Fingerprint string
	// Outdated is true if kOps marked it as needing an update.
	Outdated bool
	// UserData is nil if the cloud does not return it.
	UserData []byte
}

// Peers gives a provider that embeds it the methods Seeds and Workers.
type Peers struct {
	Cluster string
	// List returns the cluster's machines, and may leave out those whose role is not wanted. If only some can be read, it
	// returns both those and the error.
	List func(ctx context.Context, wanted func(cluster.Role) bool) ([]Machine, error)
}

// Seeds returns the private addresses of the live control-plane machines, to join gossip through; an error if there is none.
func (p Peers) Seeds(ctx context.Context) ([]netip.Addr, error) {
	ctx, cancel := WithDeadline(ctx)
	defer cancel()
	machines, listErr := p.List(ctx, func(r cluster.Role) bool { return r == cluster.RoleControlPlane })
	seeds, err := Seeds(p.Cluster, machines)
	if err != nil {
		return nil, cmp.Or(listErr, err)
	}
	return seeds, nil // of the zones or scale sets that answer: some are better than none
}

// Workers returns the private addresses of the cluster's live machines, except for the control plane and bastions.
func (p Peers) Workers(ctx context.Context) ([]netip.Addr, error) {
	ctx, cancel := WithDeadline(ctx)
	defer cancel()
	return Workers(p.List(ctx, isWorker))
}

// Seeds returns the addresses of control-plane machines that are alive, or an error of kind [cloud.ErrNotFound].
func Seeds(name string, machines []Machine) ([]netip.Addr, error) {
	var addrs []netip.Addr
	for _, m := range machines {
		if m.Alive && m.Role == cluster.RoleControlPlane {
			addrs = append(addrs, m.Addr)
		}
	}
	addrs = Addrs(addrs)
	if len(addrs) == 0 {
		return nil, fmt.Errorf("seeds of %s: %w: no running or pending control-plane instance has an IP address", name, cloud.ErrNotFound)
	}
	return addrs, nil
}

// Workers returns the addresses of the machines that are alive, other than the control plane and bastions. listErr is why machines may be
// incomplete. It is returned only if no worker was found, because one worker leads to the others.
func Workers(machines []Machine, listErr error) ([]netip.Addr, error) {
	var addrs []netip.Addr
	for _, m := range machines {
		if m.Alive && isWorker(m.Role) {
			addrs = append(addrs, m.Addr)
		}
	}
	if addrs = Addrs(addrs); len(addrs) == 0 {
		return nil, listErr
	}
	return addrs, nil
}

// isWorker reports whether [Workers] includes machines with this role.
func isWorker(role cluster.Role) bool {
	return role != cluster.RoleControlPlane && role != cluster.RoleBastion
}

// Groups builds instance groups from machines, on a cloud that has none. A group's template is that of its newest
// machine; Desired is the number of live machines; Min and Max are 0, because only the spec has them. If user-data is
// nil, unreadable is recorded in s as the reason.
func (s *Survey) Groups(machines []Machine, unreadable string) []cloud.Group {
	byName := map[string][]Machine{}
	for _, m := range machines {
		if m.Group == "" {
			s.Gap(cloud.GapGroups, m.ID, "the instance is tagged with the cluster but with no instance group")
			continue
		}
		byName[m.Group] = append(byName[m.Group], m)
	}
	groups := make([]cloud.Group, 0, len(byName))
	for name, ms := range byName {
		groups = append(groups, s.buildGroup(name, ms, unreadable))
	}
	return groups
}

func (s *Survey) buildGroup(name string, machines []Machine, noUserDataReason string) cloud.Group {
	slices.SortStableFunc(machines, func(a, b Machine) int {
		return cmp.Or(b.Launched.Compare(a.Launched), strings.Compare(a.ID, b.ID))
	})
	newest := machines[0]
	g := cloud.Group{Name: name, ID: name, Role: newest.Role}
	g.Template = s.Template(name, newest.ID, newest.UserData, noUserDataReason)
	g.Template.Version = newest.Fingerprint
	for _, m := range machines {
		m.Generation, m.Version = generationOf(m, newest), m.Fingerprint
		if m.Generation != cloud.GenerationNew && m.UserData != nil {
			m.Boot, _ = bootconfig.Parse(m.UserData) // nil, as documented, if it cannot be read
		}
		if m.Alive {
			g.Desired++
		}
		if m.Zone != "" && !slices.Contains(g.Zones, m.Zone) {
			g.Zones = append(g.Zones, m.Zone)
		}
		g.Instances = append(g.Instances, m.Instance)
	}
	slices.Sort(g.Zones)
	SortInstances(g.Instances)
	return g
}

// generationOf compares m with the newest machine of its group by fingerprint and by user-data: the fingerprint alone
// does not change when another kOps release writes different user-data. The result is unknown if neither is available.
func generationOf(m, newest Machine) cloud.Generation {
	marked := m.Fingerprint != "" && newest.Fingerprint != ""
	read := m.UserData != nil && newest.UserData != nil
	switch {
	case m.Outdated,
		marked && m.Fingerprint != newest.Fingerprint,
		read && bootconfig.Hash(m.UserData) != bootconfig.Hash(newest.UserData):
		return cloud.GenerationOld
	case marked || read:
		return cloud.GenerationNew
	}
	return cloud.GenerationUnknown
}

// Template returns a group's launch template with the boot configuration parsed from userData. If that fails, it
// records the error in s; if userData is nil, it records unreadable as the reason.
func (s *Survey) Template(group, id string, userData []byte, unreadable string) cloud.Template {
	t := cloud.Template{ID: id}
	if userData == nil {
		s.Gap(cloud.GapBoot, group, unreadable)
		return t
	}
	t.Hash = bootconfig.Hash(userData)
	boot, err := bootconfig.Parse(userData)
	if err != nil {
		s.addGap(cloud.Gap{What: cloud.GapBoot, Subject: group, Why: err.Error(), Absent: errors.Is(err, bootconfig.ErrEmpty)})
		return t
	}
	t.Boot = boot
	return t
}

// SortInstances sorts instances as in a [cloud.Group].
func SortInstances(is []cloud.Instance) {
	slices.SortStableFunc(is, func(a, b cloud.Instance) int {
		return cmp.Or(a.Launched.Compare(b.Launched), strings.Compare(a.ID, b.ID))
	})
}

// Tokens describes each group's permissions as a role that lists the names of the secrets in its user-data, and sets it
// in the group's template. If the user-data cannot be read, it records in s that the permissions are unknown.
func (s *Survey) Tokens(groups []cloud.Group) (roles []cloud.Role) {
	for i := range groups {
		g := &groups[i]
		if g.Template.Boot == nil {
			s.Gap(cloud.GapPermissions, g.Name, "its user-data cannot be read, so any tokens in it are unknown")
			continue
		}
		names := slices.Clone(g.Template.Boot.Credentials)
		for _, in := range g.Instances {
			if in.Boot != nil {
				names = append(names, in.Boot.Credentials...)
			}
		}
		slices.Sort(names)
		role := cloud.Role{Name: "user-data of " + g.Name, Roles: []cluster.Role{g.Role}, Kind: cloud.KindToken}
		for _, n := range slices.Compact(names) {
			role.Bindings = append(role.Bindings, n+" in user-data")
		}
		g.Template.Permissions = role.Name
		roles = append(roles, role)
	}
	return roles
}

// Role parses a role in kOps's tags; older releases write Master, and the case varies.
func Role(text string) cluster.Role {
	switch strings.ToLower(text) {
	case "controlplane", "control-plane", "master":
		return cluster.RoleControlPlane
	case "node":
		return cluster.RoleNode
	case "apiserver", "api-server":
		return cluster.RoleAPIServer
	case "bastion":
		return cluster.RoleBastion
	}
	return ""
}

// Party returns the name by which network rules refer to machines of a role: control plane, workers, or "" for others.
func Party(r cluster.Role) string {
	switch r {
	case cluster.RoleControlPlane, cluster.RoleAPIServer:
		return cloud.PartyControlPlane
	case cluster.RoleNode:
		return cloud.PartyWorkers
	}
	return ""
}

// NameTargets replaces addresses in the IDs of targets by the IDs of the machines.
func NameTargets(balancers []cloud.LoadBalancer, machines []Machine) {
	byAddr := map[netip.Addr]string{}
	for _, m := range machines {
		if m.Addr.IsValid() {
			byAddr[m.Addr] = m.ID
		}
	}
	for _, lb := range balancers {
		for _, l := range lb.Listeners {
			for i := range l.Targets {
				if id, ok := byAddr[Addr(l.Targets[i].ID)]; ok {
					l.Targets[i].ID = id
				}
			}
		}
	}
}
