package kopsexec

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// deleteOldTemplateVersions returns the actions that delete old launch template versions, after which there is no
// rollback. They log the names of credentials in the user data, because only the issuer can rotate them.
func (e *Executor) deleteOldTemplateVersions(_ context.Context, w step.Snapshot, _ plan.Planned) (all []reconcile.Action, err error) {
	for _, g := range slices.Concat(w.GroupsOf(cluster.RoleControlPlane), w.GroupsOf(cluster.RoleNode)) {
		isDone := g.Template.Older == 0 && !w.IncludeDone
		if isDone || !hasOwnTemplate(g) {
			continue
		}

		if !e.env.OnAWS() { // a journal may have this action open, waiting for the operator
			if w.IncludeDone {
				all = append(all, reconcile.Action{ID: "templates/" + g.Name})
			}
			continue
		}

		all = append(all, reconcile.Action{
			ID: "templates/" + g.Name, Group: g.Name, What: "delete the old launch template versions of " + g.Name,
			Do: func(ctx context.Context, logf func(string)) error {
				if err := e.env.RequireUnused(ctx, logf, step.OldTemplateVersions); err != nil {
					return err
				}
				n, err := e.env.Infrastructure.DropVersions(ctx, g.Template.ID, g.Template.Version)
				logf(fmt.Sprintf("deleted %s of launch template %s; version %s remains", humanize.Count(n, "old version"), g.Template.ID, g.Template.Version))

				boot := g.Template.Boot
				hasCredentials := boot != nil && len(boot.Credentials) > 0
				if err == nil && hasCredentials {
					logf("the user data contains credentials that Muster does not rotate; rotate them yourself: " + strings.Join(boot.Credentials, " "))
				}
				return err
			},
			Gates: []reconcile.Gate{e.noOldLaunchTemplateVersionsGate(g.Name)},
		})
	}

	return all, nil
}

// hasOwnTemplate reports whether kOps keeps a launch template for a group.
func hasOwnTemplate(g cloud.Group) bool { return g.Template.ID != "" && !g.Karpenter }

func (e *Executor) noOldLaunchTemplateVersionsGate(group string) reconcile.Gate {
	return e.env.VerdictGate("the launch template of "+group+" has no old versions", time.Minute, func(_ context.Context, w step.Snapshot) (journal.Verdict, string) {
		g, _ := w.Group(group)
		switch {
		case g.Template.ID == "":
			return journal.Unknown, "the launch template could not be read"
		case g.Template.Older > 0:
			return journal.Fail, "it has " + humanize.Count(g.Template.Older, "old version")
		}
		return journal.Pass, "only the current version exists"
	})
}

// scrubChanges lists, for a dry run, the old launch template versions to be deleted.
func (e *Executor) scrubChanges(_ context.Context, w step.Snapshot, s plan.Planned) (all []reconcile.Change, _ error) {
	for _, g := range slices.Concat(w.GroupsOf(cluster.RoleControlPlane), w.GroupsOf(cluster.RoleNode)) {
		willHaveOldVersions := g.Template.Older > 0 || e.followsAnUpdate(s)
		if e.env.OnAWS() && hasOwnTemplate(g) && willHaveOldVersions {
			all = append(all, step.NewChange(reconcile.Delete, "launch template version", g.ID, "all but the latest"))
		}
	}

	return all, nil
}
