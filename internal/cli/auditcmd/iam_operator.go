package auditcmd

import (
	"cmp"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/shell"
)

// operatorOptions are the flags of muster iam operator-policy.
type operatorOptions struct {
	name, state, partition string
	changes, addresses     bool
	// own is read from the cluster that name and state select.
	own ownResources
}

func newIAMOperator(s console.Streams) *cobra.Command {
	var o operatorOptions
	cmd := &cobra.Command{
		Use:   "operator-policy",
		Short: "Print the AWS IAM policy that Muster needs",
		Long: `Print the read-only IAM policy that Muster needs to audit and plan a cluster on AWS. With
--state s3://..., the policy also allows reading the state store, and denies reading its
private keys and secrets.

With --changes, the policy also allows the changes that "muster reconcile" makes itself:
to instances, load balancer targets, the temporary IAM policy and old launch template
versions. It allows reading the keys and secrets in the state store, because kops reads
them in every update. The identity also needs the permissions with which you run kops
update cluster today. Do not attach the read-only policy to the same identity.

With --changes and --name, the policy covers only that cluster: its node roles, resources
with its KubernetesCluster tag, and its folder of the state store. With --state too, the
command reads the cluster, and adds the load balancers and security groups that the spec
names. Without --name, the policy covers every kOps cluster in the account, as a fleet
needs. KOPS_CLUSTER_NAME and KOPS_STATE_STORE do not change the policy.

  muster iam operator-policy --state s3://kops-state > operator.json
  muster iam operator-policy --changes --name atlas.k8s.local --state s3://kops-state

` + console.ExitCodes,
		Args: console.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.partition = cmp.Or(o.partition, defaultPartition(cmd.Context(), ""))
			if err := o.checkFlags(); err != nil {
				return err
			}
			if o.changes && o.name != "" {
				o.own = o.readResources(cmd.Context(), s)
			}
			if err := cmd.Context().Err(); err != nil {
				return err
			}
			if o.changes && o.name == "" {
				name := cmp.Or(os.Getenv("KOPS_CLUSTER_NAME"), "NAME")
				fmt.Fprintf(s.Err, "muster: this policy allows changes to every kOps cluster in the account; to restrict it to one, add %s\n", shell.Target{Name: name}.Flags())
			}
			text, err := iam.JSON(o.policy())
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(s.Out, strings.TrimSpace(string(text)))
			return err
		},
	}
	cmd.Flags().StringVar(&o.name, "name", "", "restrict --changes to this `cluster`")
	cmd.Flags().StringVar(&o.state, "state", "", "also allow access to the state store at this `URL`: s3://...")
	cmd.Flags().BoolVar(&o.changes, "changes", false, "also allow the changes that muster reconcile makes")
	cmd.Flags().BoolVar(&o.addresses, "addresses", false, "also allow the changes of a plan with --endpoints list: CIDR reservations in any subnet, and the control plane's role")
	cmd.Flags().StringVar(&o.partition, "partition", "", "AWS `partition`, such as aws-us-gov (default: that of AWS_REGION or the AWS profile, else aws)")
	return cmd
}

func (o operatorOptions) checkFlags() error {
	if strings.ContainsAny(o.name, "*?$/ ") {
		return console.Usagef("--name %q is not a valid cluster name", o.name)
	}
	if o.state != "" && !strings.HasPrefix(o.state, "s3://") {
		return console.Usagef("--state %q is not on AWS; leave it out, or write s3://BUCKET", o.state)
	}
	return nil
}

// policy returns the IAM policy that muster itself needs: read-only, unless the flags ask for more.
func (o operatorOptions) policy() policy.Policy {
	p := policy.Policy{Version: policy.Version2012, Statements: []policy.Statement{allowStatement("SeeTheCluster", aws.Permissions(), "*")}}
	if o.changes {
		p.Statements = append(p.Statements, o.changeStatements()...)
	}
	if o.addresses {
		p.Statements = append(p.Statements, allowStatement("ReserveAddresses", aws.ReservePermissions(), "*"),
			allowStatement("PermitHolders", []string{"iam:DeleteRolePolicy", "iam:GetRole", "iam:PutRolePolicy"}, o.role("masters")))
	}
	if bucket, ok := strings.CutPrefix(o.state, "s3://"); ok {
		arn, path := "arn:"+o.partition+":s3:::", strings.TrimSuffix(bucket, "/")
		p.Statements = append(p.Statements, o.stateStoreStatements(arn, path)...)
	}
	p.Statements = append(p.Statements, o.untaggedStatements()...)
	return p
}

// allowStatement returns a statement whose actions are always a list: scripts iterate over them.
func allowStatement(sid string, actions []string, resources ...string) policy.Statement {
	return policy.Statement{Sid: sid, Effect: policy.Allow, Action: policy.Selector{Patterns: actions, AsList: true}, Resource: policy.Selector{Patterns: resources}}
}

