package auditcmd

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/cluster/store"
)

// operatorOptions are the flags of muster iam operator-policy.
type operatorOptions struct {
	name, state, partition string
	changes, addresses     bool
}

func newIAMOperator(s console.Streams) *cobra.Command {
	var o operatorOptions
	cmd := &cobra.Command{
		Use:   "operator-policy",
		Short: "Print the AWS policy that muster's commands need",
		Long: `operator-policy prints the read-only policy under which muster sees everything of
a cluster on AWS: what "muster describe cluster --explain-calls" shows, no more.
With --state s3://... it holds the state store too.

With --changes it also allows what "muster reconcile" changes by itself: instances,
targets, the temporary IAM policy, old template versions. What kOps changes for it needs
what kOps always needed. Name the cluster with --name: then only its nodes' roles may
be changed, and only what carries its tag, KubernetesCluster. Without it the policy
holds for every kOps cluster of the account, as a fleet needs it.

  muster iam operator-policy --state s3://kops-state > operator.json
  muster iam operator-policy --changes --name atlas.k8s.local --state s3://kops-state

` + console.ExitCodes,
		Args: console.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.partition = cmp.Or(o.partition, defaultPartition(cmd.Context(), ""))
			p, err := o.policy()
			if err != nil {
				return err
			}
			if o.changes && o.name == "" {
				fmt.Fprintln(s.Err, "muster: this policy may change every kOps cluster of the account; give --name to hold it to one cluster")
			}
			text, err := iam.JSON(p)
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(s.Out, strings.TrimSpace(string(text)))
			return err
		},
	}
	cmd.Flags().StringVar(&o.name, "name", "", "the `cluster` that --changes is for")
	cmd.Flags().StringVar(&o.state, "state", "", "`URL` of the state store, to be read too: s3://...")
	cmd.Flags().BoolVar(&o.changes, "changes", false, "also what muster reconcile changes")
	cmd.Flags().BoolVar(&o.addresses, "addresses", false, "also what a plan along a list changes: reservations in any subnet, and the control plane's role")
	cmd.Flags().StringVar(&o.partition, "partition", "", "AWS `partition`, such as aws-us-gov (default: that of AWS_REGION or the AWS profile, else aws)")
	return cmd
}

// policy returns the policy that the flags ask for.
func (o operatorOptions) policy() (policy.Policy, error) {
	p := policy.Policy{Version: policy.Version2012, Statements: []policy.Statement{allow("SeeTheCluster", aws.Permissions(), "*")}}
	if strings.ContainsAny(o.name, "*?$/ ") {
		return p, console.Usagef("--name %q is no cluster's name", o.name)
	}
	if o.changes {
		p.Statements = append(p.Statements, o.changing()...)
	}
	if o.addresses {
		role := "arn:" + o.partition + ":iam::*:role/" + roleName("masters."+cmp.Or(o.name, "*"))
		p.Statements = append(p.Statements, allow("ReserveAddresses", aws.ReservePermissions(), "*"), allow("PermitHolders", []string{"iam:DeleteRolePolicy", "iam:GetRole", "iam:PutRolePolicy"}, role))
	}
	bucket, ok := strings.CutPrefix(o.state, "s3://")
	if !ok && o.state != "" {
		return p, console.Usagef("--state %q is not on AWS; leave it out, or write s3://BUCKET", o.state)
	}
	if ok {
		arn, path := "arn:"+o.partition+":s3:::", strings.TrimSuffix(bucket, "/")
		p.Statements = append(p.Statements, readBucket(arn, path)...)
		if o.changes {
			p.Statements = append(p.Statements, writeCluster(arn+path+"/", store.Layout(cmp.Or(o.name, "*"))))
		}
	}
	return p, nil
}

