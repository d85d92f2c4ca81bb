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
	"github.com/muster-dev/muster/internal/migrate/kopshook"
)

// A manifestChange returns the new manifest of the cluster or an instance group.
type manifestChange func(store.Object) ([]byte, error)

type installOptions struct {
	statestore.Flags
	via       string
	program   string
	url       string
	sha256    string
	mirror    string
	servers   []string
	cloudInit bool
	groups    []string
	yes       bool
}

func (o *installOptions) addTo(cmd *cobra.Command) {
	o.Flags.AddTo(cmd)
	f := cmd.Flags()
	f.StringVar(&o.via, "via", "", "`kops`: by fileAssets and hooks in the spec, which nodeup carries out on each node")
	f.StringSliceVar(&o.groups, "instance-group", nil, "this instance `group` alone, such as a canary; once for each (default: the cluster's spec, for all workers)")
	f.BoolVar(&o.yes, "yes", false, "write it without asking")
}

// NewInstall returns muster install.
func NewInstall(s console.Streams) *cobra.Command {
	var o installOptions
	cmd := &cobra.Command{
		Use:   "install --via kops --program NAME [--name CLUSTER]",
		Short: "Put muster-agent or muster-peer on the nodes of a kOps cluster",
		Long: `Install writes two fileAssets and a hook into the cluster's spec, or into single
instance groups with --instance-group. Every worker that is made from then on
fetches the program, runs it only if it has the expected SHA-256, and starts it
before the kubelet. Shown as a diff first; nothing is written without --yes or a y
on the terminal, and only if uninstall is proven to give back the spec byte for byte.

A released muster has the checksums of its release's binaries, and each node
downloads the one for its CPU architecture: from the release, or from --mirror.
For any other binary, and with a muster built from source, pass --url and --sha256.
That binary is for one architecture; install groups that differ one by one.

No secret is written and no node enrols: the agent takes over the addresses that
kOps put into the node's hosts file, and any --server, and checks each by the
cluster's own CA. From then on the hosts file lists those that answer first, and the
kubelet's connections to one that is down are reset, so that it dials another.
127.0.0.1:7443 balances over them for programs that you point there. The agent changes
nothing until it has found kOps's addresses, and a node where it cannot be fetched
or started works as it did before.

This is for clusters whose workers get addresses from kOps: topology none or hybrid.
With none and no spec.api.loadBalancer kOps has none to give. There each --server
is an address that the control plane keeps, and every group gets a boothook as well
(spec.additionalUserData), which writes them into the hosts file before nodeup asks
for kops-controller; a group with an entry of yours that does that keeps it. Groups
with Flatcar's images are refused: their nodes do not come up with one.

In kOps a group's entries take precedence over the cluster's. An install for the
cluster therefore updates them too, unless you pass --url and the group's image
suggests another architecture. Your own hook or file asset with one of Muster's
names is refused.

All that is muster-agent. --program muster-peer is for clusters that still gossip:
each new node runs muster-peer takeover, and keeps protokube if that fails. One run
writes one instance group: the one named, or else the next that lacks it. Workers
come first, the control plane last.

` + console.ExitCodes,
		Example: "  muster install --via kops --name atlas.k8s.local --program muster-agent \\\n" +
			"    --instance-group nodes-us-east-1a\n" +
			"  muster install --via kops --name atlas.k8s.local --program muster-peer \\\n" +
			"    --url https://downloads.example.com/muster-peer-linux-amd64 --sha256 HASH",
		Args: console.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			config, err := o.config(release.Current())
			if err != nil {
				return err
			}
			if o.program == release.Peer {
				return runInstallPeer(cmd.Context(), s, o, config)
			}
			return runInstallAgent(cmd.Context(), s, o, config)
		},
	}
	o.addTo(cmd)
	f := cmd.Flags()
	f.StringVar(&o.program, "program", "", "the program's `name`, muster-agent or muster-peer; a URL here is short for muster-agent with that --url")
	f.StringVar(&o.url, "url", "", "`URL` of the binary for the nodes' architecture, without user or query (default: this release's)")
	f.StringVar(&o.sha256, "sha256", "", "`hash` of the binary at --url, as sha256sum prints it")
	f.StringVar(&o.mirror, "mirror", "", "`URL` of a directory with a copy of this release's node binaries")
	f.StringSliceVar(&o.servers, "server", nil, "`address` of a control-plane node that workers reach on ports 443 and 3988, as a way beside kOps's; once for each")
	f.BoolVar(&o.cloudInit, "cloud-init", false, "cloud-init sets up the groups' images, where their names do not tell: none is Flatcar")
	return cmd
}

