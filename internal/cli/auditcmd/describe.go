package auditcmd

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/audit/describe"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/kube"
)

// NewDescribe returns the command muster describe, which shows the current state of a cluster.
func NewDescribe(s console.Streams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "describe",
		Short: "Show the current state of a cluster",
	}
	cmd.AddCommand(newDescribeCluster(s))
	return cmd
}

func newDescribeCluster(s console.Streams) *cobra.Command {
	var (
		flags   statestore.Flags
		output  string
		explain bool
		timeout time.Duration
	)
	cmd := &cobra.Command{
		Use:   "cluster NAME",
		Short: "Show a cluster's DNS mode, instance groups, load balancer and permissions",
		Long: `Show the current state of a cluster, from its state store and its cloud: the DNS mode,
how many nodes of each instance group are up to date or outdated, how a new node finds
the API, the load balancer's targets, and the permissions of each role. Anything that
could not be read is listed as unknown.

The command changes nothing. "muster iam operator-policy" prints the AWS permissions
that it needs.

  muster describe cluster atlas.k8s.local --state s3://kops-state

Credentials and endpoints come from the environment, as for kOps: AWS_PROFILE,
AWS_ENDPOINT_URL, S3_ENDPOINT, HCLOUD_TOKEN and so on.

` + console.ExitCodes,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := flags.ParseNameToRead(s, cmd, args, kube.Config{}); err != nil {
				return err
			}
			if output != "table" && output != "json" {
				return console.Usagef("-o %q is unknown; write table or json", output)
			}
			if timeout <= 0 {
				return console.Usagef("--timeout %s is not positive; use a value such as 2m", timeout)
			}
			seen, err := flags.Observe(cmd.Context(), s, timeout)
			if err != nil {
				return err
			}
			facts := seen.Facts()
			facts.Verdicts = seen.AuditBoot(cmd.Context()).Verdicts()
			d := describe.Describe(facts)
			if explain && seen.Cloud != nil {
				d.Calls = seen.Cloud.Calls
			}
			if output == "json" {
				return console.WriteJSON(s.Out, d)
			}
			if err := printDescription(s, d); err != nil || d.Deadline == "" {
				return err
			}
			_, err = fmt.Fprintf(s.Out, "\n%s", console.Next(flags.Shell().Muster("audit cluster"), flags.Shell().Muster("plan cluster").Add("--to none")))
			return err
		},
	}
	flags.AddTo(cmd)
	cmd.Flags().StringVarP(&output, "output", "o", "table", "`format`: table or json")
	cmd.Flags().BoolVar(&explain, "explain-calls", false, "show the API calls that were made, and the permission that each needs")
	cmd.Flags().DurationVar(&timeout, "timeout", statestore.CloudTimeout, "how long to wait for the cloud's API")
	return cmd
}
