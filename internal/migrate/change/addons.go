package change

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/liveaddons"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
)

// An AddonError reports that it is unknown whether an update would undo an edit of an add-on.
type AddonError struct{ Err error }

// editsOfAddons is what cannot be checked without the add-ons' objects.
const editsOfAddons = "the edits of add-ons in the cluster, which an update undoes"

func (e *AddonError) Error() string { return editsOfAddons + ": " + e.Err.Error() }

func (e *AddonError) Unwrap() error { return e.Err }

// readAddons reads the objects of the add-ons, once.
func (r *Reviewer) readAddons(ctx context.Context) error {
	if r.tester != nil || r.API == nil {
		return nil
	}

	addons, err := liveaddons.Read(ctx, r.API, r.Store, r.Spec.Name)
	if err != nil {
		if r.SkipAddons == nil || !r.SkipAddons(ctx, err) {
			return &AddonError{err}
		}
		r.skipped = err
	}

	r.addons, r.tester = addons, liveaddons.NewTester(r.API)
	return nil
}

// tryAddons returns what kOps would make of the objects that it applies after an update, which of their edits could be made again, and the
// add-ons that kOps cannot apply.
func (r *Reviewer) tryAddons(ctx context.Context, update preview.Result) (outcomes map[addondiff.ID]addondiff.Outcome, remakes drift.Remakes, stuck []drift.StuckAddon) {
	outcomes, remakes = map[addondiff.ID]addondiff.Outcome{}, drift.Remakes{}
	manifests := r.cluster().NextManifests(update)
	redefined := r.redefinedGroups(manifests)

	for _, a := range r.addons {
		next, changes := manifests[a.Name]
		today := addondiff.Manifest{Addon: a.Addon, Objects: a.Objects}
		isDNSController := a.Name == kops.DNSControllerAddon // which has checks of its own, and is never healthy without gossip
		isPending := (a.Behind || a.New) && !isDNSController
		if !changes && !isPending {
			continue
		}
		if !changes {
			next = today
		}

		afterwards := r.tryManifest(ctx, a, next, redefined)
		maps.Copy(outcomes, afterwards)
		if changes {
			maps.Copy(remakes, r.tryRemakes(ctx, a, next, afterwards))
		}

		found := drift.StuckAddons(a, next, afterwards)
		if len(found) == 0 && a.Behind && !isDNSController {
			found = append(found, drift.AddonBehind(a, next, r.tryManifest(ctx, a, today, redefined)))
		}
		stuck = append(stuck, found...)
	}
	return outcomes, remakes, stuck
}

// tryManifest returns the outcomes of a manifest's objects. It leaves out those of which today's API server cannot tell.
func (r *Reviewer) tryManifest(ctx context.Context, a addondiff.Addon, m addondiff.Manifest, redefined []string) map[addondiff.ID]addondiff.Outcome {
	outcomes := map[addondiff.ID]addondiff.Outcome{}
	for _, o := range m.Objects {
		id := o.ID()
		if a.Unread[id] || a.IsRecreated(o) || slices.Contains(redefined, id.Group) {
			continue
		}

		outcome := r.tester.Outcome(ctx, a, o)
		if m.IsGuess && outcome.Refusal != nil { // which may be the guess's fault
			outcome = addondiff.Outcome{Object: addondiff.Predict(a.Live[id], o).Object}
		}
		outcomes[id] = outcome
	}
	return outcomes
}

// redefinedGroups returns the API groups whose CustomResourceDefinitions kOps has yet to apply. It tries again until their objects fit.
func (r *Reviewer) redefinedGroups(manifests map[string]addondiff.Manifest) (groups []string) {
	for _, a := range r.addons {
		for _, o := range slices.Concat(a.Objects, manifests[a.Name].Objects) {
			if o.DefinedGroup() == "" {
				continue
			}

			isInPlace := a.Applied && reflect.DeepEqual(o["spec"], a.Object(o.ID())["spec"])
			if !isInPlace {
				groups = append(groups, o.DefinedGroup())
			}
		}
	}
	return groups
}

// addStuckAddons reports the add-ons that kOps cannot apply, today or after the migration's update.
func (r *planReview) addStuckAddons(migration Answer) {
	for _, s := range migration.Stuck {
		found := audit.StuckAddon{Name: s.Name, Text: s.Text, Fix: s.Fix(r.Input.Shell()), Blocks: s.StopsARun}
		r.Found.StuckAddons = append(r.Found.StuckAddons, found)
	}

	if r.reviewer.tester == nil {
		return
	}
	if kinds := r.reviewer.tester.DeniedKinds(); len(kinds) > 0 {
		const line = "whether the API server accepts the next manifests of the add-ons: even in a dry run, the kubeconfig's user may not write the kinds "
		r.Found.NotChecked = append(r.Found.NotChecked, line+strings.Join(kinds, ", "))
	}
}
