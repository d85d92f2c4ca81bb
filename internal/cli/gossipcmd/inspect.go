package gossipcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/gossip"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
)

type inspectOptions struct {
	gossipFlags
	fail   bool
	ignore []string
}

func newGossipInspect(s console.Streams) *cobra.Command {
	var o inspectOptions
	cmd := &cobra.Command{
		Use:   "inspect HOST[:PORT]... --cluster NAME",
		Short: "Show a cluster's gossip records, peers and findings",
		Long: `Inspect reads each peer once, and changes nothing. It shows the addresses of
api.internal, the records and whether Muster would accept them, the peers and
their connections, and findings. If you pass several addresses, their records
are compared. --overlay both compares the two gossip meshes.

Findings do not affect the exit code, because even kOps's default, a mesh
without a secret, is a finding. With --fail-on-findings, a high or medium
finding gives exit code 3. If an address cannot be read, the command shows the
other results and exits with code 1.

` + console.ExitCodes,
		Example: `  muster gossip inspect 172.20.0.4 --cluster atlas.k8s.local
  muster gossip inspect 172.20.0.4 172.20.0.5 -f cluster.yaml
  muster gossip inspect 172.20.0.4:3999 --overlay weave --cluster atlas.k8s.local --secret-file secret -o json
  muster gossip inspect 172.20.0.4 -f cluster.yaml --fail-on-findings --ignore no-password,not-encrypted`,
		RunE: func(cmd *cobra.Command, args []string) error { return runInspect(cmd.Context(), s, o, args) },
	}
	o.addTo(cmd)
	cmd.Flags().BoolVar(&o.fail, "fail-on-findings", false, "exit 3 if there is a finding of severity high or medium")
	cmd.Flags().StringSliceVar(&o.ignore, "ignore", nil, "finding `code` that --fail-on-findings ignores; repeatable")
	return cmd
}

func runInspect(ctx context.Context, s console.Streams, o inspectOptions, args []string) error {
	sc, err := o.newSession(ctx, s, args)
	if err != nil {
		return err
	}
	targets := sc.unknown
	for _, side := range sc.sides {
		for _, a := range side.Seeds {
			targets = append(targets, gossip.Target{Mesh: side.Mesh, Addr: a, Reader: side.Reader})
		}
	}
	views, failed := gossip.ReadAll(ctx, targets, sc.timeout)
	if err := ctx.Err(); err != nil {
		return err
	}
	if len(views) == 0 {
		lines := lists.Map(failed, func(f gossip.Failure) string { return f.Err.Error() })
		return errors.New(strings.Join(lines, "; "))
	}
	r := gossip.Inspect(sc.expect, views, failed, time.Now())
	if !sc.json {
		printInspection(s, r)
	} else if err := console.WriteJSON(s.Out, r); err != nil {
		return err
	}
	printDeprecation(s, o.gossipFlags)
	if len(failed) > 0 {
		return fmt.Errorf("could not read %d of %d addresses: %w", len(failed), len(targets), failed[0].Err)
	}
	return o.failOnFindings(r)
}

// failOnFindings returns the error that --fail-on-findings asks for.
func (o inspectOptions) failOnFindings(r gossip.Report) error {
	var codes []string
	for _, f := range r.Findings {
		if f.Severity != gossip.Info && !slices.Contains(o.ignore, f.Code) {
			codes = append(codes, f.Code)
		}
	}
	if !o.fail || len(codes) == 0 {
		return nil
	}
	slices.Sort(codes)
	codes = slices.Compact(codes)
	return console.Findings{Err: fmt.Errorf("findings: %s", strings.Join(codes, ", "))}
}

func printInspection(s console.Streams, r gossip.Report) {
	meshes := lists.Strings(r.Meshes)
	fmt.Fprintf(s.Out, "%s\n%s   %s   %s, %s   %s\n", r.Verdict, r.Cluster, strings.Join(meshes, " and "),
		humanize.Count(len(r.Records), "record"), humanize.Count(len(r.Peers), "peer"), summarizeFindingCounts(r))
	if r.NetworksAssumed {
		fmt.Fprintln(s.Out, "Assuming that the cluster uses private networks (RFC 1918, 100.64.0.0/10, fc00::/7). To override that, pass --network.")
	}
	var records, peers, findings [][]string
	now := time.Now()
	for _, rec := range r.Records {
		records = append(records, []string{recordDisplayName(rec, r), rec.Type, describeRecordValue(rec), describeAge(rec.Written, now), strconv.FormatUint(rec.Version, 10), describeAcceptance(rec)})
	}
	for _, p := range r.Peers {
		peers = append(peers, []string{p.Label(), p.Address, string(p.State), strings.Join(p.ConnectedTo, " ")})
	}
	for _, f := range r.Findings {
		text := f.Text
		if f.Mesh != "" {
			text = string(f.Mesh) + ": " + text
		}
		findings = append(findings, []string{string(f.Severity), f.Code, text})
	}
	s.OptionalTable([]string{"RECORD", "TYPE", "VALUE", "WRITTEN", "VERSION", "ACCEPTED"}, records)
	s.OptionalTable([]string{"PEER", "ADDRESS", "STATE", "CONNECTED TO"}, peers)
	s.OptionalTable([]string{"SEVERITY", "CODE", "FINDING"}, findings)
}

func recordDisplayName(rec gossip.Record, r gossip.Report) string {
	name := cmp.Or(rec.Name, fmt.Sprintf("%q", rec.Key))
	if len(r.Meshes) > 1 {
		name += " (" + string(rec.Mesh) + ")"
	}
	return name
}

func describeRecordValue(rec gossip.Record) string {
	switch {
	case rec.Tombstone:
		return "withdrawn"
	case len(rec.Addresses) > 0:
		return strings.Join(rec.Addresses, ",")
	case rec.Value != "":
		return fmt.Sprintf("%q", rec.Value)
	}
	return "empty"
}

// describeAcceptance says whether Muster would write a record to a hosts file, with the reason if there is one.
func describeAcceptance(rec gossip.Record) string {
	answer := "no"
	if rec.Accepted {
		answer = "yes"
	}
	if rec.Why != "" {
		answer += " (" + rec.Why + ")"
	}
	return answer
}

// describeAge returns how long ago a record was written. Versions count whole seconds.
func describeAge(at *time.Time, now time.Time) string {
	if at == nil {
		return "?"
	}
	switch d := now.Sub(*at).Truncate(time.Second); {
	case d > 0:
		return humanize.Duration(d) + " ago"
	case d < 0:
		return humanize.Duration(d.Abs()) + " ahead"
	}
	return "just now"
}

func summarizeFindingCounts(r gossip.Report) string {
	count := make(map[gossip.Severity]int)
	for _, f := range r.Findings {
		count[f.Severity]++
	}
	if len(r.Findings) == 0 {
		return "no findings"
	}
	return fmt.Sprintf("%d high, %d medium, %d info", count[gossip.High], count[gossip.Medium], count[gossip.Info])
}
