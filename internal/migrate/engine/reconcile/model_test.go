package reconcile

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// ofAnotherModel returns a plan file as a release with another model would have written it.
func ofAnotherModel(t *testing.T, f plan.File) plan.File {
	t.Helper()
	f.ID, f.Model, f.BinaryVersion = "", "0123456789ab", "1.4.0"
	data, err := json.Marshal(f)
	if err != nil {
		t.Fatal(err)
	}
	sum := sha256.Sum256(data)
	f.ID = hex.EncodeToString(sum[:])
	return f
}

// A run started by a release with another model can be inspected, with its journal and its report, but its plan's
// states are never used.
func TestARunOfAnotherModelIsSeenAndLeftToTheMusterThatBeganIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup()
		foreign := ofAnotherModel(t, s.plan)
		data, err := foreign.JSON()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.store.Put(t.Context(), runstate.Key("atlas.k8s.local", runstate.RunID(foreign), "plan.json"), data, store.Absent); err != nil {
			t.Fatal(err)
		}
		j, err := journal.Open(t.Context(), s.store, runstate.Key("atlas.k8s.local", runstate.RunID(foreign), "journal"))
		if err != nil {
			t.Fatal(err)
		}
		detail, err := json.Marshal(journal.BegunDetail{Plan: foreign.ID, MusterVersion: "1.4.0", Pass: 1, Direction: journal.Forward})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := j.Append(t.Context(), journal.Writer{By: "bob", Token: 1}, journal.Entry{Kind: journal.Begun, Detail: detail}); err != nil {
			t.Fatal(err)
		}

		if status, err := s.record(t).Status(lock.State{}); err != nil || status.Run != runstate.RunID(foreign) || status.Pass.Done != 0 {
			t.Errorf("it is seen as %+v, %v", status, err)
		}
		const want = "cluster model 0123456789ab"
		cfg := s.cfg
		cfg.Plan = foreign
		for name, direction := range map[string]journal.Direction{"forward": journal.Forward, "back": journal.Back, "abort": journal.Abort} {
			cfg.Direction = direction
			var fileErr *plan.FileError
			if _, err := Run(t.Context(), cfg); !errors.As(err, &fileErr) || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "finish the run with Muster 1.4.0") {
				t.Errorf("%s: %v; want a fault of the plan", name, err)
			}
			if _, err := DryRun(t.Context(), cfg, true); !errors.As(err, &fileErr) {
				t.Errorf("%s, previewed: %v; want a fault of the plan", name, err)
			}
		}
		if _, err := Run(t.Context(), s.cfg); !isRefused(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("a plan of now: %v; want a refusal that says whose the run under way is", err)
		}
		if trace := s.backend.t.Trace; len(trace) > 0 {
			t.Errorf("the cluster was changed: %q", trace)
		}
	})
}
