package auditcmd

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
)

// termsOptions are the flags that select the nodes whose permissions are meant.
type termsOptions struct {
	role, dnsMode, release  string
	name, partition, region string
	state, backups          string
	registry, accounts      bool
	output                  string
	specs                   []string // files
	specPartition           string   // of the zones in those files
}

func (o *termsOptions) addFlags(cmd *cobra.Command, outputFormatsHelp string) {
	f := cmd.Flags()
	f.StringVar(&o.role, "role", "node", "the node role: `node`, control-plane or apiserver")
	f.StringVar(&o.dnsMode, "topology", "", "the cluster's DNS `mode`: gossip, hybrid, none, public or private")
	f.StringVar(&o.release, "kops-version", "", "the kOps `version` that configured the nodes, such as 1.36")
	f.StringArrayVar(&o.specs, "spec", nil, "the cluster's `manifest`, for the permissions of its CNI, add-ons and registries; repeat for several files")
	f.StringVar(&o.name, "name", "", "the cluster's `name` (KOPS_CLUSTER_NAME)")
	f.StringVar(&o.state, "state", "", "the state store's `URL`, such as s3://kops-state (KOPS_STATE_STORE)")
	f.StringVar(&o.backups, "backups", "", "`URL` of the etcd backup store (default: the state store)")
	f.StringVar(&o.partition, "partition", "", "AWS `partition`, such as aws or aws-us-gov")
	f.StringVar(&o.region, "region", "", "AWS `region`")
	f.BoolVar(&o.registry, "registry", false, "nodes pull images from ECR (spec.iam.allowContainerRegistry)")
	f.BoolVar(&o.accounts, "service-accounts", false, "add-ons have their own IAM roles (spec.iam.useServiceAccountExternalPermissions)")
	f.StringVarP(&o.output, "output", "o", "", outputFormatsHelp)
}

// fromEnvironment takes the cluster from the environment, for commands that need one. A
// policy in a file may be of any cluster unless the flags say otherwise.
func (o *termsOptions) fromEnvironment() {
	o.name = cmp.Or(o.name, os.Getenv("KOPS_CLUSTER_NAME"))
	o.state = cmp.Or(o.state, os.Getenv("KOPS_STATE_STORE"))
}

// roles maps the values of --role to node roles.
var roles = map[string]cluster.Role{"node": cluster.RoleNode, "control-plane": cluster.RoleControlPlane, "apiserver": cluster.RoleAPIServer}

// terms returns the node role, DNS mode, kOps release and spec that decide IAM needs, from the flags and --spec.
func (o *termsOptions) terms(ctx context.Context, s console.Streams) (t iam.Terms, err error) {
	known := false
	if t.Role, known = roles[o.role]; !known {
		return t, console.Usagef("--role %q; want node, control-plane or apiserver", o.role)
	}
	if o.release == "" || o.dnsMode == "" && len(o.specs) == 0 {
		return t, console.Usagef("pass --kops-version, and --topology or --spec: the permissions that a role needs depend on them")
	}
	if t.Release, err = iam.ParseRelease(o.release); err != nil {
		return t, console.Usagef("--kops-version: %w", err)
	}
	if len(o.specs) > 0 {
		m, err := s.ReadManifest(ctx, o.specs...)
		if err != nil {
			return t, err
		}
		if t.Spec, err = iam.ReadSpec(m.Data); err != nil {
			return t, console.Usagef("%s: %w", m.Name, err)
		}
		o.dnsMode, o.name = cmp.Or(o.dnsMode, string(m.Spec.DNSMode(t.Release))), cmp.Or(o.name, m.Spec.Name)
		o.specPartition = m.Spec.AWSPartition()
	}
	if t.DNSMode, err = cluster.ParseDNSMode(o.dnsMode); err != nil {
		return t, console.Usagef("--topology: %w", err)
	}
	t.Cluster, t.Partition, t.Region = o.name, o.partition, o.region
	o.applyFeatureFlags(&t.Spec)
	if t.State, err = storePath("--state", o.state, o.name); err != nil {
		return t, err
	}
	if t.Backups, err = storePath("--backups", o.backups, o.name); err != nil {
		return t, err
	}
	if err := t.Validate(); err != nil {
		return t, console.UsageError{Err: err}
	}
	return t, nil
}

