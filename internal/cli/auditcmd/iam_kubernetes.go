package auditcmd

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/observe/access"
)

// operatorRolesOptions are the flags of muster iam operator-roles.
type operatorRolesOptions struct {
	job      access.Job
	subjects access.Subjects
}

func newIAMOperatorRoles(s console.Streams) *cobra.Command {
	var o operatorRolesOptions
	cmd := &cobra.Command{
		Use:   "operator-roles",
		Short: "Print the Kubernetes roles that Muster needs",
		Long: `Print the ClusterRole and the Roles that Muster needs for an audit and a dry run, as
manifests for kubectl apply. With --changes, print those for a migration and its rollback.
A comment says what each rule is for, and whether you can leave it out.

With --user or --group, the output also has the bindings. The user of a service account
is system:serviceaccount:NAMESPACE:NAME.

  muster iam operator-roles --group auditors > roles.yaml
  muster iam operator-roles --changes --user alice | kubectl apply -f -

` + console.ExitCodes,
		Args: console.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			if err := o.check(); err != nil {
				return err
			}
			if o.subjects.IsEmpty() {
				fmt.Fprintln(s.Err, "muster: these roles are bound to nobody; to print their bindings too, add --user or --group")
			}

			_, err := io.WriteString(s.Out, access.Roles(o.job, o.subjects))
			return err
		},
	}

	f := cmd.Flags()
	f.BoolVar(&o.job.Changes, "changes", false, "also allow the changes of a migration and its rollback")
	f.StringArrayVar(&o.subjects.Users, "user", nil, "bind the roles to the user with this `name`; can be repeated")
	f.StringArrayVar(&o.subjects.Groups, "group", nil, "bind the roles to the group with this `name`; can be repeated")
	f.StringVar((*string)(&o.job.Cloud), "cloud", string(cluster.AWS), "the cluster's `cloud`")
	f.BoolVar(&o.job.Karpenter, "karpenter", false, "also allow what a cluster with Karpenter needs")
	f.BoolVar(&o.job.FloatingIPs, "addresses", false, "also allow the changes of a plan with --endpoints list")
	console.CompleteFlag(cmd, "cloud", lists.Strings(cluster.Clouds())...)
	return cmd
}

func (o operatorRolesOptions) check() error {
	if !slices.Contains(cluster.Clouds(), o.job.Cloud) {
		return console.Usagef("--cloud %q is not a cloud of kOps; use one of %s", humanize.Short(o.job.Cloud), strings.Join(lists.Strings(cluster.Clouds()), ", "))
	}
	if o.job.FloatingIPs && !o.job.Changes {
		return console.Usagef("--addresses allows changes; add --changes, or leave it out for a dry run")
	}

	if err := checkSubjects("--user", o.subjects.Users); err != nil {
		return err
	}
	return checkSubjects("--group", o.subjects.Groups)
}

func checkSubjects(flag string, names []string) error {
	for _, name := range names {
		isText := utf8.ValidString(name) && !strings.ContainsFunc(name, unicode.IsControl)
		if strings.TrimSpace(name) == "" || !isText {
			return console.Usagef("%s %q is not a name; kubectl auth whoami prints yours", flag, humanize.Short(name))
		}
	}
	return nil
}
