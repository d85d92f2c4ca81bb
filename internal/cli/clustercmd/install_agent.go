package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan/kopshook"
	"github.com/muster-dev/muster/internal/shell"
)

// runInstallAgent writes muster-agent into the named instance groups, or else into the cluster's spec.
func runInstallAgent(ctx context.Context, s console.Streams, o installOptions, config kopshook.Config) error {
	p, parsed, err := o.readCluster(ctx, s)
	if err != nil {
		return err
	}
	if err := o.checkAgentFits(p.Was, parsed); err != nil {
		return err
	}
	targets, err := o.agentTargets(s, p, parsed, config)
	if err != nil {
		return err
	}
	// Only muster reconcile allows kubelets to read the EndpointSlice, so only its clusters get the setting.
	config.FloatingIPs = len(config.Servers) > 0 && slices.ContainsFunc(p.Was.Groups, func(g store.Object) bool { return kopshook.UsesFloatingIPs(g.Data) })
	objects := targets
	if needsBoothook(parsed) && len(o.groups) == 0 {
		objects = append(workerInstanceGroupObjects(p.Was, parsed), p.Was.Spec)
	}
	return o.confirmAndWrite(ctx, s, p, objects, func(object store.Object) (data []byte, err error) {
		data, config.Workers = object.Data, object.Key == p.Was.Spec.Key
		if slices.ContainsFunc(targets, func(t store.Object) bool { return t.Key == object.Key }) {
			data, err = kopshook.Install(data, config)
		}
		if err != nil || config.Workers || !needsBoothook(parsed) {
			return data, err
		}
		data, kept, err := kopshook.Boothook(data, config)
		if kept != "" {
			fmt.Fprintf(s.Err, "note: entry %q of spec.additionalUserData already has kops-controller's name, so no boothook is added; make sure that it lists each --server\n", kept)
		}
		return data, err
	}, o.rollingUpdateAdvice(p))
}

// needsBoothook reports whether kOps has no address of the API to give to workers.
func needsBoothook(c *cluster.Cluster) bool { return c.UsesNoneDNS() && !c.AddressesForWorkers() }

// checkAgentFits refuses a cluster, or a named instance group, on which muster-agent could not work.
func (o *installOptions) checkAgentFits(stored *store.Cluster, c *cluster.Cluster) error {
	r, _, err := stored.Release()
	if err != nil {
		return err
	}
	if err := checkWorkersGetAddresses(c, cmp.Or(r, kops.MigrationRelease)); err != nil {
		return err
	}
	for _, g := range c.Groups {
		if slices.Contains(o.groups, g.Name) && g.Role != cluster.RoleNode {
			return console.Usagef("instance group %q has role %s; muster install adds muster-agent only to workers (role Node)", g.Name, g.Role)
		}
	}
	if !needsBoothook(c) {
		return nil
	}
	if len(o.servers) == 0 {
		return console.Usagef("kOps gives the workers of %s no API address, because the DNS mode is None and there is no spec.api.loadBalancer; pass each fixed control-plane address with --server", o.Name)
	}
	if startup, err := kopshook.UsesStartupScript(stored.Spec.Data); err != nil || startup {
		return console.Usagef("nodes of %s boot with a startup script (spec.cloudConfig.gceUseStartupScript), which a boothook would break; "+
			"remove that field, or add spec.api.loadBalancer so that no boothook is needed", o.Name)
	}
	return nil
}

// checkWorkersGetAddresses refuses clusters whose workers get no addresses from kOps.
func checkWorkersGetAddresses(c *cluster.Cluster, r kops.Release) error {
	switch t := c.DNSMode(r); t {
	case cluster.None, cluster.Hybrid:
		return nil
	case cluster.Gossip:
		return console.Refusef("%s uses gossip, so protokube and muster-agent would overwrite each other's entries in the workers' hosts files; "+
			"migrate to hybrid or None first (muster plan), or replace protokube with --program muster-peer", c.Name)
	default:
		return console.Usagef("%s uses %s DNS, so kOps writes no API addresses to its workers' hosts files; install the muster-agent package with your own node.yaml instead", c.Name, t)
	}
}

// agentTargets returns the manifests that get muster-agent's hook and file assets, instance groups first.
func (o *installOptions) agentTargets(s console.Streams, p statestore.Proposal, parsed *cluster.Cluster, config kopshook.Config) ([]store.Object, error) {
	if len(o.groups) > 0 {
		groups, err := o.instanceGroupsNamedByFlag(p.Was)
		if err != nil {
			return nil, err
		}
		return groups, refuseConflicts(p.Store, kopshook.AgentEntries(), cluster.RoleNode, p.Was.Spec)
	}
	workers := workerInstanceGroupObjects(p.Was, parsed)
	if err := refuseConflicts(p.Store, kopshook.AgentEntries(), cluster.RoleNode, workers...); err != nil {
		return nil, err
	}
	update, keep := groupsWithOwnAgent(workers, len(config.Binaries) == len(kopshook.Architectures()))
	for _, g := range keep {
		fmt.Fprintf(s.Err, console.WarningPrefix+"instance group %s keeps its own muster-agent, which takes precedence over the cluster's: its image differs, and so may its CPU architecture. "+
			"Update it with --instance-group %[1]s, or remove it with %s\n",
			path.Base(g.Key), shell.Command("muster uninstall --via kops %s --instance-group %s", o.Shell().Flags(), path.Base(g.Key)))
	}
	return append(update, p.Was.Spec), nil
}

// groupsWithOwnAgent returns the groups whose entries take precedence over the cluster's (v1.36.2:pkg/apis/nodeup/config.go:245).
// Those that can run the cluster's binary are to be updated. The others may have theirs for another CPU architecture.
func groupsWithOwnAgent(workers []store.Object, everyArchitecture bool) (update, keep []store.Object) {
	var own []store.Object
	all, withClusterAgent := map[string]bool{}, map[string]bool{}
	for _, g := range workers {
		all[platformOf(g)] = true
		if kopshook.AgentEntries().In(g.Data) {
			own = append(own, g)
		} else {
			withClusterAgent[platformOf(g)] = true
		}
	}
	for _, g := range own {
		if everyArchitecture || len(all) == 1 || withClusterAgent[platformOf(g)] {
			update = append(update, g)
		} else {
			keep = append(keep, g)
		}
	}
	return update, keep
}

// platformOf returns what decides a group's CPU architecture: its image, or the machine type for which kOps chooses one.
func platformOf(group store.Object) string {
	var doc groupDoc
	_ = spec.Decode(group.Data, &doc) // the cluster was parsed
	return cmp.Or(doc.Spec.Image, doc.Spec.MachineType)
}

func workerInstanceGroupObjects(c *store.Cluster, parsed *cluster.Cluster) (objects []store.Object) {
	for _, g := range parsed.GroupsOf(cluster.RoleNode) {
		if object, ok := c.Group(g.Name); ok {
			objects = append(objects, object)
		}
	}
	return objects
}
