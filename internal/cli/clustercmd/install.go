package clustercmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/release"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan/kopshook"
	"github.com/muster-dev/muster/internal/migrate/verdict"
	"github.com/muster-dev/muster/internal/shell"
)

// A manifestChange returns the new manifest of the cluster or an instance group.
type manifestChange func(store.Object) ([]byte, error)

type installOptions struct {
	statestore.Flags
	via       string
	binary    string
	url       string
	sha256    string
	mirror    string
	servers   []string
	cloudInit bool
	groups    []string
	yes       bool
	// kopsBinary is the kOps of the printed commands. readCluster sets it.
	kopsBinary string
}

func (o *installOptions) addTo(cmd *cobra.Command) {
	o.Flags.AddTo(cmd)
	f := cmd.Flags()
	f.StringVar(&o.via, "via", "", "must be `kops`: use the spec's fileAssets and hooks, which nodeup applies on each node")
	f.StringSliceVar(&o.groups, "instance-group", nil, "change only this instance `group`; repeatable")
	f.BoolVar(&o.yes, "yes", false, "write the change without asking")
}

// NewInstall returns the command muster install, which adds muster-agent or muster-peer to a kOps cluster's spec.
func NewInstall(s console.Streams) *cobra.Command {
	var o installOptions
	cmd := &cobra.Command{
		Use:   "install --via kops --program NAME [--name CLUSTER]",
		Short: "Add muster-agent or muster-peer to a kOps cluster's spec",
		Long: `Install adds two file assets and a hook to the spec, so that new nodes download
muster-agent or muster-peer, verify its SHA-256, and run it. A migration with a
load balancer does not need this command. It shows a diff, and writes it only if
you confirm or pass --yes. muster uninstall restores the spec byte for byte.

A released muster has the checksums of its release's binaries. Each node
downloads the one for its CPU architecture, from the release or from --mirror.
For any other binary, and with a muster built from source, pass --url and
--sha256. That binary is for one architecture, so with mixed architectures,
install one instance group at a time.

--program muster-agent is for workers in DNS mode None or hybrid. It goes into
the cluster spec, for all workers, unless you pass --instance-group. The agent
starts before the kubelet, with the API addresses that kOps wrote to the hosts
file and any --server, and verifies them against the cluster's CA. When an
address fails, the agent lists it last in the hosts file and resets connections
to it, so that the kubelet reconnects to another. It also runs a load balancer
on 127.0.0.1:7443, for clients that you point there. No secret is written. If
the agent cannot be downloaded or started, the node works as it did before.

In DNS mode None without spec.api.loadBalancer, kOps has no API addresses for
workers, so pass fixed control-plane addresses with --server. Each worker
instance group then also gets a boothook (spec.additionalUserData), which writes
them to the hosts file before nodeup needs them. If one of your own entries
already does that, it is kept instead. Flatcar images are refused, because their
nodes do not come up with a boothook.

In kOps, an instance group's entries override the cluster's. A cluster-wide
install therefore updates them too, unless you pass --url and the instance
group's image suggests another architecture. If one of your hooks or file assets
has the same name as one of Muster's, the command changes nothing.

--program muster-peer is for clusters that still use gossip. Each new node runs
muster-peer takeover, and keeps protokube if that fails. The command changes one
instance group at a time: the one that you pass, or else the next one without
muster-peer. Workers come first, and the control plane last.

` + console.ExitCodes,
		Example: "  muster install --via kops --name atlas.k8s.local --program muster-agent \\\n" +
			"    --instance-group nodes-us-east-1a\n" +
			"  muster install --via kops --name atlas.k8s.local --program muster-peer \\\n" +
			"    --url https://example.com/muster-peer-linux-amd64 --sha256 HASH",
		Args: console.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			config, err := o.config(release.Current())
			if err != nil {
				return err
			}
			if o.binary == release.Peer {
				return runInstallPeer(cmd.Context(), s, o, config)
			}
			return runInstallAgent(cmd.Context(), s, o, config)
		},
	}
	o.addTo(cmd)
	f := cmd.Flags()
	f.StringVar(&o.binary, "program", "", "`name` of the binary to install, muster-agent or muster-peer; a URL here is short for --program muster-agent --url URL")
	f.StringVar(&o.url, "url", "", "`URL` of the binary for the nodes' architecture, without credentials or a query (default: this release's)")
	f.StringVar(&o.sha256, "sha256", "", "`hash` of the binary at --url, as sha256sum prints it")
	f.StringVar(&o.mirror, "mirror", "", "`URL` of a directory with a copy of this release's node binaries")
	f.StringSliceVar(&o.servers, "server", nil, "additional `address` at which workers reach the control plane on ports 443 and 3988; repeatable")
	f.BoolVar(&o.cloudInit, "cloud-init", false, "confirm that images which Muster cannot identify use cloud-init, and are not Flatcar")
	console.GroupFlags(cmd, "Cluster", "name", "state", "via", "instance-group", "yes")
	console.GroupFlags(cmd, "Binary", "program", "mirror", "url", "sha256")
	return cmd
}

