package runner

import (
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/draft"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/verdict"
)

func TestARunMakesTheEditsThatTheOperatorHasChosen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const key, kept = atlas + "/instancegroup/nodes", "spec: {maxSize: 6}"
		w := newWorld(t)
		group, err := store.Update(t.Context(), w.store, key, func([]byte) ([]byte, error) { return []byte("spec: {maxSize: 3}"), nil })
		if err != nil {
			t.Fatal(err)
		}

		r, _ := w.open("ann", journal.Forward, 0)
		r.verdict = new(verdict.Verdict)
		r.config.Store = draft.New(r.config.Store, store.Write{Old: group, Data: []byte(kept)})
		if _, err := r.Run(t.Context(), r.Consent(), nil, nil); err != nil {
			t.Fatal(err)
		}

		stored, err := w.store.Get(t.Context(), key)
		if err != nil || string(stored.Data) != kept {
			t.Errorf("the state store has %q, want %q; %v", stored.Data, kept, err)
		}
		agreement, err := ReadAgreement(t.Context(), w.store, w.file)
		if err != nil || len(agreement.Edits) != 1 {
			t.Errorf("the run has recorded the edits %v, want one; %v", agreement.Edits, err)
		}
	})
}