// NewUninstall returns muster uninstall.
func NewUninstall(s console.Streams) *cobra.Command {
	var o installOptions
	cmd := &cobra.Command{
		Use:   "uninstall --via kops [--name CLUSTER]",
		Short: "Take muster-agent and muster-peer out of a kOps cluster's spec",
		Long: `Uninstall takes out of the spec what install put there, and no other byte: of the
cluster's spec and every instance group, or of single groups with
--instance-group. Workers keep muster-agent until they are replaced; one that
loses it keeps the hosts file as it is, and kOps writes its own again at the next
boot. Nodes keep muster-peer until they are replaced or run muster-peer release.

` + console.ExitCodes,
		Example: "  muster uninstall --via kops --name atlas.k8s.local",
		Args:    console.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return runUninstall(cmd.Context(), s, o) },
	}
	o.addTo(cmd)
	return cmd
}

func (o *installOptions) config(r release.Release) (c kopshook.Config, err error) {
	c = kopshook.Config{Cluster: o.Name, CloudInit: o.cloudInit}
	named, ownBinary := o.program == release.Agent || o.program == release.Peer, o.url != "" || o.sha256 != ""
	switch {
	case o.program == "":
		return c, console.Usagef("no program; pass --program %s or --program %s", release.Agent, release.Peer)
	case !named && o.url != "":
		return c, console.Usagef("--url needs --program %s or --program %s", release.Agent, release.Peer)
	case o.mirror != "" && (ownBinary || !named):
		return c, console.Usagef("--mirror is for this release's binaries; pass it with --program %s or --program %s, and without --url and --sha256",
			release.Agent, release.Peer)
	case named && o.url == "" && o.sha256 != "":
		return c, console.Usagef("--sha256 needs --url, where nodes download that binary")
	case named && !ownBinary:
		if c.Binaries, err = releasedBinaries(r, o.program, o.mirror); err != nil {
			return c, err
		}
	default: // a URL in --program is short for muster-agent with that --url
		c.URL, c.SHA256 = cmp.Or(o.url, o.program), strings.ToLower(o.sha256)
	}
	for _, text := range o.servers {
		addr, err := netip.ParseAddr(text)
		if err != nil {
			return c, console.Usagef("--server %q is no address; give one without a port, such as 172.20.0.10", text)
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

// read returns the cluster, and a proposal that changes nothing of it yet.
func (o *installOptions) read(ctx context.Context, s console.Streams) (p statestore.Proposal, parsed *cluster.Cluster, err error) {
	if o.via != "kops" {
		return p, nil, console.Usagef("--via %q; want kops, the one way there is", o.via)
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
	return statestore.Proposal{Store: st, Was: was, Now: was}, parsed, nil
}

// runUninstall removes Muster's entries from the named instance groups, or else from the cluster's spec and every group.
func runUninstall(ctx context.Context, s console.Streams, o installOptions) error {
	p, parsed, err := o.read(ctx, s)
	if err != nil {
		return err
	}
	objects, err := o.namedGroups(p.Was)
	if err != nil {
		return err
	}
	if len(objects) == 0 {
		objects = append(slices.Clone(p.Was.Groups), p.Was.Spec)
	}
	next := o.nextRollingUpdate()
	if needsBoothook(parsed) {
		next = fmt.Sprintf("before kops update cluster --name %s, change the topology or add spec.api.loadBalancer: without either kOps has no address of the API for new workers, and none would join", o.Name)
	}
	return o.write(ctx, s, p, objects, func(object store.Object) ([]byte, error) {
		entries := slices.Concat(kopshook.AgentEntries(), kopshook.PeerEntries())
		if own, ok := errors.AsType[*kopshook.ConflictError](entries.Conflict(object.Data)); ok {
			fmt.Fprintf(s.Err, "note: %s: entry %q of spec.%s stays, because muster did not write it\n", store.Where(p.Store, object.Key), own.Name, own.List)
		}
		without, err := kopshook.UninstallPeer(object.Data)
		if err != nil {
			return nil, err
		}
		return kopshook.Uninstall(without)
	}, next)
}

// write shows the change of each object and, if it is agreed to, writes it and says what comes next.
func (o *installOptions) write(ctx context.Context, s console.Streams, p statestore.Proposal, objects []store.Object, change manifestChange, next string) error {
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

func (o *installOptions) nextRollingUpdate() string {
	return fmt.Sprintf("kops update cluster --name %s --yes, then replace the workers one group after the other (kops rolling-update cluster)", o.Name)
}

// namedGroups returns the objects of --instance-group.
func (o *installOptions) namedGroups(c *store.Cluster) (objects []store.Object, err error) {
	for _, name := range o.groups {
		g, ok := c.Group(name)
		if !ok {
			return nil, noGroup(c, name)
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