// NewUninstall returns the command muster uninstall, which removes muster-agent and muster-peer from a cluster's spec.
func NewUninstall(s console.Streams) *cobra.Command {
	var o installOptions
	cmd := &cobra.Command{
		Use:   "uninstall --via kops [--name CLUSTER]",
		Short: "Remove muster-agent and muster-peer from a kOps cluster's spec",
		Long: `Uninstall removes what muster install added, and changes nothing else. It covers
the cluster spec and all instance groups, or only those in --instance-group.

Workers keep muster-agent until they are replaced. If the agent stops, the hosts
file keeps its entries, and kOps rewrites them at the next boot. Nodes keep
muster-peer until they are replaced, or until you run muster-peer release.

` + console.ExitCodes,
		Example: "  muster uninstall --via kops --name atlas.k8s.local",
		Args:    console.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return runUninstall(cmd.Context(), s, o) },
	}
	o.addTo(cmd)
	return cmd
}

// config validates the flags, and returns the settings of the kOps hook that installs a binary, by default from r.
func (o *installOptions) config(r release.Release) (c kopshook.Config, err error) {
	c = kopshook.Config{Cluster: o.Name, CloudInit: o.cloudInit}
	named, ownBinary := o.binary == release.Agent || o.binary == release.Peer, o.url != "" || o.sha256 != ""
	switch {
	case o.binary == "":
		return c, console.Usagef("no binary chosen; pass --program %s or --program %s", release.Agent, release.Peer)
	case !named && o.url != "":
		return c, console.Usagef("--url needs --program %s or --program %s", release.Agent, release.Peer)
	case o.mirror != "" && (ownBinary || !named):
		return c, console.Usagef("--mirror is for this release's binaries; pass it with --program %s or --program %s, and without --url and --sha256",
			release.Agent, release.Peer)
	case named && o.url == "" && o.sha256 != "":
		return c, console.Usagef("--sha256 needs --url, where nodes download that binary")
	case named && !ownBinary:
		if c.Binaries, err = releasedBinaries(r, o.binary, o.mirror); err != nil {
			return c, err
		}
	default: // a URL in --program is short for muster-agent with that --url
		c.URL, c.SHA256 = cmp.Or(o.url, o.binary), strings.ToLower(o.sha256)
	}
	for _, text := range o.servers {
		addr, err := netip.ParseAddr(text)
		if err != nil {
			return c, console.Usagef("--server %q is not an IP address; pass one without a port, such as 172.20.0.10", text)
		}
		c.Servers = append(c.Servers, addr)
	}
	if err := c.Validate(); err != nil {
		return c, console.Usagef("%w", console.FirstError(err))
	}
	return c, nil
}

// releasedBinaries returns a release's downloads of a node binary, or an error that says which flags to pass instead.
func releasedBinaries(r release.Release, binary, mirror string) ([]kopshook.Binary, error) {
	binaries, err := r.Binaries(binary, mirror)
	switch {
	case errors.Is(err, release.ErrSnapshot):
		return nil, console.Usagef("%w; serve its dist directory to the nodes, and pass that URL with --mirror", err)
	case err != nil:
		return nil, console.Usagef("%w; --program %s needs --url and --sha256, or a muster from %s/releases", err, binary, release.Repository)
	}
	return binaries, nil
}

