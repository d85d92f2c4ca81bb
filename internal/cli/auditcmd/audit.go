package auditcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/audit/render"
	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/lists"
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
	more     cmdflags.Audit
}

// NewAudit returns the command muster audit, which checks a cluster's readiness or scans binaries for gossip code.
func NewAudit(s console.Streams) *cobra.Command {
	var o auditNodeOptions
	cmd := &cobra.Command{
		Use:   "audit cluster | --node | --root DIR | --binary FILE",
		Short: "Check whether a cluster is ready to migrate, or scan for unmaintained gossip code",
		Long: `To audit a cluster, run "muster audit cluster"; it has its own --help.

With --node, --root or --binary, audit reads the build information of Go binaries: all
on this machine, all in an image mounted at DIR, or one file. It reports binaries that
contain unmaintained modules, such as protokube with weaveworks/mesh. With -o cyclonedx
it writes a software bill of materials.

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
			return auditBinariesForUnmaintainedModules(cmd.Context(), s, o)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&o.node, "node", false, "scan this machine")
	f.StringVar(&o.root, "root", "", "scan the image mounted at this `directory`")
	f.StringVar(&o.binary, "binary", "", "scan this `file`")
	f.StringVarP(&o.output, "output", "o", "", "table, json or cyclonedx")
	cmd.AddCommand(newAuditCluster(s))
	return cmd
}

func newAuditCluster(s console.Streams) *cobra.Command {
	var o auditOptions
	cmd := &cobra.Command{
		Use:   "cluster [NAME] --state URL | -f SPEC",
		Short: "Check whether a cluster is ready to migrate, and show what to expect",
		Long: `Check whether a cluster is ready to migrate from gossip to DNS mode None. The migration
also upgrades the cluster to kOps 1.36 and replaces every node. The audit changes nothing.

The output has the verdict, the blockers with their fixes, what to expect, the other
findings, and what could not be checked. Run "muster explain ID" for more on a finding.

For each instance group, the audit checks whether a new node would join: its launch
template, user data, API addresses, firewall rules, load balancer targets, certificate,
permissions and node configuration. For running nodes, it checks whether they would still
reach the API after a reboot.

With --state, the audit reads the state store and the cloud. From this machine, it also
resolves the names that nodes use at boot, and connects to ports 443 and 3988 of the
control plane and the load balancer to read their certificates. A server that does not
answer within 2 s is listed as not checked; --no-probes skips these connections. With -f,
the audit checks only a manifest.

With --kubeconfig or --context, it also checks nodes, PodDisruptionBudgets, pods that
depend on /etc/hosts or protokube, and whether cloud-init rewrites /etc/hosts at boot.
--gossip and --hosts add what can be read only on a node.

With --ready-for and --kops, that kops binary also checks the spec, in a dry run of kops
update cluster. If kops refuses the spec, that is a blocker.

To accept findings, list them in a file for --accept, each with a reason and a last day:

  accept:
  - id: MU310
    subject: atlas.k8s.local
    reason: only nodes can reach the gossip ports
    until: 2027-03-31

Exit codes:
  0  no finding is at or above --fail-on
  1  the cloud or the state store could not be read
  2  usage or bad input
  3  a finding is at or above --fail-on, even if it is not a blocker
     (with --ready-for: the cluster is not ready)`,
		Example: "  muster audit cluster atlas.k8s.local --state s3://kops-state\n  muster audit cluster -f cluster.yaml -o sarif\n  muster audit cluster atlas.k8s.local --state s3://kops-state --ready-for 1.37",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(o.files) > 0 && len(args) > 0 {
				return console.Usagef("a cluster name cannot be used with -f: the manifest has the name")
			}
			if len(o.files) > 0 && o.kube != (kube.Config{}) {
				return console.Usagef("--kubeconfig and --context cannot be used with -f, which checks only a manifest")
			}
			if len(o.files) > 0 && len(o.more.Hosts) > 0 {
				return console.Usagef("--hosts cannot be used with -f: the addresses are checked against the cloud; use --state")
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
	f.StringArrayVarP(&o.files, "filename", "f", nil, "audit this manifest `file` instead of --state (- for standard input); repeat for several files")
	f.StringVar(&o.version, "kops-version", "", "the kOps `version` that last updated the cluster, if the state store does not record it")
	f.StringVarP(&o.output, "output", "o", "", "table, json, sarif or markdown")
	f.StringVar(&o.failOn, "fail-on", string(audit.High), "the lowest `severity` that causes exit code 3: critical, high, medium, low, info, or none")
	f.StringVar(&o.accept, "accept", "", "`file` of accepted findings")
	f.StringVar(&o.readyFor, "ready-for", "", "check only whether kOps `1.36 or 1.37` can update the cluster now")
	f.StringVar(&o.kops, "kops", "", "with --ready-for, also check the spec in a dry run of this kops `binary`, which must be of that release")
	f.StringVar(&o.kube.Kubeconfig, "kubeconfig", "", "also check nodes and pods, using this kubeconfig `file`")
	f.StringVar(&o.kube.Context, "context", "", "also check nodes and pods, using the context with this `name` in --kubeconfig, $KUBECONFIG or ~/.kube/config")
	f.BoolVar(&o.strict, "strict", false, "report joining as unknown if a requirement cannot be checked from this machine")
	return cmd
}

// validate checks the flags and reads the file of accepted findings, before the cluster is read.
func (o auditOptions) validate(ctx context.Context, s console.Streams) (accepted []audit.Acceptance, ready kops.Release, err error) {
	if err := console.CheckOutput(o.output, "table", "json", "sarif", "markdown"); err != nil {
		return nil, 0, err
	}
	if s := audit.Severity(o.failOn); o.failOn != "none" && !s.AtLeast(audit.Info) {
		return nil, 0, console.Usagef("--fail-on %q; want critical, high, medium, low, info or none", o.failOn)
	}
	switch o.readyFor {
	case "":
	case kops.MigrationRelease.String(), kops.FirstReleaseWithoutGossip.String():
		ready, _ = kops.ParseRelease(o.readyFor)
		if o.output != "" && o.output != "table" && o.output != "json" {
			return nil, 0, console.Usagef("--ready-for with -o %q; want table or json", o.output)
		}
	default:
		return nil, 0, console.Usagef("--ready-for %q; want %s or %s", o.readyFor, kops.MigrationRelease, kops.FirstReleaseWithoutGossip)
	}
	if o.version != "" {
		if _, err := kops.ParseAnyRelease(o.version); err != nil {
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

// auditCluster runs muster audit cluster: it prints the report, and returns the error that sets the exit code.
func auditCluster(ctx context.Context, s console.Streams, o auditOptions) error {
	accepted, ready, err := o.validate(ctx, s)
	if err != nil {
		return err
	}
	kops, err := o.findKops(ctx, ready)
	if err != nil {
		return err
	}
	in, readErr, err := gatherAudit(ctx, s, o)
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
			if err := answer.addKopsPreview(ctx, kops, in); err != nil {
				return err
			}
		}
		return errors.Join(reportReady(s, answer, o), readErr)
	}
	var failing []audit.Finding
	if o.failOn != "none" && readErr == nil { // else the exit code is 1
		failing = r.UnacceptedFindings(audit.Severity(o.failOn))
	}
	if err := printAudit(s, r, o, explainExitCode(failing, o.failOn)); err != nil {
		return err
	}
	if len(failing) > 0 {
		return console.ErrFound
	}
	return readErr
}

// explainExitCode says why the audit exits with 3 although nothing blocks the migration; empty in any other case. failing are the
// findings at or above the severity failOn.
func explainExitCode(failing []audit.Finding, failOn string) string {
	if len(failing) == 0 || slices.ContainsFunc(failing, audit.Finding.IsBlocker) {
		return ""
	}
	ids := lists.Map(failing, func(f audit.Finding) string { return f.ID })
	slices.Sort(ids)
	ids = slices.Compact(ids)
	outlook := "These are not blockers, and the migration removes them."
	switch remains := slices.ContainsFunc(failing, func(f audit.Finding) bool { return f.ResolvedBy == audit.Unresolved }); {
	case len(ids) == 1 && remains:
		outlook = "It is not a blocker."
	case len(ids) == 1:
		outlook = "It is not a blocker, and the migration removes it."
	case remains:
		outlook = "These are not blockers."
	}
	return fmt.Sprintf("The exit code is 3 because of %s (--fail-on %s). %s", strings.Join(ids, ", "), failOn, outlook)
}

// printAudit prints the report. exitNote, if not empty, is added to the formats that are human-readable.
func printAudit(s console.Streams, r audit.Report, o auditOptions, exitNote string) error {
	switch o.output {
	case "json":
		return console.WriteJSONUnescaped(s.Out, r)
	case "sarif":
		data, err := render.SARIF(r, daemon.Version())
		if err != nil {
			return err
		}
		_, err = s.Out.Write(data)
		return err
	case "markdown":
		page := render.Markdown(r)
		if exitNote != "" {
			page += "\n" + exitNote + "\n"
		}
		_, err := fmt.Fprint(s.Out, page)
		return err
	default:
		return printAuditTable(s, r, o, exitNote)
	}
}

// nextCommands returns what to type next: an explanation of the first blocker, or else the plan.
func nextCommands(r audit.Report, o auditOptions) []string {
	switch blockers, open := r.Blockers(), r.UnacceptedFindings(audit.Info); {
	case len(blockers) > 0:
		return []string{"muster explain " + blockers[0].ID}
	case r.DNSMode == cluster.Gossip || r.DNSMode == cluster.Hybrid:
		return []string{o.planCommand(cluster.None)}
	case len(open) > 0:
		return []string{"muster explain " + open[0].ID}
	}
	return nil
}

// planCommand returns the command that plans a migration of the same cluster to a DNS mode.
func (o auditOptions) planCommand(t cluster.DNSMode) string {
	of := "cluster " + o.Args()
	if len(o.files) > 0 {
		of = console.FileArgs(o.files)
	}
	return "muster plan " + of + " --to " + string(t)
}
