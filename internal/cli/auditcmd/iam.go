package auditcmd

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/cli/console"
)

// NewIAM returns the command muster iam, which audits, compares and generates IAM policies.
func NewIAM(s console.Streams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "iam",
		Short: "Audit, compare and generate IAM policies",
		Long: `Audit, compare and generate AWS IAM policies. Commands that read policy files work
offline and need no credentials. A file contains one policy document, or the output of
"aws iam get-role-policy". operator-roles prints Muster's Kubernetes roles.`,
	}
	cmd.AddCommand(newIAMProve(s), newIAMDiff(s), newIAMAudit(s), newIAMRender(s), newIAMOperator(s), newIAMOperatorRoles(s))
	return cmd
}

func readPolicy(ctx context.Context, s console.Streams, file string) ([]policy.Policy, error) {
	data, err := s.ReadText(ctx, file)
	if err != nil {
		return nil, console.Usagef("cannot read the policy: %w", err)
	}
	p, err := policy.Parse(console.InputName(file), data)
	if err != nil {
		return nil, err
	}
	return []policy.Policy{p}, nil
}

// A policyReport prints how the policies in two files compare, and returns the error that sets the exit code.
type policyReport func(s console.Streams, first, second []policy.Policy, files []string, output string) error

// withTwoPolicies completes a command that reads two policy files. names is what its usage line calls them.
func withTwoPolicies(s console.Streams, names string, report policyReport, cmd *cobra.Command) *cobra.Command {
	output := cmd.Flags().StringP("output", "o", "", "json")
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) != 2 {
			return console.CommandLinef(cmd, "%s takes two files, %s", cmd.CommandPath(), names)
		}
		return nil
	}

	cmd.RunE = func(cmd *cobra.Command, files []string) error {
		if err := console.CheckOutput(*output, "json"); err != nil {
			return err
		}

		first, err := readPolicy(cmd.Context(), s, files[0])
		if err != nil {
			return err
		}
		second, err := readPolicy(cmd.Context(), s, files[1])
		if err != nil {
			return err
		}
		return report(s, first, second, files, *output)
	}
	return cmd
}

func newIAMProve(s console.Streams) *cobra.Command {
	return withTwoPolicies(s, "NEW and OLD", reportProof, &cobra.Command{
		Use:   "prove NEW.json OLD.json",
		Short: "Verify that a new policy allows no more than an old one",
		Long: `Verify that OLD allows every request that NEW allows. The answer is one of:

  subset         yes, for every action, resource and context         exit 0
  not a subset   no; the output has a request that only NEW allows   exit 3
  cannot decide  it depends on a condition Muster cannot evaluate    exit 1

The answer is never "subset" if NEW allows more. Deny statements are evaluated in both
policies, and several statements of OLD can together cover one statement of NEW.`,
		Example: "  muster iam prove new.json old.json",
	})
}

// verdictFormats are the format strings for the verdicts of a proof; they take the names of two policies.
var verdictFormats = map[policy.Verdict]string{
	policy.Subset:       "subset: %s allows nothing that %s does not",
	policy.NotSubset:    "not a subset: %s allows requests that %s does not, such as",
	policy.CannotDecide: "cannot decide whether %s allows nothing that %s does not",
}

// reportProof prints whether the policy in the first file is a subset of the second, and returns an error unless it is.
func reportProof(s console.Streams, newer, older []policy.Policy, files []string, output string) error {
	proof := policy.Prove(newer, older)
	if output == "json" {
		if err := console.WriteJSON(s.Out, proof); err != nil {
			return err
		}
	} else {
		fmt.Fprintf(s.Out, verdictFormats[proof.Verdict]+"\n", files[0], files[1])
		if r := proof.Counter; r != nil {
			printRequest(s, *r)
		}
	}
	switch proof.Verdict {
	case policy.NotSubset:
		return console.ErrFound
	case policy.CannotDecide:
		return fmt.Errorf("cannot decide: %s", proof.Why)
	}
	return nil
}

// printRequest prints an AWS request that only one of two policies allows: its action, resource and context keys.
func printRequest(s console.Streams, r policy.Request) {
	fmt.Fprintf(s.Out, "  action    %s\n  resource  %s\n", r.Action, r.Resource)
	for _, key := range slices.Sorted(maps.Keys(r.Context)) {
		for _, v := range r.Context[key] {
			fmt.Fprintf(s.Out, "  context   %s = %s\n", key, v)
		}
	}
}

func newIAMDiff(s console.Streams) *cobra.Command {
	return withTwoPolicies(s, "A and B", reportDiff, &cobra.Command{
		Use:   "diff A.json B.json",
		Short: "Show what B allows that A does not, and the reverse",
		Long: `Compare two policies by what they allow, not by how they are written. The output lists
each action for which one policy allows more than the other, with an example request.

Exit codes:
  0  the policies allow the same
  1  Muster cannot decide
  3  the policies differ`,
	})
}

// reportDiff prints how the policies in two files differ, and returns an error unless they allow the same.
func reportDiff(s console.Streams, first, second []policy.Policy, files []string, output string) error {
	d := iam.Diff(first, second)
	if output == "json" {
		if err := console.WriteJSON(s.Out, d); err != nil {
			return err
		}
	} else {
		fmt.Fprintln(s.Out, describePolicyDifference(d, files))
		var rows [][]string
		for _, h := range d.Lost {
			rows = append(rows, []string{"- " + h.What, h.Why})
		}
		for _, h := range d.Gained {
			rows = append(rows, []string{"+ " + h.What, h.Why})
		}
		console.FoldRowsTo(s.Out, rows, s.Width())
	}
	for _, p := range []policy.Proof{d.Narrower, d.Wider} {
		if p.Verdict == policy.CannotDecide {
			return fmt.Errorf("cannot decide: %s", p.Why)
		}
	}
	if d.Narrower.Verdict != policy.Subset || d.Wider.Verdict != policy.Subset {
		return console.ErrFound
	}
	return nil
}

func describePolicyDifference(d iam.Difference, files []string) string {
	a, b := files[0], files[1]
	switch narrower, wider := d.Narrower.Verdict, d.Wider.Verdict; {
	case narrower == policy.CannotDecide || wider == policy.CannotDecide:
		return "cannot fully compare " + a + " and " + b
	case narrower == policy.Subset && wider == policy.Subset:
		return a + " and " + b + " allow the same"
	case narrower == policy.Subset:
		return b + " allows less than " + a
	case wider == policy.Subset:
		return b + " allows more than " + a
	default:
		return a + " and " + b + " each allow requests that the other does not"
	}
}