// allow returns a statement whose actions are always a list: scripts iterate over them.
func allow(sid string, actions []string, resources ...string) policy.Statement {
	return policy.Statement{Sid: sid, Effect: policy.Allow, Action: policy.Selector{Patterns: actions, AsList: true}, Resource: policy.Selector{Patterns: resources}}
}

// addTags is asked besides each action that makes something of a load balancer with tags (Elastic Load Balancing user guide,
// "ELB API permissions to tag resources during creation").
const addTags = "elasticloadbalancing:AddTags"

// changing returns what allows muster's own changes: held to one cluster, or to any, by the names of the nodes' roles
// and by kOps's tag.
func (o operatorOptions) changing() []policy.Statement {
	name, matches := o.name, "StringEquals"
	if name == "" {
		name, matches = "*", "StringLike"
	}
	var see, roles, own, create, made []string
	for _, a := range aws.ChangePermissions() {
		service, call, _ := strings.Cut(a, ":")
		switch {
		case service == "iam":
			roles = append(roles, a)
		case strings.HasPrefix(call, "Describe"): // AWS knows no narrower form
			see = append(see, a)
		case service == "elasticloadbalancing" && strings.HasPrefix(call, "Create"):
			create, made = append(create, a), append(made, call)
		default:
			own = append(own, a)
		}
	}
	tagged := func(s policy.Statement, key string, more ...policy.Condition) policy.Statement {
		s.Conditions = append([]policy.Condition{{Operator: matches, Key: key + "/KubernetesCluster", Values: []string{name}}}, more...)
		return s
	}
	role := func(kind string) string { return "arn:" + o.partition + ":iam::*:role/" + roleName(kind+"."+name) }
	return []policy.Statement{
		allow("SeeWhatChanges", see, "*"),
		allow("ChangeWorkersRole", roles, role("nodes")),
		allow("ChangeControlPlaneRoles", roles, role("masters"), role("apiservers")),
		tagged(allow("ChangeTheCluster", own, "*"), "aws:ResourceTag"),
		tagged(allow("MakeOwn", create, "*"), "aws:RequestTag"),
		tagged(allow("TagAtBirth", []string{addTags}, "*"), "aws:RequestTag", policy.Condition{Operator: "StringEquals", Key: "elasticloadbalancing:CreateAction", Values: made}),
	}
}

// roleName returns a pattern for a role that kOps made: names over 64 letters end in a hash of six instead.
func roleName(name string) string {
	if len(name) > 64 {
		return name[:64-7] + "-??????"
	}
	return name
}

// readBucket allows reading a state store, secrets and keys excepted.
func readBucket(arn, path string) []policy.Statement {
	bucket, _, _ := strings.Cut(path, "/")
	return []policy.Statement{
		{
			Sid: "ListTheStateStore", Effect: policy.Allow,
			Action:   policy.Selector{Patterns: []string{"s3:GetBucketLocation", "s3:ListBucket"}},
			Resource: policy.Selector{Patterns: []string{arn + bucket}},
		},
		{
			Sid: "ReadTheStateStore", Effect: policy.Allow,
			Action:   policy.Selector{Patterns: []string{"s3:GetObject"}},
			Resource: policy.Selector{Patterns: []string{arn + path + "/*"}},
		},
		{
			Sid: "NoKeysNorSecrets", Effect: policy.Deny,
			Action:   policy.Selector{Patterns: []string{"s3:GetObject"}},
			Resource: policy.Selector{Patterns: []string{arn + path + "/*/pki/private/*", arn + path + "/*/secrets/*"}},
		},
	}
}

// writeCluster allows what a migration writes in a state store: the spec, its groups, and Muster's own objects, also where
// the first release kept those, and those of fleets.
func writeCluster(root string, l store.Layout) policy.Statement {
	return allow("KeepJournalAndSpec", []string{"s3:DeleteObject", "s3:PutObject"},
		root+l.Config(), root+l.Group("*"), root+l.Muster("*"), root+string(l)+"/muster/*", root+store.Fleets+"/*")
}
