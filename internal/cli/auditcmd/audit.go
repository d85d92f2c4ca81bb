package auditcmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/auditflags"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/node/daemon"
)

type auditOptions struct {
	statestore.Flags
	files    []string
	version  string
	output   string
	failOn   string
	accept   string
	readyFor string
	kops     string
	strict   bool
	kube     kube.Config
	more     auditflags.Flags
}

// NewAudit returns muster audit.
func NewAudit(s console.Streams) *cobra.Command {
	var o auditNodeOptions
	cmd := &cobra.Command{
		Use:   "audit cluster | --node | --root DIR | --binary FILE",
		Short: "Would a node join, and what is there that should not be?",
		Long: `"muster audit cluster" looks at a cluster; see its own --help.

With --node, --root or --binary, audit reads the build information of Go programs: of
all on this machine, of all on an image mounted at DIR, or of one file. It reports
programs that contain unmaintained modules, such as protokube with weaveworks/mesh.
With -o cyclonedx it writes a bill of materials of all of them.

` + console.ExitCodes,
		Example: "  muster audit --node\n  muster audit --root /mnt/image -o cyclonedx > sbom.json\n  muster audit --binary /opt/kops/bin/protokube",
		Args:    console.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			chosen := 0
			for _, is := range []bool{o.node, o.root != "", o.binary != ""} {
				if is {
					chosen++
				}
			}
			switch {
			case chosen == 0 && cmd.Flags().NFlag() == 0:
				return cmd.Help()
			case chosen != 1:
				return console.CommandLinef(cmd, "want one of --node, --root DIR and --binary FILE")
			}
			return auditNode(cmd.Context(), s, o)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&o.node, "node", false, "look at this machine")
	f.StringVar(&o.root, "root", "", "look at the image mounted at this `directory`")
	f.StringVar(&o.binary, "binary", "", "look at this `file`")
	f.StringVarP(&o.output, "output", "o", "", "table, json or cyclonedx")
	cmd.AddCommand(newAuditCluster(s))
	return cmd
}

func newAuditCluster(s console.Streams) *cobra.Command {
	var o auditOptions
	cmd := &cobra.Command{
		Use:   "cluster [NAME] --state URL | -f SPEC",
		Short: "Can the cluster migrate, and what will that do?",
		Long: `Cluster lists the blockers of a migration, which is also an upgrade to kOps 1.36 and
replaces every node. Then it says what to expect, and what could not be checked.

It follows, for each instance group, the chain from a machine's first boot to
a node: template, boot configuration, endpoints, network rules, healthy targets of both
services, certificate, permissions, node configuration. For live nodes it checks what a
reboot needs: api.internal in /etc/hosts, and an API server there. Then it lists findings, worst first, with what
each blocks (new nodes, the move to hybrid or to none, kOps 1.37, or nothing) and the
topology after which it is gone; one that stays is yours to mend. muster explain ID says
more of each.

With --state it looks at the cluster as its cloud and state store have it, and only
reads. It also resolves, from here, the names that nodes boot by, and makes TLS
handshakes with boot servers and load balancers (ports 443 and 3988) to read the names
in their certificates, without trusting them. What does not answer within 2 s counts as
not seen; --no-probes skips all of this. With --kubeconfig or --context it also looks for
pods that have a copy of a node's hosts file and ask for the cluster's names, and for
pods that call protokube, and reads in cloud-init's log on a node of each group whether
/etc/hosts is rewritten at boot. With -f it judges a manifest alone.

With --ready-for and --kops, that binary judges the spec, too: it runs kops update
cluster without --yes, which changes nothing. Its refusal is a blocker.

What only nodes can see, files bring: --gossip what muster gossip inspect -o json
printed, --hosts a copy of a node's /etc/hosts.

What could not be looked at is listed, and never taken as fine. You can accept findings
in a file, each with a reason and a last day:

  accept:
  - id: MU310
    subject: atlas.k8s.local
    reason: the ports are closed to all but nodes
    until: 2027-03-31

exit codes: 0 nothing at or above --fail-on, 3 findings (with --ready-for: not ready),
1 the cloud or the store could not be looked at, 2 usage or bad input`,
		Example: "  muster audit cluster atlas.k8s.local --state s3://kops-state\n  muster audit cluster -f cluster.yaml -o sarif\n  muster audit cluster atlas.k8s.local --state s3://kops-state --ready-for 1.37",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(o.files) > 0 && len(args) > 0 {
				return console.Usagef("a name and -f do not go together: the manifest names its cluster")
			}
			if len(o.files) > 0 && o.kube != (kube.Config{}) {
				return console.Usagef("--kubeconfig and --context do not go with -f, which judges a manifest alone")
			}
			if len(o.files) > 0 && len(o.more.Hosts) > 0 {
				return console.Usagef("--hosts does not go with -f: which addresses are alive is seen in the cloud")
			}
			if len(o.files) == 0 {
				if err := o.ParseName(cmd, args); err != nil {
					return err
				}
			}
			return auditCluster(cmd.Context(), s, o)
		},
	}
	o.AddTo(cmd)
	o.more.AddTo(cmd)
	f := cmd.Flags()
	f.StringArrayVarP(&o.files, "filename", "f", nil, "manifest `file` with the cluster and its instance groups, or - for standard input, instead of --state; once for each of several files")
	f.StringVar(&o.version, "kops-version", "", "the kOps `version` that configured the cluster, where the store does not say")
	f.StringVarP(&o.output, "output", "o", "", "table, json, sarif or markdown")
	f.StringVar(&o.failOn, "fail-on", string(audit.High), "the lowest `severity` that gives exit 3: critical, high, medium, low, info, or none")
	f.StringVar(&o.accept, "accept", "", "`file` of accepted findings")
	f.StringVar(&o.readyFor, "ready-for", "", "answer only whether kOps `1.36 or 1.37` can be used on the cluster now")
	f.StringVar(&o.kops, "kops", "", "with --ready-for, also run the preview of this kops `binary`, of that release")
	f.StringVar(&o.kube.Kubeconfig, "kubeconfig", "", "look at the cluster's pods as well, by the kubeconfig in this `file`")
	f.StringVar(&o.kube.Context, "context", "", "or by this context's `name` in it, or in $KUBECONFIG or ~/.kube/config")
	f.BoolVar(&o.strict, "strict", false, "take what cannot be seen from here for unknown")
	return cmd
}

