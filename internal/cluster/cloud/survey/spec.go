package survey

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
)

// NodeConfig identifies the node configuration that kOps last wrote for a group.
type NodeConfig struct {
	Hash    string    // as boot configurations pin it
	Written time.Time // zero if the store does not say
}

// LastUpdate is what the last kops update cluster has left in the state store.
type LastUpdate struct {
	KopsVersion string
	// Generation is that of the cluster's spec which it applied; empty means 0.
	Generation string
	Configs    map[string]NodeConfig // by group
	// RestoredTo is the time whose configurations it has written again; usually zero. Machines of that time are not outdated.
	RestoredTo time.Time
}

// ApplySpec corrects an observation with the state store, on clouds where kOps creates each machine itself. Such a
// cloud knows neither how many machines a group should have nor what the next one would boot with: the newest may be as
// outdated as the others. On those clouds, Azure and GCE, it adds to o.Gaps each group that the spec lacks.
func ApplySpec(spec *cluster.Cluster, last LastUpdate, o *cloud.Observation) {
	on := kops.On(o.Cloud)
	if on.UpdatesAllRoles {
		addOrphanedGroupGaps(spec, o)
	}
	if on.HasTemplates || !on.UpdatesAfterDelete {
		return
	}
	unlisted := slices.ContainsFunc(o.Gaps, func(g cloud.Gap) bool { return g.What == cloud.GapInstances })
	for _, want := range spec.Groups {
		at, found := slices.BinarySearchFunc(o.Groups, want.Name, func(g cloud.Group, name string) int { return strings.Compare(g.Name, name) })
		if !found {
			if want.MinSize == 0 || unlisted {
				continue
			}
			o.Groups = slices.Insert(o.Groups, at, cloud.Group{Name: want.Name, ID: want.Name, Role: want.Role, Instances: []cloud.Instance{}})
		}
		g := &o.Groups[at]
		g.Min, g.Max, g.Desired = want.MinSize, want.MaxSize, max(g.Desired, want.MinSize)
		// The generations that kOps records on an OpenStack server (upup/pkg/fi/cloudup/openstack/server_group.go:109).
		specs := cmp.Or(last.Generation, "0") + "-" + cmp.Or(want.Generation, "0")
		config := last.Configs[g.Name]
		ageDecides := kops.MarksEveryServer(o.Cloud, last.KopsVersion, want.Image) && !config.Written.IsZero()
		for k := range g.Instances {
			in := &g.Instances[k]
			if ageDecides && in.Version == g.Template.Version {
				in.Generation = cloud.GenerationNew
			}
			boot := in.Boot
			if in.Generation == cloud.GenerationNew {
				boot = g.Template.Boot
			}
			in.Generation = config.generationOf(*in, boot)
			if on.HidesUserData && in.Boot == nil && last.restoresConfigOf(*in, config) {
				in.Generation = cloud.GenerationNew
			}
			if o.Cloud == cluster.OpenStack && in.Version != specs {
				in.Generation = cloud.GenerationOld
			}
			if in.Generation == cloud.GenerationOld {
				in.Boot = boot
			}
		}
		if g.Template.Boot != nil && !slices.ContainsFunc(g.Instances, func(in cloud.Instance) bool { return in.Generation == cloud.GenerationNew }) {
			g.Template.Boot, g.Template.Hash = nil, ""
			o.Gaps = append(o.Gaps, cloud.Gap{What: cloud.GapBoot, Subject: g.Name, Why: "all its machines are outdated, and this cloud has no launch template that shows how a new one would boot"})
		}
	}
}

func (u LastUpdate) restoresConfigOf(in cloud.Instance, c NodeConfig) bool {
	return !in.Launched.IsZero() && in.Launched.Before(u.RestoredTo) && c.Written.After(u.RestoredTo)
}

// addOrphanedGroupGaps lists in o.Gaps, the observation's problems, each group that has machines but is not in the
// spec. kOps renders nothing for such a group, so its machines are never updated, and kops delete instance does not
// find them (GetCloudGroups of each cloud).
func addOrphanedGroupGaps(spec *cluster.Cluster, o *cloud.Observation) {
	for _, g := range o.Groups {
		if len(g.Existing()) > 0 && !slices.ContainsFunc(spec.Groups, func(s cluster.Group) bool { return s.Name == g.Name }) {
			o.Gaps = append(o.Gaps, cloud.Gap{What: cloud.GapGroups, Subject: g.Name,
				Why: "the spec has no such instance group, so kOps cannot replace the machines of " + g.Name + "; create the instance group again, or drain and delete the machines"})
		}
	}
}

// sameUpdateWindow is how much older a machine may be than the node configuration of the same update: kOps writes the
// configuration while it creates the machine. No machine boots and fetches its configuration in this time.
const sameUpdateWindow = 15 * time.Second

// generationOf compares a machine with the node configuration. If its user-data cannot be read, its launch time
// decides: kOps writes the configuration only when it changes (upup/pkg/fi/fitasks/managedfile.go), and nodeup accepts
// only the one that its user-data pins (upup/pkg/fi/nodeup/command.go:154). So a machine launched later has that
// configuration, or never becomes a node.
func (c NodeConfig) generationOf(in cloud.Instance, boot *cloud.BootConfig) cloud.Generation {
	var current bool
	switch {
	case in.Generation == cloud.GenerationOld:
	case boot != nil && boot.ConfigHash != "" && c.Hash != "":
		current = boot.ConfigHash == c.Hash
	case !c.Written.IsZero() && !in.Launched.IsZero():
		current = in.Launched.After(c.Written.Add(-sameUpdateWindow))
	default:
		return in.Generation
	}
	if current {
		return cloud.GenerationNew
	}
	return cloud.GenerationOld
}
