package keptedits

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// A Record has the objects whose edits a run keeps. It is stored beside the journal, and has no values.
type Record struct {
	Objects []*object `json:"objects"`

	env *step.Env
}

// An object is one whose edits a run keeps.
type object struct {
	// Name is KIND/NAMESPACE/NAME, or KIND/NAME.
	Name  string `json:"name"`
	Addon string `json:"addon"`
	// Copies are in the order in which they were made.
	Copies []keptCopy `json:"copies"`
	// MissingSince is when kOps undid an edit. It is zero once the edit is made again, and StalePods has the pods that started in between.
	MissingSince time.Time   `json:"missingSince,omitzero"`
	StalePods    []types.UID `json:"stalePods,omitempty"`
	// Restart is that of one of those pods; nil while none is under way.
	Restart *restart `json:"restart,omitempty"`
}

// A keptCopy names a saved copy, and those of its edits that are kept.
type keptCopy struct {
	Name  string           `json:"name"`
	Edits []addondiff.Path `json:"edits"`
}

func stored(env *step.Env) step.Record {
	return env.RunRecord("kept.json", "Muster no longer makes your edits of add-ons again")
}

// Read returns the record of a run. It has no objects if the run keeps no edit.
func Read(ctx context.Context, env *step.Env) (*Record, error) {
	ctx, cancel := context.WithTimeout(ctx, step.RequestTimeout)
	defer cancel()

	r := &Record{env: env}
	err := env.ReadJSON(ctx, stored(env), r)
	r.Objects = slices.DeleteFunc(r.Objects, func(o *object) bool { return o == nil || len(o.Copies) == 0 })
	return r, err
}

func (r *Record) write(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, step.RequestTimeout)
	defer cancel()
	return r.env.WriteJSON(ctx, stored(r.env), r)
}

func (r *Record) find(name string) *object {
	o, _ := lists.Find(r.Objects, func(o *object) bool { return o.Name == name })
	return o
}

// Keeps reports whether the run keeps the edits of an object.
func (r *Record) Keeps(id addondiff.ID) bool { return r.find(id.String()) != nil }

// Has reports whether an edit is among those that the run has kept so far.
func (r *Record) Has(e addondiff.Edit) bool {
	o := r.find(e.Object.String())
	return o != nil && slices.Contains(o.fields(), e.Path.String())
}

// Add makes the run keep some edits of a copy, which must be saved already.
func (r *Record) Add(ctx context.Context, c addondiff.Copy, edits []addondiff.Path) error {
	o := r.find(c.Object.ID().String())
	if o == nil {
		o = &object{Name: c.Object.ID().String(), Addon: c.Addon}
		r.Objects = append(r.Objects, o)
	}

	o.Copies = slices.DeleteFunc(o.Copies, func(earlier keptCopy) bool { return earlier.Name == c.Name() })
	o.Copies = append(o.Copies, keptCopy{Name: c.Name(), Edits: edits})
	return r.write(ctx)
}

// GiveUp makes the run no longer keep the edits of an object, and says so in its account. ctx is as for [reconcile.RecordDecisions].
func (r *Record) GiveUp(ctx context.Context, name, why string) error {
	o := r.find(name)
	if o == nil {
		return nil
	}

	var decisions runstate.Decisions
	for _, field := range o.fields() {
		decisions.GivenUp = append(decisions.GivenUp, runstate.Decision{Subject: name, Field: field, Change: "the edit of " + field + " was not kept, because " + why})
	}
	if err := reconcile.RecordDecisions(ctx, decisions); err != nil {
		return err
	}

	r.Objects = slices.DeleteFunc(slices.Clone(r.Objects), func(other *object) bool { return other == o })
	return r.write(ctx)
}

// fields names the kept edits.
func (o *object) fields() (all []string) {
	for _, c := range o.Copies {
		all = lists.Union(all, lists.Map(c.Edits, addondiff.Path.String))
	}
	return all
}

// readCopies returns the copies of an object, each with only the edits that are kept.
func (r *Record) readCopies(ctx context.Context, o *object) (all []addondiff.Copy, _ error) {
	for _, kept := range o.Copies {
		c, err := ReadCopy(ctx, r.env.Store, runstate.SavedKey(r.env.Problem.Cluster, r.env.Run, kept.Name))
		if err != nil {
			return nil, err
		}

		c.Edits = kept.Edits
		all = append(all, c)
	}
	return all, nil
}

// ReadCopy reads the saved copy of an object, whether its edits are kept or given up.
func ReadCopy(ctx context.Context, st store.Store, key string) (c addondiff.Copy, _ error) {
	ctx, cancel := context.WithTimeout(ctx, step.RequestTimeout)
	defer cancel()

	const restore = "restore its previous version"
	saved, err := st.Get(ctx, key)
	switch {
	case errors.Is(err, store.ErrDenied):
		const next = "a copy may have secrets, so use the credentials with which you run kops, and not those of the read-only policy"
		return c, &store.Error{Where: store.Where(st, key), What: "access denied", Next: next, Err: err}
	case errors.Is(err, store.ErrNotFound):
		return c, &store.Error{Where: store.Where(st, key), What: "the file was deleted", Next: restore, Err: err}
	case err != nil:
		return c, err
	}

	if json.Unmarshal(saved.Data, &c) != nil || c.Object.ID().Name == "" { // the decoder's error may quote a secret
		return c, &store.Error{Where: store.Where(st, key), What: "the file is damaged", Next: restore}
	}
	return c, nil
}