// readCluster reads the cluster from the state store. It returns an empty set of pending writes, and the parsed spec.
func (o *installOptions) readCluster(ctx context.Context, s console.Streams) (p statestore.Proposal, parsed *cluster.Cluster, err error) {
	if o.via != "kops" {
		return p, nil, console.Usagef("--via %q; want kops", o.via)
	}
	if err := o.RequireName(); err != nil {
		return p, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, statestore.Timeout)
	defer cancel()
	st, was, err := o.Read(ctx, s)
	if err != nil {
		return p, nil, err
	}
	if parsed, err = was.Parse(); err != nil {
		return p, nil, console.FirstError(err)
	}
	if kops.IsInGossipZone(parsed.Name) && !parsed.UsesNoneDNS() { // a later kOps would change the DNS mode, or refuse it
		o.kopsBinary = verdict.KopsOfCluster(ctx, was.KopsVersion)
	}
	return statestore.Proposal{Store: st, Was: was, Now: was}, parsed, nil
}

// runUninstall removes Muster's entries from the named instance groups, or else from the cluster's spec and every group.
func runUninstall(ctx context.Context, s console.Streams, o installOptions) error {
	p, parsed, err := o.readCluster(ctx, s)
	if err != nil {
		return err
	}
	objects, err := o.instanceGroupsNamedByFlag(p.Was)
	if err != nil {
		return err
	}
	if len(objects) == 0 {
		objects = append(slices.Clone(p.Was.Groups), p.Was.Spec)
	}
	next := o.rollingUpdateAdvice(p)
	if needsBoothook(parsed) {
		next = fmt.Sprintf("change the DNS mode or add spec.api.loadBalancer, or new workers get no API address and cannot join; only then run %s", o.shellFor(p).KopsUpdate())
	}
	return o.confirmAndWrite(ctx, s, p, objects, func(object store.Object) ([]byte, error) {
		entries := slices.Concat(kopshook.AgentEntries(), kopshook.PeerEntries())
		if own, ok := errors.AsType[*kopshook.ConflictError](entries.Conflict(object.Data)); ok {
			fmt.Fprintf(s.Err, "note: %s: entry %q of spec.%s was kept, because muster did not write it\n", store.Where(p.Store, object.Key), own.Name, own.List)
		}
		without, err := kopshook.UninstallPeer(object.Data)
		if err != nil {
			return nil, err
		}
		return kopshook.Uninstall(without)
	}, next)
}

// confirmAndWrite shows the change of each object and, if the user confirms, writes it and prints the next step.
func (o *installOptions) confirmAndWrite(ctx context.Context, s console.Streams, p statestore.Proposal, objects []store.Object, change manifestChange, next string) error {
	changes := false
	for _, old := range objects {
		data, err := change(old)
		if err != nil {
			return console.Usagef("%s: %w", store.Where(p.Store, old.Key), err)
		}
		p.Now = p.Now.With(store.Object{Key: old.Key, Data: data})
		p.Writes = append(p.Writes, store.Write{Old: old, Data: data})
		changes = changes || !bytes.Equal(old.Data, data)
	}
	if _, err := p.Check(); err != nil {
		return err
	}
	settled, err := p.Apply(ctx, s, o.yes)
	if settled && changes && err == nil {
		fmt.Fprintf(s.Err, "next: %s\n", next)
	}
	return err
}

// shellFor returns how printed commands reach a cluster, with the lifecycle overrides that it needs.
func (o *installOptions) shellFor(p statestore.Proposal) shell.Target {
	spec, _ := cluster.ParseKopsSpec(p.Was.Manifest()) // readCluster has parsed it
	return spec.WithOverrides(o.Shell().WithKops(o.kopsBinary))
}

func (o *installOptions) rollingUpdateAdvice(p statestore.Proposal) string {
	return fmt.Sprintf("%s, then replace the workers one instance group at a time (kops rolling-update cluster)", o.shellFor(p).KopsUpdate().Add("--yes"))
}

func (o *installOptions) instanceGroupsNamedByFlag(c *store.Cluster) (objects []store.Object, err error) {
	for _, name := range o.groups {
		g, ok := c.Group(name)
		if !ok {
			return nil, unknownGroupError(c, name)
		}
		objects = append(objects, g)
	}
	return objects, nil
}

// refuseConflicts refuses entries of the user's in manifests that the install does not change, but that apply to the same nodes:
// kOps would install either those or Muster's.
func refuseConflicts(st store.Store, entries kopshook.Entries, role cluster.Role, others ...store.Object) error {
	for _, other := range others {
		if err := entries.ConflictOnNodes(other.Data, role); err != nil {
			return console.Usagef("%s: %w", store.Where(st, other.Key), err)
		}
	}
	return nil
}
