package gossipcmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/disk/secretfile"
	"github.com/muster-dev/muster/internal/gossip"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

// gossipFlags are what all gossip commands share.
type gossipFlags struct {
	protocol   string
	cluster    string
	networks   []string
	file       string
	secretFile string
	at         []string
	timeout    time.Duration
	output     string
	via        string
	kubeconfig string
	context    string
}

// NewGossip returns the command muster gossip, which inspects and changes the records in a cluster's gossip mesh.
func NewGossip(s console.Streams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "gossip",
		Short: "Inspect and change the records in a cluster's gossip",
		Long: `These commands read and write the two gossip meshes of kOps's protokube: weave
(port 3999) and kops-memberlist (port 4000). Muster does not become a full
member of either mesh, so no node depends on it. A migration does not require
you to run these commands.

Gossip is deprecated: kOps ` + kops.FirstReleaseWithoutGossip.String() + ` does not support it.

` + console.ExitCodes,
	}
	cmd.AddCommand(newGossipInspect(s), newGossipWatch(s), newGossipPublish(s), newGossipWithdraw(s))
	return cmd
}

func (o *gossipFlags) addTo(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&o.protocol, "overlay", "", "gossip `protocol`: weave, kops-memberlist or both; "+
		"for one address, write PROTOCOL=HOST:PORT (default: weave on ports 3998 and 3999, kops-memberlist on 3993 and 4000; without a port, from the spec, else weave)")
	f.StringVar(&o.cluster, "cluster", "", "`name` of the cluster; records with other names are shown as not accepted (default: from the spec, else $KOPS_CLUSTER_NAME)")
	f.StringSliceVar(&o.networks, "network", nil, "`CIDR` that contains the cluster's addresses; repeatable (default: from the spec, else all private networks)")
	console.AddFileFlag(cmd, &o.file, "kOps `manifest` with the cluster's name, networks and gossipConfig, or - for standard input")
	f.StringVar(&o.secretFile, "secret-file", "", "`file` with the gossip secret of the weave mesh, mode 0600 (default: from the spec, else no secret)")
	f.StringSliceVar(&o.at, "at", nil, "`HOST[:PORT]` of a peer to connect to; repeatable")
	f.DurationVar(&o.timeout, "timeout", 20*time.Second, "timeout for reading a peer, and for confirming a write")
	f.StringVarP(&o.output, "output", "o", "", "output `format`: json")
	f.StringVar(&o.via, "via", "", "`kubernetes`: connect through the API server, by port-forwarding to hostNetwork pods; without an address, query all control-plane nodes")
	f.StringVar(&o.kubeconfig, "kubeconfig", "", "`file` for --via kubernetes (default: $KUBECONFIG, else ~/.kube/config)")
	f.StringVar(&o.context, "context", "", "`name` of the kubeconfig's context (default: its current one)")
}

// session is what a gossip command works on.
type session struct {
	expect  gossip.Expectations
	sides   []gossip.Connector
	unknown []gossip.Target // addresses whose gossip protocol is known only once they answer
	timeout time.Duration
	json    bool
	// listPeers resolves the names, or lists the nodes, once more. It is safe for concurrent use.
	listPeers func(context.Context) ([]gossip.Connector, error)
}

// newSession reads the flags and the spec, and resolves names or, with --via kubernetes, finds pods. It contacts no
// peer.
func (o *gossipFlags) newSession(ctx context.Context, s console.Streams, at []string) (session, error) {
	sc := session{timeout: o.timeout, json: o.output == "json"}
	if o.output != "" && o.output != "json" {
		return sc, console.Usagef("-o %q; want json", o.output)
	}
	if o.timeout <= 0 || o.timeout > time.Hour {
		return sc, console.Usagef("--timeout %v; want more than 0 and at most 1h", o.timeout)
	}
	spec, err := o.readSpecIfGiven(ctx, s)
	if err != nil {
		return sc, err
	}
	if sc.expect, err = o.expectedClusterAndNetworks(spec); err != nil {
		return sc, err
	}
	secret, err := o.readSecret(spec)
	if err != nil {
		return sc, err
	}
	sc.expect.Secret = len(secret) > 0
	at = append(slices.Clone(at), o.at...)
	var mu sync.Mutex
	sc.listPeers = func(ctx context.Context) ([]gossip.Connector, error) {
		mu.Lock()
		defer mu.Unlock()
		sides, _, err := o.findPeers(ctx, s, at, spec, secret)
		return sides, err
	}
	sc.sides, sc.unknown, err = o.findPeers(ctx, s, at, spec, secret)
	return sc, err
}