// applyFeatureFlags applies --registry and --service-accounts to spec.
func (o *termsOptions) applyFeatureFlags(spec *iam.Spec) {
	if o.registry {
		*spec = spec.With(iam.Registry)
	}
	spec.ServiceAccounts = spec.ServiceAccounts || o.accounts
}

// storePath returns BUCKET/PATH/NAME for the named cluster in the S3 store at url; empty, meaning any, if url is.
func storePath(flag, url, name string) (string, error) {
	if url == "" {
		return "", nil
	}
	path, ok := strings.CutPrefix(strings.TrimRight(url, "/"), "s3://")
	if !ok || path == "" || strings.ContainsAny(path, "*?$ ") {
		return "", console.Usagef("%s %q; want a store on S3 such as s3://kops-state", flag, url)
	}
	if name == "" {
		return "", console.Usagef("%s requires --name: the cluster's objects are in a folder with that name", flag)
	}
	return path + "/" + name, nil
}

func newIAMAudit(s console.Streams) *cobra.Command {
	var o termsOptions
	cmd := &cobra.Command{
		Use:   "audit POLICY.json | --name NAME --state URL",
		Short: "Compare a role's permissions with what its nodes need",
		Long: `Compare each action that a policy allows with what the nodes of the role need in the
given DNS mode and kOps version. The output names the component that needs each action,
and why. If you leave out --name, --state, --partition or --region, any value matches.

Without a file, the command audits the node roles of a cluster: policies, role bindings,
and tokens in user data. The DNS mode and the kOps version then come from the state
store, unless you set them with flags.

The CNI, add-ons and container registries need permissions of their own. To recognize
them in a policy file, pass --spec; otherwise they are reported as unknown. So is any
permission that kOps does not grant to such nodes. Do not remove a permission until you
know what uses it.

Exit codes:
  0  the role has exactly the permissions that it needs
  3  a permission is missing, not needed, wider than needed or unknown`,
		Example: "  muster iam audit nodes.json --topology hybrid --kops-version 1.36\n  muster iam audit masters.json --role control-plane --topology none --kops-version 1.36 -o json",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				o.fromEnvironment()
			}
			if len(args) > 1 || len(args) == 0 && (o.name == "" || o.state == "") {
				return console.CommandLinef(cmd, "%s takes one policy file, or --name and --state of a cluster", cmd.CommandPath())
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := console.CheckOutput(o.output, "json"); err != nil {
				return err
			}
			if len(args) == 0 {
				return auditRoles(cmd.Context(), s, o)
			}
			t, err := o.terms(cmd.Context(), s)
			if err != nil {
				return err
			}
			granted, err := readPolicy(cmd.Context(), s, args[0])
			if err != nil {
				return err
			}
			return reportComparison(s, console.InputName(args[0]), iam.Compare(granted, t), o.output)
		},
	}
	o.addFlags(cmd, "json")
	return cmd
}

// reportComparison prints how a role's permissions differ from its needs, and returns an error if they do.
func reportComparison(s console.Streams, roleOrFile string, c iam.Comparison, output string) error {
	err := error(nil)
	if output == "json" {
		err = console.WriteJSON(s.Out, c)
	} else {
		err = printComparison(s, roleOrFile, c)
	}
	if err == nil && !c.IsMinimal() {
		err = console.ErrFound
	}
	return err
}

// missing marks an action that is needed and not granted.
const missing iam.Necessity = "missing"

