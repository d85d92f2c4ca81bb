package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/manifest"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

type createOptions struct {
	statestore.Flags
	manifest.Config
	cloud, loadBalancer string
	network             string
	access              []string
	dns                 string
	set                 []string
	yes                 bool
}

// NewCreate returns the command muster create, which writes the spec of a new cluster in DNS mode None.
func NewCreate(s console.Streams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create cluster",
		Short: "Create the spec of a new cluster in DNS mode None",
	}
	var o createOptions
	sub := &cobra.Command{
		Use:   "cluster NAME --cloud CLOUD --zones ZONES --kubernetes-version VERSION",
		Short: "Create the spec of a new cluster",
		Long: `Create writes a Cluster and its InstanceGroups to the state store. The cluster
has DNS mode None, which allows any name, including one in .k8s.local. Gossip is
refused, because kOps 1.37 does not support it.

Without --yes, the command only prints the manifest. Use --set for fields that
have no flag. To build the cluster afterwards, run kops update cluster --yes.

` + console.ExitCodes,
		Example: "  muster create cluster atlas.k8s.local --cloud aws --zones us-east-1a,us-east-1b --kubernetes-version 1.34.2",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.ParseName(cmd, args); err != nil {
				return err
			}
			return createClusterSpec(cmd.Context(), s, o)
		},
	}
	o.AddTo(sub)
	f := sub.Flags()
	f.StringVar(&o.cloud, "cloud", "", "`cloud`: aws, azure, digitalocean, gce, hetzner, linode, metal, openstack or scaleway")
	f.StringSliceVar(&o.Zones, "zones", nil, "`zones` in one region; each gets a subnet")
	f.StringVar(&o.KubernetesVersion, "kubernetes-version", "", "Kubernetes `version`")
	f.IntVar(&o.ControlPlaneCount, "control-plane-count", 1, "number of control-plane `nodes`: 1, 3, 5 or 7")
	f.IntVar(&o.NodeCount, "node-count", 2, "number of `workers`")
	f.StringVar(&o.ControlPlaneSize, "control-plane-size", "", "machine `type` of the control plane (default: kOps's choice)")
	f.StringVar(&o.NodeSize, "node-size", "", "machine `type` of the workers (default: kOps's choice)")
	f.StringVar(&o.Image, "image", "", "`image` of all nodes (default: kOps's choice)")
	f.StringVar(&o.network, "network-cidr", "", "the cluster's `network` (default 172.20.0.0/16, on clouds that need one)")
	f.StringSliceVar(&o.access, "admin-access", nil, "`networks` that are allowed to reach the API and SSH (default: all)")
	f.StringVar(&o.loadBalancer, "api-loadbalancer-type", "public", "`type` of the API load balancer: public or internal")
	f.StringVar(&o.Project, "project", "", "GCE `project`")
	f.StringVar(&o.dns, "dns", "none", "DNS `mode`; only none is supported")
	f.StringArrayVar(&o.set, "set", nil, "set a field of the Cluster, as `PATH=VALUE`; repeatable")
	f.BoolVar(&o.yes, "yes", false, "write the spec to the state store")
	console.GroupFlags(sub, "Cluster", "name", "state", "cloud", "zones", "kubernetes-version", "project", "set", "yes")
	console.GroupFlags(sub, "Nodes", "control-plane-count", "control-plane-size", "node-count", "node-size", "image")
	console.GroupFlags(sub, "Network", "network-cidr", "admin-access", "api-loadbalancer-type", "dns")
	cmd.AddCommand(sub)
	return cmd
}

