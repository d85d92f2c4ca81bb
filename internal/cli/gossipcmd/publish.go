package gossipcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/gossip"
	"github.com/muster-dev/muster/internal/humanize"
)

type publishOptions struct {
	gossipFlags
	yes       bool
	checkPort uint16
	noCheck   string
	republish bool
	duration  time.Duration
	force     bool // withdraw only
}

func newGossipPublish(s console.Streams) *cobra.Command {
	var o publishOptions
	cmd := &cobra.Command{
		Use:   "publish NAME ADDRESS... --at HOST[:PORT] --cluster NAME [--yes]",
		Short: "Publish a record to a cluster's gossip",
		Long: `Publish sets the addresses of one of the cluster's names in gossip. For example,
point api.internal at the load balancer, so that workers that still use gossip
are not affected when control-plane nodes change. Without --yes, the command
only shows what would change. After a write, it confirms that other peers have
the record.

It refuses (exit 4) a name that is not the cluster's, an empty list, an address
outside the cluster's networks, and an address that does not complete a TLS
handshake with a certificate for the name (on port 443, or 3988 for
kops-controller). If only the nodes can reach the address, pass --no-check.

dns-controller overwrites the record when its pods change or it restarts. With
--hold, the command keeps running, reports each such change, and restores the
record. It backs off if the other writer persists, and pauses while your
addresses do not respond.

To undo a published record, stop any publish --hold and restart dns-controller.
The name keeps an address throughout:

  kubectl -n kube-system rollout restart deployment dns-controller

` + console.ExitCodes,
		Example: `  muster gossip publish api.internal.atlas.k8s.local 172.20.9.9 --at 172.20.0.4,172.20.0.5 -f cluster.yaml
  muster gossip publish api.internal.atlas.k8s.local 172.20.9.9 --at 172.20.0.4 -f cluster.yaml --hold --yes`,
		RunE: func(cmd *cobra.Command, args []string) error { return runPublish(cmd.Context(), s, o, args) },
	}
	o.addTo(cmd)
	f := cmd.Flags()
	f.BoolVar(&o.yes, "yes", false, "write the change")
	f.Uint16Var(&o.checkPort, "check-port", 0, "`port` on which to check the addresses (default: 443, or 3988 for kops-controller)")
	f.StringVar(&o.noCheck, "no-check", "", "do not check the addresses; the `reason` is printed with the result")
	f.BoolVar(&o.republish, "hold", false, "keep running, and publish the record again whenever another writer replaces it")
	f.DurationVar(&o.duration, "for", 0, "how long --hold keeps running (default: until interrupted)")
	return cmd
}

func newGossipWithdraw(s console.Streams) *cobra.Command {
	var o publishOptions
	cmd := &cobra.Command{
		Use:   "withdraw NAME --at HOST[:PORT] --cluster NAME [--yes]",
		Short: "Delete a record from a cluster's gossip",
		Long: `Withdraw deletes the record of one of the cluster's names. Without --yes, it
only shows what would change.

Gossip stores one value per name, so withdrawing does not bring back an earlier
value. Running nodes keep the addresses in their hosts files, but a node that
boots finds none. That lasts until dns-controller publishes the name again,
which it does when its pods change or it restarts.

For a name that has addresses, the command therefore refuses (exit 4). Pass
--force only when no node uses the name any more. To undo a published record,
restart dns-controller instead:

  kubectl -n kube-system rollout restart deployment dns-controller

` + console.ExitCodes,
		Example: `  muster gossip withdraw api.internal.atlas.k8s.local --at 172.20.0.4 -f cluster.yaml --force --yes`,
		RunE:    func(cmd *cobra.Command, args []string) error { return runWithdraw(cmd.Context(), s, o, args) },
	}
	o.addTo(cmd)
	cmd.Flags().BoolVar(&o.yes, "yes", false, "write the change")
	cmd.Flags().BoolVar(&o.force, "force", false, "withdraw even though a node that boots then finds no address for the name")
	return cmd
}

// publishResult is what publish and withdraw print as JSON.
type publishResult struct {
	Changes  []gossip.Change  `json:"changes"`
	Kept     []string         `json:"kept,omitempty"` // records of the other family, which stay
	Written  bool             `json:"written"`
	NoCheck  string           `json:"noCheck,omitempty"`
	Arrivals []gossip.Arrival `json:"arrivals"`
}

func (o publishOptions) parseNameAndAddresses(subcommand string, args []string) (gossip.Publication, error) {
	var p gossip.Publication
	if len(args) == 0 {
		return p, console.Usagef("no name; see muster gossip %s --help", subcommand)
	}
	p.Name = strings.TrimSuffix(args[0], ".")
	for _, text := range args[1:] {
		a, err := netip.ParseAddr(text)
		if err != nil {
			return p, console.Usagef("%q is not an IP address; for a load balancer, pass the addresses that its DNS name resolves to", text)
		}
		p.Addrs = append(p.Addrs, a.Unmap())
	}
	if o.duration < 0 || o.duration > 0 && !o.republish {
		return p, console.Usagef("--for %v; want more than 0, together with --hold", o.duration)
	}
	return p, nil
}