// findPeers returns the peers to connect to, by mesh, and those whose mesh is unknown.
func (o *gossipFlags) findPeers(ctx context.Context, s console.Streams, at []string, spec *cluster.Cluster, secret []byte) (sides []gossip.Connector, unknown []gossip.Target, err error) {
	dial, at, err := o.dialerAndPeers(ctx, s, at)
	if err != nil {
		return nil, nil, err
	}
	if len(at) == 0 {
		return nil, nil, console.Usagef("no peer to query; pass the HOST[:PORT] of a node that gossips")
	}
	found := make(map[gossip.Mesh][]netip.AddrPort)
	for _, text := range at {
		if err := o.resolvePeer(ctx, text, spec, found); err != nil {
			return nil, nil, err
		}
	}
	weave := gossip.NewConnector(gossip.Weave, found[gossip.Weave], secret, dial)
	memberlist := gossip.NewConnector(gossip.Memberlist, found[gossip.Memberlist], secret, dial)
	for _, side := range []gossip.Connector{weave, memberlist} {
		if len(side.Seeds) > 0 {
			sides = append(sides, side)
		}
	}

	either := gossip.EitherReader{Weave: weave.Reader, Memberlist: memberlist.Reader}
	for _, a := range found[anyMesh] {
		unknown = append(unknown, gossip.Target{Addr: a, Reader: either})
	}
	return sides, unknown, nil
}

// anyMesh stands for whichever mesh answers.
const anyMesh gossip.Mesh = ""

// newPersistentSession is newSession for commands that stay connected, and so must know each peer's mesh in advance.
func (o *gossipFlags) newPersistentSession(ctx context.Context, s console.Streams, at []string) (session, error) {
	sc, err := o.newSession(ctx, s, at)
	if err == nil && len(sc.unknown) > 0 {
		err = console.Usagef("%s: port %d is not one of kOps's gossip ports; choose the protocol, as in weave=%s, or with --overlay", sc.unknown[0].Addr, sc.unknown[0].Addr.Port(), sc.unknown[0].Addr)
	}
	return sc, err
}

func (o *gossipFlags) readSpecIfGiven(ctx context.Context, s console.Streams) (*cluster.Cluster, error) {
	if o.file == "" {
		return nil, nil
	}
	m, err := s.ReadManifest(ctx, o.file)
	return m.Spec, err
}

func (o *gossipFlags) expectedClusterAndNetworks(spec *cluster.Cluster) (gossip.Expectations, error) {
	var e gossip.Expectations
	name := strings.TrimSuffix(o.cluster, ".")
	switch {
	case spec != nil && name != "" && name != spec.Name:
		return e, console.Usagef("--cluster is %q, but %s is the spec of %q; pass only one of them", name, o.file, spec.Name)
	case spec != nil:
		name = spec.Name
	case name == "":
		name = os.Getenv("KOPS_CLUSTER_NAME")
	}
	if name == "" {
		return e, console.Usagef("no cluster; pass --cluster NAME, or its spec with -f")
	}
	if name != strings.ToLower(name) || strings.ContainsAny(name, " /:,_*") {
		return e, console.Usagef("--cluster %q is not a cluster name such as atlas.k8s.local", name)
	}
	e.Cluster = name
	for _, text := range o.networks {
		p, err := netip.ParsePrefix(text)
		if err != nil {
			return e, console.Usagef("--network %q is not a CIDR such as 10.0.0.0/16", text)
		}
		e.Networks = append(e.Networks, p.Masked())
	}
	if spec != nil && len(e.Networks) == 0 {
		e.Networks = append(e.Networks, spec.NetworkCIDRs...)
		for _, subnet := range spec.Subnets {
			if subnet.CIDR.IsValid() {
				e.Networks = append(e.Networks, subnet.CIDR)
			}
		}
	}
	return e, nil
}

// maxSecret bounds a secret's file, in bytes.
const maxSecret = 4096

// readSecret returns the password of the weave mesh; kops-memberlist has none.
func (o *gossipFlags) readSecret(spec *cluster.Cluster) ([]byte, error) {
	if o.secretFile != "" {
		data, err := secretfile.Read(o.secretFile, maxSecret)
		if err != nil {
			return nil, console.Usagef("--secret-file: %w", err)
		}
		// Editors and echo end a file with a line feed; kOps's secret has none.
		return bytes.TrimRight(data, "\r\n"), nil
	}
	for _, g := range gossip.ConfiguredMeshes(spec) {
		if g.Mesh == gossip.Weave {
			return []byte(g.Config.Secret.Reveal()), nil
		}
	}
	return nil, nil
}

func printUnreachablePeers(s console.Streams, failed []gossip.Failure) {
	for _, f := range failed {
		fmt.Fprintf(s.Err, "continuing without %s: %v\n", f.Addr, f.Err)
	}
}

// printDeprecation says on standard error that gossip ends, and what to type next.
func printDeprecation(s console.Streams, o gossipFlags) {
	file := cmp.Or(o.file, "cluster.yaml")
	fmt.Fprintf(s.Err, "gossip is deprecated: kOps %s does not support it, so migrate with kOps %s\n%s",
		kops.FirstReleaseWithoutGossip, kops.MigrationRelease, console.Next(shell.Command("muster rehearse -f %s --to none", file)))
}

// unsafeToRefusal wraps a [gossip.UnsafeError] in a [console.Refusal], for its exit code. Other errors pass through.
func unsafeToRefusal(err error) error {
	if errors.As(err, new(*gossip.UnsafeError)) {
		return console.Refusal{Err: err}
	}
	return err
}
