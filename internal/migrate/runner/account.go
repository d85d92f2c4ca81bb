package runner

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/change"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/liveaddons"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step/keptedits"
	"github.com/muster-dev/muster/internal/migrate/executor/step/kopsupdate"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/shell"
)

// decisions returns an agreement as a part of the run's account. forecast may be zero.
func (a Agreement) decisions(forecast change.Forecast) (d runstate.Decisions) {
	for _, edit := range a.Edits {
		for _, field := range edit.Fields {
			d.Kept = append(d.Kept, runstate.Decision{Subject: edit.subject(), Field: field.Path})
		}
	}

	for _, accepted := range a.Accepted {
		f := audit.Finding{ID: accepted.ID, Subject: accepted.Subject, Observed: accepted.Observed, Values: accepted.Values}
		if f.IsForTheOperatorToJudge() && !accepted.Keep {
			given := forecast.GivenUp(f)
			given.Reason = accepted.Reason
			d.GivenUp = append(d.GivenUp, given)
		}
	}

	d.MadeAgain = change.MadeAgain(a.keptEdits(forecast))
	return d
}

// keptEdits returns the edits of add-ons that the run is to make again. There are none in a zero forecast.
func (a Agreement) keptEdits(forecast change.Forecast) (kept []drift.Change) {
	for _, accepted := range a.Accepted {
		c, isChange := forecast.ChangeOf(accepted.Values)
		if accepted.Keep && isChange {
			kept = append(kept, c)
		}
	}
	return kept
}

// checkKeptEdits refuses a migration whose user could not make an edit again that the operator wants to keep.
func (r *Runner) checkKeptEdits() error {
	for _, c := range r.agreementWith(nil).keptEdits(r.verdict.Forecast) {
		if !c.Remake.Works() {
			const next = "run Muster as a user who may, or accept the finding without keep"
			return &reconcile.RefusedError{Why: "your edit of " + c.Resource.Address() + " cannot be kept, because " + c.Remake.Obstacle + "; " + next}
		}
	}
	return nil
}

// Account returns the account with which a migration would begin. It lacks the copies, which a run makes, and is zero for any other run.
func (r *Runner) Account() (runstate.Account, error) {
	if r.verdict == nil {
		return runstate.Account{}, nil
	}

	edits, err := r.chosenEdits()
	decisions := r.agreementWith(edits).decisions(r.verdict.Forecast)
	return runstate.Account{Decisions: decisions, LeftAlone: kops.LeftAlone(strings.Join(r.request.Overrides, ","))}, err
}

// beginAccount implements [reconcile.Config.Begin]. It saves every object whose edits an update would undo, because not every executor
// sees them again before they are undone, and Muster deletes dns-controller itself.
func (r *Runner) beginAccount(ctx context.Context) error {
	if r.verdict != nil {
		forecast := r.verdict.Forecast
		return kopsupdate.Save(ctx, r.env, forecast.Copies(), r.agreement.keptEdits(forecast), r.agreement.decisions(forecast))
	}

	// A journal may lack the agreement. Every run must be able to end without that file.
	if agreement, err := ReadAgreement(ctx, r.config.Store, r.config.Plan); err == nil {
		return reconcile.RecordDecisions(ctx, agreement.decisions(change.Forecast{}))
	}
	return nil
}

// SavedEdits are the copies that a run has of one object.
type SavedEdits struct {
	// Object is KIND/NAMESPACE/NAME, or KIND/NAME.
	Object string
	// Copies are those that could be read, oldest first.
	Copies []addondiff.Copy
	// Restoration is set by [PlanRestorations].
	Restoration addondiff.Restoration
	// Err is why the object has no restoration.
	Err error
}

// ReadSavedEdits reads the copies of each object that a run has saved. A copy that cannot be read concerns only its own object.
func ReadSavedEdits(ctx context.Context, st store.Store, run runstate.Record) (all []SavedEdits) {
	account := runstate.AccountOf(run.Entries)
	for _, object := range account.SavedObjects() {
		edits := SavedEdits{Object: object}
		for _, saved := range account.Saved {
			if saved.Object != object {
				continue
			}

			c, err := keptedits.ReadCopy(ctx, st, runstate.SavedKey(run.Plan.Problem.Cluster, run.ID, saved.Copy))
			if err != nil {
				edits.Err = fmt.Errorf("read the copy of %s: %w", object, err)
				continue
			}
			edits.Copies = append(edits.Copies, c)
		}
		all = append(all, edits)
	}
	return all
}

// PlanRestorations gives each saved object what makes its edits again in the cluster as it is now, or else an error. It changes nothing.
// Of the request, it needs the state store, the history and the kubeconfig. target has the context that was verified.
func PlanRestorations(ctx context.Context, request Request, backends Backends, saved []SavedEdits) (target shell.Target, err error) {
	r := &Runner{request: request, backends: backends, api: request.Kube()}
	r.api.Transport, r.config.Store = backends.API, request.Store
	client, err := r.openVerifiedAPI(ctx)
	if err != nil {
		return target, err
	}
	defer client.Close()

	for i, edits := range saved {
		if edits.Err != nil {
			continue
		}

		live, err := liveaddons.Get(ctx, client, edits.Copies[len(edits.Copies)-1].Object)
		if err != nil {
			saved[i].Err = err
			continue
		}
		saved[i].Restoration = addondiff.Restore(edits.Copies, live)
	}
	return r.verifiedShell(), ctx.Err()
}

// openVerifiedAPI opens the context that leads to the cluster, for a command that is no run. The caller closes the client.
func (r *Runner) openVerifiedAPI(ctx context.Context) (_ *kube.Client, err error) {
	r.stored, err = ReadCluster(ctx, r.request.Store, r.request.Shell.Name)
	if err != nil {
		return nil, err
	}
	r.provider, err = r.backends.Cloud(ctx, r.stored.Spec, cloudTimeout)
	if err != nil {
		return nil, err
	}
	r.stored.Cloud, err = r.observeCloud(ctx)
	if err != nil {
		return nil, err
	}

	api, err := r.selectContext(ctx, r.preflight(ctx))
	if err := errors.Join(err, api.Err); err != nil {
		return nil, &InputError{err}
	}
	r.api.Context = api.Config.Context
	return kube.Open(r.api)
}
