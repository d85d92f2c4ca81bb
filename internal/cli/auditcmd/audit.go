package auditcmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/audit/render"
	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/findings"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/node/daemon"
)

type auditOptions struct {
	statestore.Flags
	files    []string
	version  string
	output   string
	failOn   string
	accept   []string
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

If the kubeconfig leads to the cluster, it also checks nodes, PodDisruptionBudgets, pods
that depend on /etc/hosts or protokube, and whether cloud-init rewrites /etc/hosts at
boot. For JSON, SARIF and --ready-for, that takes --kubeconfig, --context or --fail-on
blocker. --gossip and --hosts add what can be read only on a node.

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
     (with --ready-for: the cluster is not ready)

With --fail-on blocker, the exit code is 0 when a migration can start. Like
muster migrate, the audit then has kOps 1.36 preview the plan. The code is 1 if that kOps
is missing, or if something that may hide a blocker could not be read. It is 3 if there
is a blocker, an unfinished run, or nothing to migrate. If you may not read etcd's
volumes, managed IAM policies, PersistentVolumes or the objects of add-ons, the audit
lists them as not checked, and the exit code does not change. To start a migration, you
need those permissions.`,
		Example: "  muster audit cluster atlas.k8s.local --state s3://kops-state\n  muster audit cluster -f cluster.yaml -o sarif\n" +
			"  muster audit cluster atlas.k8s.local --state s3://kops-state --ready-for 1.37",
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(o.files) == 0:
				if err := o.ParseNameToRead(s, cmd, args, o.kube); err != nil {
					return err
				}
			case len(args) > 0:
				return console.Usagef("a cluster name cannot be used with -f: the manifest has the name")
			case o.kube != kube.Config{}:
				return console.Usagef("--kubeconfig and --context cannot be used with -f, which checks only a manifest")
			case len(o.more.Hosts) > 0:
				return console.Usagef("--hosts cannot be used with -f: the addresses are checked against the cloud; use --state")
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
	f.StringVar(&o.failOn, "fail-on", string(audit.High), "what causes exit code 3: blocker, or the lowest `severity`: critical, high, medium, low, info, none")
	f.StringArrayVar(&o.accept, "accept", nil, "`file` of accepted findings; repeatable")
	f.StringVar(&o.readyFor, "ready-for", "", "check only whether kOps `1.36 or 1.37` can update the cluster now")
	f.StringVar(&o.kops, "kops", "", "the kops `binary` that checks the spec: of the release of --ready-for, or 1.36 with --fail-on blocker")
	f.StringVar(&o.kube.Kubeconfig, "kubeconfig", "", "kubeconfig `file` for the cluster (default: $KUBECONFIG, else ~/.kube/config)")
	f.StringVar(&o.kube.Context, "context", "", "`name` of the kubeconfig's context (default: the current one, or the cluster's name)")
	f.BoolVar(&o.strict, "strict", false, "report joining as unknown if a requirement cannot be checked from this machine")
	return cmd
}

// validate checks the flags and reads the file of accepted findings, before the cluster is read.
func (o auditOptions) validate(ctx context.Context, s console.Streams) (accepted []audit.Acceptance, ready kops.Release, err error) {
	if err := console.CheckOutput(o.output, "table", "json", "sarif", "markdown"); err != nil {
		return nil, 0, err
	}
	switch {
	case o.failOn == failOnBlocker && len(o.files) > 0:
		return nil, 0, console.Usagef("--fail-on blocker cannot be used with -f: a manifest does not show whether a migration can start; use --state")
	case o.failOn == failOnBlocker && o.readyFor != "":
		return nil, 0, console.Usagef("--fail-on blocker cannot be used with --ready-for, which has its own exit codes; pass only one")
	case o.failOn != failOnBlocker && o.failOn != "none" && !audit.Severity(o.failOn).AtLeast(audit.Info):
		return nil, 0, console.Usagef("--fail-on %q; want blocker, critical, high, medium, low, info or none", o.failOn)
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
	accepted, err = findings.ReadAccepted(ctx, s, o.accept...)
	return accepted, ready, err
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
	v, readErr, err := auditTarget(ctx, s, o, accepted, kops)
	if err != nil {
		return err
	}
	findings.WarnOfOtherSubjects(s.Err, accepted, v.Report.Findings)
	if ready != 0 {
		answer := readiness{Readiness: audit.ReadyFor(v.Input, v.Report, ready)}
		if kops != nil {
			if err := answer.addKopsPreview(ctx, s, kops, v.Input); err != nil {
				return err
			}
		}
		return errors.Join(reportReady(s, answer, o), readErr)
	}
	note, outcome := o.outcome(v, readErr)
	if err := printAudit(s, v.Report, o, note); err != nil {
		return err
	}
	return outcome
}

// printAudit prints the report. exitNote, if not empty, is added to the formats that are human-readable.
func printAudit(s console.Streams, r audit.Report, o auditOptions, exitNote string) error {
	switch o.output {
	case "json":
		return console.WriteJSON(s.Out, r)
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