func runPublish(ctx context.Context, s console.Streams, o publishOptions, args []string) error {
	p, err := o.parseNameAndAddresses("publish", args)
	if err != nil {
		return err
	}
	sc, err := o.newPersistentSession(ctx, s, nil)
	if err != nil {
		return err
	}
	if err := p.Check(sc.expect); err != nil {
		return unsafeToRefusal(err)
	}
	var check func(context.Context) error
	if o.noCheck == "" {
		port := cmp.Or(o.checkPort, gossip.CheckPort(p.Name))
		check = func(ctx context.Context) error { return gossip.CheckAnswers(ctx, p, port) }
		if err := check(ctx); err != nil {
			return unsafeToRefusal(err)
		}
	}
	result, views, err := sc.computeChanges(ctx, s, p)
	if err != nil {
		return err
	}
	result.NoCheck = o.noCheck
	if !o.yes {
		return sc.printDryRun(s, o, result, views)
	}
	if err := sc.writeRecordsAndPrintResult(ctx, s, o, result); err != nil || !o.republish {
		return err
	}
	fmt.Fprintln(s.Err, "maintaining the record; Ctrl-C stops the command and leaves the record in place")
	return streamEvents(ctx, s, o.duration, sc.json, func(ctx context.Context, emit func(gossip.Event)) error {
		return gossip.Maintain(ctx, sc.sides, gossip.MaintainOptions{Changes: result.Changes, Check: check, Timeout: sc.timeout, ListPeers: sc.listPeers}, emit)
	})
}

func runWithdraw(ctx context.Context, s console.Streams, o publishOptions, args []string) error {
	p, err := o.parseNameAndAddresses("withdraw", args)
	if err != nil {
		return err
	}
	if len(p.Addrs) > 0 {
		return console.Usagef("withdraw takes no addresses; to change them, use muster gossip publish")
	}
	sc, err := o.newPersistentSession(ctx, s, nil)
	if err != nil {
		return err
	}
	if err := sc.expect.CheckName(p.Name); err != nil {
		return unsafeToRefusal(err)
	}
	result, views, err := sc.computeChanges(ctx, s, p)
	if err != nil {
		return err
	}
	if !o.force {
		if err := gossip.CheckWithdrawal(p.Name, result.Changes, views); err != nil {
			return unsafeToRefusal(err)
		}
	}
	if !o.yes {
		return sc.printDryRun(s, o, result, views)
	}
	return sc.writeRecordsAndPrintResult(ctx, s, o, result)
}

// computeChanges returns what a publication would write, given the current records in the meshes.
func (sc session) computeChanges(ctx context.Context, s console.Streams, p gossip.Publication) (publishResult, []gossip.View, error) {
	r := publishResult{Changes: []gossip.Change{}, Arrivals: []gossip.Arrival{}}
	views, silent, err := gossip.Observe(ctx, sc.sides, sc.timeout)
	if err != nil {
		return r, nil, err
	}
	printUnreachablePeers(s, silent)
	for _, side := range sc.sides {
		changes, kept, err := p.Changes(side.Mesh, gossip.Newest(views, side.Mesh), time.Now())
		if err != nil {
			return r, nil, err
		}
		r.Changes = append(r.Changes, changes...)
		for _, k := range kept {
			r.Kept = append(r.Kept, fmt.Sprintf("%s: %s", side.Mesh, k))
		}
	}
	return r, views, nil
}

func (sc session) printDryRun(s console.Streams, o publishOptions, r publishResult, views []gossip.View) error {
	if sc.json {
		if err := console.WriteJSON(s.Out, r); err != nil {
			return err
		}
	} else {
		printRecordChanges(s.Out, "would write", r)
		peers := make(map[string]bool)
		for _, v := range views {
			for _, p := range v.Peers {
				if !p.State.Gone() && p.State != gossip.Left {
					peers[p.ID] = true
				}
			}
		}
		fmt.Fprintf(s.Out, "to %s\nnothing was changed; add --yes\n", humanize.Count(len(peers), "peer"))
	}
	printDeprecation(s, o.gossipFlags)
	return nil
}

func (sc session) writeRecordsAndPrintResult(ctx context.Context, s console.Streams, o publishOptions, r publishResult) error {
	var err error
	if len(r.Changes) > 0 {
		fmt.Fprintf(s.Err, "writing the record, and waiting up to %s for peers to confirm it\n", humanize.Duration(sc.timeout))
		r.Arrivals, err = gossip.Write(ctx, sc.sides, r.Changes, sc.timeout)
		r.Written = err == nil
	}
	if err != nil && len(r.Arrivals) == 0 {
		return err
	}
	if sc.json {
		if err := console.WriteJSON(s.Out, r); err != nil {
			return err
		}
	} else {
		printRecordChanges(s.Out, "wrote", r)
		for _, a := range r.Arrivals {
			fmt.Fprintf(s.Out, "%s: confirmed by %s (%s), of %s known%s\n", a.Mesh, humanize.Count(len(a.Have), "peer"), strings.Join(a.Have, " "), humanize.Thousands(a.Known), describeUnreachablePeers(a))
		}
	}
	printDeprecation(s, o.gossipFlags)
	return err
}

func describeUnreachablePeers(a gossip.Arrival) string {
	if len(a.Silent) == 0 {
		return ""
	}
	return fmt.Sprintf("; %d could not be queried from this machine (%s)", len(a.Silent), strings.Join(a.Silent, " "))
}

func printRecordChanges(w io.Writer, verb string, r publishResult) {
	if len(r.Changes) == 0 {
		fmt.Fprintln(w, "nothing to do: the name has no addresses")
	}
	for _, c := range r.Changes {
		if c.Same {
			fmt.Fprintf(w, "%s: %s is %s already, version %d\n", c.Mesh, c.Key, c.To, c.Version)
			continue
		}
		fmt.Fprintf(w, "%s %s: %s   %s -> %s   version %d -> %d\n", verb, c.Mesh, c.Key, c.From, c.To, c.FromVersion, c.Version)
	}
	for _, k := range r.Kept {
		fmt.Fprintf(w, "unchanged, and also used by nodes: %s\n", k)
	}
	if r.NoCheck != "" {
		fmt.Fprintf(w, "the addresses were not checked: %s\n", r.NoCheck)
	}
}
