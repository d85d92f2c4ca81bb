package migratecmd

import (
	"context"
	"fmt"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/question"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/trial"
)

// endDryRun prints the last lines of a dry run without blockers. Its credentials may lack what the run needs, or what the audit reads.
func (m *migration) endDryRun(seen *observe.Cluster, file plan.File, deniedAccess string, deniedReads []string) {
	verdict, with := "Ready", ""
	if deniedAccess != "" {
		verdict, with = "Not ready: "+lacksPermissions, " with credentials that have them"
	} else if len(deniedReads) > 0 {
		verdict, with = "No blockers found, but some checks could not run", " with credentials that allow them"
		for _, what := range deniedReads {
			console.PrintAdvice(m.s.Out, m.s.Width(), "unknown", what)
		}
	}

	if canBeTriedOnACopy(seen) {
		fmt.Fprintf(m.s.Out, "To try the migration on a small copy first: %s\n", m.Shell().Muster("trial").Add("> trial.yaml"))
	}
	fmt.Fprintf(m.s.Out, "%s. %s To start%s: %s\n", verdict, nothingChanged, with, m.startCommand(file))
}

// canBeTriedOnACopy reports whether muster trial copies a cluster, which is no copy itself.
func canBeTriedOnACopy(seen *observe.Cluster) bool {
	spec := seen.Spec
	hasBegunByHand := spec.UsesNoneDNS() && !seen.ConfiguresOnlyGossip()

	return spec.Cloud == cluster.AWS && !hasBegunByHand && !trial.IsNameOfCopy(spec.Name)
}

// usesTerraformOutsideAWS reports whether a migration is of the one kind that no test runs with the real kOps.
func usesTerraformOutsideAWS(p plan.Problem) bool {
	return p.Cloud != cluster.AWS && p.Via != plan.Kops
}

// askDespiteUntestedCloud reports whether the operator goes on, where no test runs the real kOps.
func (m *migration) askDespiteUntestedCloud(ctx context.Context, p plan.Problem) (agreed bool, err error) {
	if !usesTerraformOutsideAWS(p) {
		return true, nil
	}

	agreed, err = question.Confirm(ctx, m.s, fmt.Sprintf("Migrate although Muster has never run with the real kOps and Terraform on %s?", p.Cloud))
	if !agreed && err == nil {
		fmt.Fprintln(m.s.Out, nothingChanged)
	}

	return agreed, err
}

// askForName reports whether the operator has typed the cluster's name to do something, such as "start".
func askForName(ctx context.Context, s console.Streams, name, action string) (agreed bool, err error) {
	_, agreed, err = question.Until(ctx, s, "Type the cluster's name to "+action, func(answer string) string {
		if answer != name {
			return fmt.Sprintf("%q is not %s.", humanize.Short(answer), name)
		}
		return ""
	})
	if !agreed && err == nil {
		fmt.Fprintln(s.Out, nothingChanged)
	}

	return agreed, err
}