// config parses the flags into the settings of a new cluster's manifest, except for its state store.
func (o createOptions) config() (manifest.Config, error) {
	c := o.Config
	c.Name, c.Cloud = o.Flags.Name, cluster.Cloud(o.cloud)
	switch dns := strings.ToLower(o.dns); {
	case dns == "none" || dns == "":
	case dns == "gossip" || (dns == "public" || dns == "private") && cluster.IsGossipName(o.Flags.Name):
		return c, console.Refusef("--dns %s would make %q a gossip cluster, which kOps %s does not support; "+
			"omit --dns: in DNS mode None a cluster can have any name, including one in .k8s.local", o.dns, o.Flags.Name, kops.FirstReleaseWithoutGossip)
	case dns == "public" || dns == "private":
		return c, console.Usagef("--dns %s: muster creates clusters only in DNS mode None; omit --dns, or use kops create cluster", o.dns)
	default:
		return c, console.Usagef("--dns %q; want none", o.dns)
	}
	switch strings.ToLower(o.loadBalancer) {
	case "public":
		c.LoadBalancer = cluster.LoadBalancerPublic
	case "internal":
		c.LoadBalancer = cluster.LoadBalancerInternal
	default:
		return c, console.Usagef("--api-loadbalancer-type %q; want public or internal", o.loadBalancer)
	}
	if o.network != "" {
		network, err := netip.ParsePrefix(o.network)
		if err != nil {
			return c, console.Usagef("--network-cidr %q is not a CIDR such as 172.20.0.0/16", o.network)
		}
		c.Network = network
	}
	for _, text := range o.access {
		p, err := netip.ParsePrefix(text)
		if err != nil || p != p.Masked() {
			return c, console.Usagef("--admin-access %q is not a CIDR such as 192.0.2.0/24", text)
		}
		c.Access = append(c.Access, p)
	}
	return c, nil
}

func createClusterSpec(ctx context.Context, s console.Streams, o createOptions) error {
	changes, err := parseSetFlags(o.set)
	if err != nil {
		return err
	}
	// Invalid flags are reported before a state store is opened.
	c, err := o.config()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, statestore.Timeout)
	defer cancel()
	st, err := o.Open(ctx, s)
	if err != nil {
		return err
	}
	c.StateStore = st.URL()
	m, err := manifest.New(c)
	if err != nil {
		return console.Usagef("create %s: %w", o.Flags.Name, console.FirstError(err))
	}
	data, err := spec.Edit(m.Cluster.Data, changes...)
	if err != nil {
		return console.Usagef("--set: %w", err)
	}
	switch _, err := store.Read(ctx, st, o.Flags.Name); {
	case err == nil:
		return console.Usagef("%s: cluster %q already exists; to change it, use muster edit", st.URL(), o.Flags.Name)
	case !errors.Is(err, store.ErrNotFound):
		return err
	}
	p, err := proposeNew(ctx, st, o.Flags.Name, data, m.Groups)
	if err != nil {
		return err
	}
	parsed, err := p.Check()
	if err != nil {
		return err
	}
	for _, f := range parsed.Refusals(cluster.None, kops.MigrationRelease) {
		fmt.Fprintf(s.Err, "note: %s\n", f)
	}
	if !o.yes {
		_, err := s.Out.Write(p.Now.Manifest())
		fmt.Fprintln(s.Err, "nothing written; repeat with --yes to write it")
		return err
	}
	if err := store.WriteAll(ctx, st, p.Writes); err != nil {
		return err
	}
	fmt.Fprintf(s.Out, "wrote %s: 1 cluster, %s\n", store.Where(st, o.Flags.Name), humanize.Count(len(m.Groups), "instance group"))
	fmt.Fprint(s.Out, console.Next(shell.Target{Name: o.Flags.Name, State: st.URL()}.Kops("update cluster").Add("--yes")))
	return nil
}

// proposeNew returns, without applying them, the state store writes that create a cluster, instance groups first: it
// exists once its spec does. Groups that a killed writer left are overwritten; others would become part of the cluster,
// and are an error.
func proposeNew(ctx context.Context, st store.Store, name string, spec []byte, groups []manifest.Document) (statestore.Proposal, error) {
	layout := store.Paths(name)
	config := store.Object{Key: layout.Config(), Data: spec}
	p := statestore.Proposal{Store: st, Now: store.Draft(st, name, config)}
	left, err := store.Groups(ctx, st, name)
	if err != nil {
		return p, err
	}
	for _, g := range groups {
		old := store.Object{Key: layout.Group(g.Name)}
		if i := slices.IndexFunc(left, func(o store.Object) bool { return o.Key == old.Key }); i >= 0 {
			old = left[i]
			left = slices.Delete(left, i, i+1)
		}
		p.Now = p.Now.With(store.Object{Key: old.Key, Data: g.Data})
		p.Writes = append(p.Writes, store.Write{Old: old, Data: g.Data})
	}
	if len(left) > 0 {
		return p, console.Usagef("%s: this instance group is left over from a cluster that has no spec; remove it, or choose another cluster name", store.Where(st, left[0].Key))
	}
	p.Writes = append(p.Writes, store.Write{Old: store.Object{Key: config.Key}, Data: spec})
	return p, nil
}