// printComparison prints how many actions are needed, missing and so on, then the actions, problems first. Actions with
// the same reason share a row.
func printComparison(s console.Streams, roleOrFile string, c iam.Comparison) error {
	type reason struct {
		necessity   iam.Necessity
		caller, why string
	}
	counts := map[iam.Necessity]int{}
	actions := map[reason][]string{}
	var reasons []reason
	add := func(necessity iam.Necessity, action, caller, why string) {
		r := reason{necessity, caller, why}
		if actions[r] == nil {
			reasons = append(reasons, r)
		}
		actions[r] = append(actions[r], action)
		counts[necessity]++
	}
	for _, n := range c.Missing {
		for _, a := range n.Actions {
			add(missing, a, n.Caller, n.Why)
		}
	}
	for _, h := range c.Grants {
		add(h.Necessity, h.What, h.Caller, h.Why)
	}
	var total []string
	var rows [][]string
	for _, necessity := range []iam.Necessity{missing, iam.Excess, iam.Wider, iam.Unclear, iam.Unknown, iam.Needed} {
		if n := counts[necessity]; n > 0 {
			total = append(total, fmt.Sprintf("%d %s", n, necessity))
		}
		for _, r := range reasons {
			if r.necessity == necessity {
				why := strings.TrimPrefix(r.caller+": "+r.why, ": ")
				rows = append(rows, []string{string(necessity), strings.Join(actions[r], ", ")}, []string{"", "  " + why})
			}
		}
	}
	page := newPage(s)
	page.linef("%s   %s", roleOrFile, console.OrNone(total))
	page.addTableRows(rows)
	return page.print()
}

func newIAMRender(s console.Streams) *cobra.Command {
	var o termsOptions
	cmd := &cobra.Command{
		Use:   "render --spec MANIFEST --kops-version VERSION --state URL",
		Short: "Print a least-privilege policy for a node role, as JSON or Terraform",
		Long: `Print a policy with only the permissions that the nodes of a role need. The default output
is a policy document. With -o terraform, it is HCL that attaches the policy to kOps's role,
with a comment on what needs each statement. The command changes nothing.

Pass the cluster's manifest (kops get NAME -o yaml) with --spec. Without it, the policy
lacks the permissions of the CNI, add-ons and container registries, and new pods may get
no IP address.

Without --partition, ARNs are in the partition of the manifest's zones, else of --region,
else of AWS_REGION or the AWS profile.`,
		Example: "  muster iam render --spec atlas.yaml --kops-version 1.36 --state s3://kops-state -o terraform\n" +
			"  muster iam render --topology none --kops-version 1.36 --name atlas.k8s.local --state s3://kops-state",
		Args: console.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := console.CheckOutput(o.output, "json", "terraform"); err != nil {
				return err
			}
			if len(o.specs) == 0 {
				o.fromEnvironment()
			}
			if o.state == "" {
				var err error
				if o.state, err = statestore.DefaultState(); err != nil {
					return err
				}
			}
			if o.name == "" && len(o.specs) == 0 || o.state == "" {
				return console.Usagef("pass --state, and --name or --spec: otherwise the policy would apply to every cluster")
			}
			t, err := o.terms(cmd.Context(), s)
			if err != nil {
				return err
			}
			if t.Partition == "" {
				t.Partition = cmp.Or(o.specPartition, defaultPartition(cmd.Context(), o.region))
			}
			return printRequiredIAMPolicy(s, t, o)
		},
	}
	o.addFlags(cmd, "json or terraform")
	return cmd
}

// defaultPartition returns the partition of a region, or else of the one that the AWS CLI would use.
func defaultPartition(ctx context.Context, region string) string {
	return cluster.AWSPartition(cmp.Or(region, aws.ConfiguredRegion(ctx)))
}

// nothingNeeded is the message for a role without needs, by whether the spec was read.
var nothingNeeded = map[bool]string{
	true:  "no permission is needed: kOps writes no inline policy for this role",
	false: "no permission is needed with these flags",
}

func printRequiredIAMPolicy(s console.Streams, t iam.Terms, o termsOptions) error {
	needs := iam.Needs(t)
	if !t.Spec.Read {
		fmt.Fprintln(s.Err, "muster: without --spec, the policy lacks the permissions of the CNI, add-ons and registries; "+
			"pass --spec before you use it, or pods may get no IP address")
	}
	if len(needs) == 0 {
		fmt.Fprintln(s.Err, nothingNeeded[t.Spec.Read])
		return nil
	}
	if o.output == "terraform" {
		prefix := "nodes."
		if t.Role == cluster.RoleControlPlane {
			prefix = "masters."
		}
		_, err := s.Out.Write(iam.Terraform(prefix+t.Cluster, needs))
		return err
	}
	data, err := iam.JSON(iam.PolicyOf(needs))
	if err != nil {
		return err
	}
	_, err = s.Out.Write(data)
	return err
}
