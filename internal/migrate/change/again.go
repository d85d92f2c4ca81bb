package change

import (
	"context"
	"maps"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/remedy"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// An edit of an add-on that the spec cannot hold is kept by making it again after each update. This file tries that beforehand.

// tryRemakes finds out which of the edits that an add-on's next manifest would undo can be made again.
func (r *Reviewer) tryRemakes(ctx context.Context, a addondiff.Addon, next addondiff.Manifest, outcomes map[addondiff.ID]addondiff.Outcome) drift.Remakes {
	editsOf := map[addondiff.ID][]addondiff.Path{}
	for _, e := range a.Lost(next, outcomes) {
		if len(e.Path) > 0 && !e.WithObject {
			editsOf[e.Object] = append(editsOf[e.Object], e.Path)
		}
	}

	all := drift.Remakes{}
	for _, o := range next.Objects {
		if edits := editsOf[o.ID()]; len(edits) > 0 {
			maps.Copy(all, r.tryRemakesOf(ctx, a, o, edits, outcomes))
		}
	}
	return all
}

// tryRemakesOf tries each edit of one object on what kOps would make of it. The API server then judges those that fit, together.
func (r *Reviewer) tryRemakesOf(ctx context.Context, a addondiff.Addon, next addondiff.Object, edits []addondiff.Path, outcomes map[addondiff.ID]addondiff.Outcome) drift.Remakes {
	id, after := next.ID(), a.After(next, outcomes).Object
	all := drift.Remakes{}

	var fitting []addondiff.Path
	for _, path := range edits {
		_, leftOut := a.MakeAgain(after, id, []addondiff.Path{path})
		if len(leftOut) > 0 {
			all.Set(id, path, drift.Remake{Obstacle: "the patch would leave out " + leftOut[0]})
		} else {
			fitting = append(fitting, path)
		}
	}

	remake := drift.Remake{IsPossible: true}
	_, isKnownToServer := outcomes[id]
	if isKnownToServer && len(fitting) > 0 {
		edited, _ := a.MakeAgain(after, id, fitting)
		isRefused, isDenied := r.tester.TryEdit(ctx, a.Live[id], edited)
		switch {
		case isRefused: // the cause may quote a secret
			remake = drift.Remake{Obstacle: "the API server refuses the updated object with that edit"}
		case isDenied:
			remake.Obstacle = "the kubeconfig's user may not patch the object"
		}
	}

	for _, path := range fitting {
		all.Set(id, path, remake)
	}
	return all
}

// ChangeOf returns the change that a finding with some values is about.
func (f Forecast) ChangeOf(values string) (_ drift.Change, found bool) {
	b, found := lists.Find(f.blockers, func(b *remedy.Blocker) bool { return b.Checksum() == values })
	if !found {
		return drift.Change{}, false
	}
	return b.Change, true
}

// MadeAgain returns some edits of add-ons as the decisions of an operator who keeps them.
func MadeAgain(changes []drift.Change) []runstate.Decision {
	return lists.Map(changes, func(c drift.Change) runstate.Decision {
		return runstate.Decision{Subject: c.Resource.Address(), Field: c.Field.Name}
	})
}

// describeRemakeObstacle returns the sentence that says why an edit is not made again; none for any other change.
func describeRemakeObstacle(c drift.Change) []string {
	if c.Remake.Obstacle == "" {
		return nil
	}
	return []string{"Muster cannot make the edit again after the update: " + c.Remake.Obstacle}
}
