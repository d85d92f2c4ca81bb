package azure

import (
	"cmp"
	"context"
	"encoding/base64"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/cluster/cloud/rest"
	"github.com/muster-dev/muster/internal/cluster/cloud/survey"
)

// scaleSet is a scale set of the cluster.
type scaleSet struct {
	name      string
	group     string
	role      cluster.Role
	capacity  int
	zones     []string
	principal string       // of its identity; empty if it has none
	asgs      []string     // IDs of the application security groups of its machines, lower case
	addrs     []netip.Addr // of its machines, set by group
}

// scaleSets lists the cluster's scale sets. A tag without a value does not match.
func (p *Provider) scaleSets(ctx context.Context) ([]scaleSet, error) {
	all, err := list[virtualMachineScaleSet](ctx, p, "list scale sets of "+p.config.Cluster,
		p.resourceGroupURL("Microsoft.Compute/virtualMachineScaleSets"+computeVersion))
	var out []scaleSet
	for _, v := range all {
		if v.Tags[tagCluster] == p.config.Cluster {
			out = append(out, toScaleSet(v, p.config.Cluster))
		}
	}
	return out, err
}

func toScaleSet(v virtualMachineScaleSet, clusterName string) scaleSet {
	s := scaleSet{name: v.Name, group: v.Tags[tagGroup], capacity: v.SKU.Capacity, principal: v.Identity.PrincipalID}
	s.group = cmp.Or(s.group, strings.TrimSuffix(s.name, "."+clusterName))
	for tag := range v.Tags {
		if role, ok := strings.CutPrefix(tag, tagRole); ok {
			s.role = cmp.Or(survey.Role(role), s.role)
		}
	}
	for _, z := range v.Zones {
		s.zones = append(s.zones, zoneName(v.Location, z))
	}
	for _, nic := range v.Properties.VirtualMachineProfile.NetworkProfile.NetworkInterfaceConfigurations {
		for _, ip := range nic.Properties.IPConfigurations {
			for _, asg := range ip.Properties.ApplicationSecurityGroups {
				s.asgs = append(s.asgs, strings.ToLower(asg.ID))
			}
		}
	}
	return s
}

// zoneName returns a zone as kOps writes it: location and number.
func zoneName(location, number string) string { return location + "-" + number }

// machines lists a scale set's machines with their addresses.
func (p *Provider) machines(ctx context.Context, set scaleSet) ([]survey.Machine, error) {
	vms, err := list[virtualMachineScaleSetVM](ctx, p, "list machines of "+set.name,
		p.scaleSetURL(set.name, "/virtualMachines"+computeVersion+"&$expand=instanceView"))
	if err != nil {
		return nil, err
	}
	nics, err := list[networkInterface](ctx, p, "list network interfaces of "+set.name,
		p.scaleSetURL(set.name, "/networkInterfaces"+setNetworkVersion))
	if err != nil {
		return nil, err
	}
	addrs := map[string]string{} // by the ID of the machine
	for _, nic := range nics {
		for _, ip := range nic.Properties.IPConfigurations {
			if addr := ip.Properties.PrivateIPAddress; addr != "" {
				addrs[strings.ToLower(nic.Properties.VirtualMachine.ID)] = addr
			}
		}
	}
	machines := make([]survey.Machine, 0, len(vms))
	for _, vm := range vms {
		machines = append(machines, toMachine(vm, set, addrs[strings.ToLower(vm.ID)]))
	}
	return machines, nil
}

func toMachine(vm virtualMachineScaleSetVM, set scaleSet, addr string) survey.Machine {
	m := survey.Machine{
		ID:         set.name + "_" + vm.InstanceID,
		Name:       cmp.Or(strings.ToLower(vm.Properties.OSProfile.ComputerName), vm.Name),
		Addr:       survey.Addr(addr),
		Zone:       vm.Location,
		State:      vmState(vm),
		Generation: cloud.GenerationUnknown,
		Group:      set.group,
		Role:       set.role,
	}
	if len(vm.Zones) > 0 {
		m.Zone = zoneName(vm.Location, vm.Zones[0])
	}
	if created := vm.Properties.TimeCreated; created != nil {
		m.Launched = time.Time(*created)
	}
	if latest := vm.Properties.LatestModelApplied; latest != nil {
		m.Generation = cloud.GenerationOld
		if *latest {
			m.Generation = cloud.GenerationNew
		}
	}
	m.Alive = slices.Contains([]string{"running", "starting", "creating", "updating"}, m.State)
	return m
}

// vmState returns the power state, or else the provisioning state.
func vmState(vm virtualMachineScaleSetVM) string {
	for _, st := range vm.Properties.InstanceView.Statuses {
		if power, ok := strings.CutPrefix(st.Code, "PowerState/"); ok {
			return power
		}
	}
	return cmp.Or(strings.ToLower(vm.Properties.ProvisioningState), "unknown")
}

// observeGroups reads each scale set as an instance group, and records in s what could not be read.
func (p *Provider) observeGroups(ctx context.Context, s *survey.Survey, sets []scaleSet) []cloud.Group {
	groups := make([]cloud.Group, len(sets))
	// errors are gaps, so none is returned
	_ = survey.Each(ctx, sets, func(ctx context.Context, i int, set scaleSet) error {
		groups[i] = p.observeGroup(ctx, s, &sets[i])
		return nil
	})
	return groups
}

// observeGroup reads a scale set as an instance group, fills in set.addrs, and records failed reads in s.
func (p *Provider) observeGroup(ctx context.Context, s *survey.Survey, set *scaleSet) cloud.Group {
	g := cloud.Group{
		Name: set.group, ID: set.name, Role: set.role, Min: set.capacity, Max: set.capacity, Desired: set.capacity,
		Zones: set.zones, Instances: []cloud.Instance{},
	}
	got, err := get[virtualMachineScaleSet](ctx, p, p.scaleSetURL(set.name, computeVersion+"&$expand=userData"))
	if err = rest.Classify("read the user-data of "+set.name, err); err != nil {
		s.Gap(cloud.GapBoot, set.group, err.Error())
		g.Template.ID = set.name
	} else {
		g.Template = s.Template(set.group, set.name, decodeUserData(got.Properties.VirtualMachineProfile.UserData), noUserDataReason)
		g.Template.Version = got.Etag
	}
	if set.principal != "" {
		g.Template.Permissions = set.name
	}
	machines, err := p.machines(ctx, *set)
	if err != nil {
		s.Gap(cloud.GapInstances, set.group, err.Error())
		return g
	}
	for _, m := range machines {
		if m.Generation == cloud.GenerationOld {
			m.Boot = p.bootOf(ctx, set.name, m.ID)
		}
		if m.Addr.IsValid() {
			set.addrs = append(set.addrs, m.Addr)
		}
		g.Instances = append(g.Instances, m.Instance)
	}
	survey.SortInstances(g.Instances)
	return g
}

// bootOf returns the boot configuration of a machine, or nil.
func (p *Provider) bootOf(ctx context.Context, set, id string) *cloud.BootConfig {
	got, err := get[virtualMachineScaleSetVM](ctx, p,
		p.scaleSetURL(set, "/virtualMachines/"+url.PathEscape(strings.TrimPrefix(id, set+"_"))+computeVersion+"&$expand=userData"))
	if err != nil {
		return nil
	}
	b, _ := bootconfig.Parse(decodeUserData(got.Properties.UserData)) // nil if it cannot be read
	return b
}

// decodeUserData decodes user-data, which the API returns in base64. Without any it is nil.
func decodeUserData(text string) []byte {
	if text == "" {
		return nil
	}
	data, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return []byte(text)
	}
	return data
}
