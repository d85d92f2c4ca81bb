package migratecmd

import (
	"context"
	"fmt"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/question"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/observe/access"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/migrate/verdict"
)

// askDespiteUnreadAddons reports whether the operator starts a migration whose add-ons could not all be checked. A script with --yes has
// started such a migration in earlier releases, so it is asked only if it also prints to the terminal.
func (m *migration) askDespiteUnreadAddons(ctx context.Context, r openRun) (agreed bool, _ error) {
	s := m.s
	if m.yes {
		s = question.UnlessRedirected(s)
	}
	if unreadAddons(r.Verdict()) == "" || !question.CanAsk(s) {
		return true, nil
	}

	agreed, err := question.Confirm(ctx, s, "Migrate although edits of the add-ons that Muster could not check may be lost?")
	if !agreed && err == nil {
		fmt.Fprintln(s.Out, nothingChanged)
	}
	return agreed, err
}

// warnOfUnreadAddons is [migration.askDespiteUnreadAddons] for a run that was stopped before its first step, whose plan is not shown again.
func (m *migration) warnOfUnreadAddons(ctx context.Context, r openRun) (agreed bool, _ error) {
	if unread := unreadAddons(r.Verdict()); unread != "" {
		console.Warnf(m.s.Err, "Muster could not check %s", unread)
	}
	return m.askDespiteUnreadAddons(ctx, r)
}

// unreadAddons returns "" without a verdict.
func unreadAddons(v *verdict.Verdict) string {
	if v == nil {
		return ""
	}
	return v.Input.Inspection.Previews.UnreadAddons
}

// describeMissingAccess names, after a line break, all Kubernetes permissions that a migration lacks whose audit could not read the
// cluster, and which therefore does not get to the runner's checks. It returns "" if none is needed, or if that is unknown.
func (m *migration) describeMissingAccess(ctx context.Context, v verdict.Verdict) string {
	if !v.API.Verified || v.API.Down {
		return ""
	}
	api, err := kube.Open(v.API.Config)
	if err != nil {
		return ""
	}
	defer api.Close()

	job := runner.AccessJob(v.Input.Spec, v.Problem)
	job.Changes = !m.flags.OperatorApplies(v.Problem.Via)
	missing, _ := access.Review(ctx, api, job) // the audit's error stands on its own
	if !missing.Lacks(access.ToStart) {
		return ""
	}
	return "\nThe kubeconfig's user lacks permissions that the migration needs:" + missing.String()
}