// addTags is required in addition to each action that creates a tagged load balancer resource (Elastic Load Balancing
// user guide, "ELB API permissions to tag resources during creation").
const addTags = "elasticloadbalancing:AddTags"

// changeStatements returns the statements that allow Muster's own changes. Role names and kOps's tag restrict them to
// one cluster, or to all kOps clusters.
func (o operatorOptions) changeStatements() []policy.Statement {
	name, matches := o.name, "StringEquals"
	if name == "" {
		name, matches = "*", "StringLike"
	}
	var see, roles, own, create, made, listeners []string
	for _, a := range aws.ChangePermissions() {
		service, call, _ := strings.Cut(a, ":")
		switch {
		case service == "iam":
			roles = append(roles, a)
		case strings.HasPrefix(call, "Describe"), service == "cloudwatch", service == "route53": // AWS knows no narrower form
			see = append(see, a)
		case call == "CreateListener": // which the tags of its load balancer allow
			own, made = append(own, a), append(made, call)
		case call == "DeleteListener": // kOps gives a listener no tags
			listeners = append(listeners, a)
		case call == "CreateTargetGroup":
			create, made = append(create, a), append(made, call)
		default:
			own = append(own, a)
		}
	}
	tagged := func(s policy.Statement, key string, more ...policy.Condition) policy.Statement {
		s.Conditions = append([]policy.Condition{{Operator: matches, Key: key + "/KubernetesCluster", Values: []string{name}}}, more...)
		return s
	}
	return []policy.Statement{
		allowStatement("SeeWhatChanges", see, "*"),
		allowStatement("ChangeWorkersRole", roles, o.role("nodes")),
		allowStatement("ChangeControlPlaneRoles", roles, o.role("masters"), o.role("apiservers")),
		tagged(allowStatement("ChangeTheCluster", own, "*"), "aws:ResourceTag"),
		allowStatement("DeleteListeners", listeners, o.listenerPatterns()...),
		tagged(allowStatement("MakeOwn", create, "*"), "aws:RequestTag"),
		tagged(allowStatement("TagAtBirth", []string{addTags}, "*"), "aws:RequestTag", policy.Condition{Operator: "StringEquals", Key: "elasticloadbalancing:CreateAction", Values: made}),
	}
}

// role returns a pattern for the ARN of a role that kOps made: names over 64 letters end in a hash of six instead.
func (o operatorOptions) role(kind string) string {
	name := kind + "." + cmp.Or(o.name, "*")
	if len(name) > 64 {
		name = name[:64-7] + "-??????"
	}
	return "arn:" + o.partition + ":iam::*:role/" + name
}

// stateStoreStatements returns the statements about the state store at a path of S3.
//
// An audit reads no key or secret, so the read-only policy denies them. A migration runs kops under the same identity, and every
// update reads them (v1.36.2:upup/pkg/fi/fitasks/keypair.go:80, secret.go:46); a Deny would override any other policy. So that the
// policy for one cluster does not expose the keys of its neighbours, it allows reading only that cluster's folder.
func (o operatorOptions) stateStoreStatements(arn, path string) []policy.Statement {
	bucket, _, _ := strings.Cut(path, "/")
	root := arn + path + "/"
	list := allowStatement("ListTheStateStore", []string{"s3:GetBucketLocation", "s3:ListBucket"}, arn+bucket)
	getObject := policy.Selector{Patterns: []string{"s3:GetObject"}}
	read := policy.Statement{Sid: "ReadTheStateStore", Effect: policy.Allow, Action: getObject, Resource: policy.Selector{Patterns: []string{root + "*"}}}
	if !o.changes {
		secrets := policy.Selector{Patterns: []string{root + "*/pki/private/*", root + "*/secrets/*"}}
		return []policy.Statement{list, read, {Sid: "NoKeysNorSecrets", Effect: policy.Deny, Action: getObject, Resource: secrets}}
	}
	if o.name != "" {
		read.Resource.Patterns = []string{root + o.name + "/*", root + store.Fleets + "/*"}
	}
	return []policy.Statement{list, read, storeWriteStatement(root, store.Paths(cmp.Or(o.name, "*")))}
}

// storeWriteStatement allows what a migration writes in a state store: the spec, its groups, and Muster's own objects, also where
// package moved finds those, and those of fleets.
func storeWriteStatement(root string, l store.Paths) policy.Statement {
	return allowStatement("KeepJournalAndSpec", []string{"s3:DeleteObject", "s3:PutObject"},
		root+l.Config(), root+l.Group("*"), root+l.Muster("*"), root+string(l)+"/muster/*", root+store.Fleets+"/*")
}