// check validates the flags and reads the file of accepted findings, before anything is
// looked at.
func (o auditOptions) check(ctx context.Context, s console.Streams) (accepted []audit.Acceptance, ready cluster.Release, err error) {
	if err := console.CheckOutput(o.output, "table", "json", "sarif", "markdown"); err != nil {
		return nil, 0, err
	}
	if s := audit.Severity(o.failOn); o.failOn != "none" && !s.AtLeast(audit.Info) {
		return nil, 0, console.Usagef("--fail-on %q; want critical, high, medium, low, info or none", o.failOn)
	}
	switch o.readyFor {
	case "":
	case "1.36", "1.37":
		ready, _ = cluster.ParseRelease(o.readyFor)
		if o.output != "" && o.output != "table" && o.output != "json" {
			return nil, 0, console.Usagef("--ready-for with -o %q; want table or json", o.output)
		}
	default:
		return nil, 0, console.Usagef("--ready-for %q; want 1.36 or 1.37", o.readyFor)
	}
	if o.version != "" {
		if _, err := cluster.ParseAnyRelease(o.version); err != nil {
			return nil, 0, console.Usagef("--kops-version: %w", err)
		}
	}
	if o.accept != "" {
		data, err := s.ReadText(ctx, o.accept)
		if err != nil {
			return nil, 0, console.Usagef("cannot read the accepted findings: %w", err)
		}
		if accepted, err = audit.ReadAcceptances(data); err != nil {
			return nil, 0, console.Usagef("%s: %w", o.accept, err)
		}
	}
	return accepted, ready, nil
}

func auditCluster(ctx context.Context, s console.Streams, o auditOptions) error {
	accepted, ready, err := o.check(ctx, s)
	if err != nil {
		return err
	}
	kops, err := o.findKops(ctx, ready)
	if err != nil {
		return err
	}
	in, unseen, err := gatherAudit(ctx, s, o)
	if err != nil {
		return err
	}
	if err := o.more.Probe(ctx, s, &in); err != nil {
		return err
	}
	in.Strict, in.Now = o.strict, time.Now()
	r := audit.Run(in, accepted)
	if ready != 0 {
		answer := readiness{Readiness: audit.ReadyFor(in, r, ready)}
		if kops != nil {
			if err := answer.askKops(ctx, kops, in); err != nil {
				return err
			}
		}
		return errors.Join(reportReady(s, answer, o), unseen)
	}
	if err := printAudit(s, r, o); err != nil {
		return err
	}
	if unseen != nil {
		return unseen
	}
	if o.failOn != "none" && len(r.Open(audit.Severity(o.failOn))) > 0 {
		return console.ErrFound
	}
	return nil
}

func printAudit(s console.Streams, r audit.Report, o auditOptions) error {
	switch o.output {
	case "json":
		return console.WriteJSONUnescaped(s.Out, r)
	case "sarif":
		data, err := audit.SARIF(r, daemon.Version())
		if err != nil {
			return err
		}
		_, err = s.Out.Write(data)
		return err
	case "markdown":
		_, err := fmt.Fprint(s.Out, audit.Markdown(r))
		return err
	default:
		return auditTable(s, r, o)
	}
}

// nextCommands returns what to type next: an explanation of the first blocker, or else the plan.
func nextCommands(r audit.Report, o auditOptions) []string {
	switch blockers, open := r.Blockers(), r.Open(audit.Info); {
	case len(blockers) > 0:
		return []string{"muster explain " + blockers[0].ID}
	case r.Topology == cluster.Gossip || r.Topology == cluster.Hybrid:
		return []string{o.planTo(cluster.None)}
	case len(open) > 0:
		return []string{"muster explain " + open[0].ID}
	}
	return nil
}

// planTo returns the command that plans the way of the same cluster to a topology.
func (o auditOptions) planTo(t cluster.Topology) string {
	of := "cluster " + o.Args()
	if len(o.files) > 0 {
		of = console.FileArgs(o.files)
	}
	return "muster plan " + of + " --to " + string(t)
}
