package plan

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
)

// behaviour is the digest of what the model makes of some problems. Time estimates are no part of it.
const behaviour = "5edc8075df74"

// A plan of a model that behaves otherwise must not be carried out, and nothing but
// [Model] tells one from the other.
func TestAModelThatBehavesOtherwiseHasAnotherName(t *testing.T) {
	var b strings.Builder
	for _, p := range []*Problem{Gossiping(3, 20), Gossiping(1, 1), WithoutBalancer(3, 20), WithClassic(Kops), WithClassic(Terraform)} {
		for _, via := range Executors() {
			for _, to := range []cluster.DNSMode{cluster.Hybrid, cluster.None} {
				for _, without := range []bool{false, true} {
					p.Via, p.To, p.NoTemporaryChanges = via, to, without
					pl := MustFind(t, p)
					fmt.Fprintln(&b, via, to, without, StepNames(pl), pl.Cost.Replaced, pl.Cost.Risk, pl.Refused != nil)
					if c := pl.Certificate; c != nil {
						fmt.Fprintln(&b, c.States, c.WorstMargin, len(c.Excused))
					}
					for _, w := range pl.Rollbacks {
						fmt.Fprintln(&b, w.Steps)
					}
				}
			}
		}
	}
	if got := digest([]byte(b.String()))[:12]; got != behaviour {
		t.Errorf("the model does not behave as model %s did: give Model a new value, and set behaviour to %q", Model, got)
	}
}

// structure is the digest of how the model packs states, and of the steps that each executor can take.
const structure = "dca53d27529d"

func TestAModelWithOtherStatesOrStepsHasAnotherName(t *testing.T) {
	var b strings.Builder
	for i := range 64 {
		state := reflect.ValueOf(stateOf(uint64(1) << i))
		for _, field := range state.Fields() { // by position, so that a field may be renamed
			fmt.Fprintf(&b, "%v ", field)
		}
	}
	for _, via := range Executors() {
		for _, endpoints := range []Endpoints{Balancer, Addresses} {
			p := Problem{Via: via, Endpoints: endpoints, Starts: []Start{{State: State{ClassicLBExists: true}}}}
			for _, t := range p.steps() {
				fmt.Fprintln(&b, via, endpoints, t.ID, t.Undo, t.Temporary, t.NeedsApproval, t.Irreversible, len(t.preconditions), len(t.phases))
			}
		}
	}
	if got := digest([]byte(b.String()))[:12]; got != structure {
		t.Errorf("states or steps differ from those of model %s: give Model a new value, and set structure to %q", Model, got)
	}
}

// remade returns a plan as a muster with another model would have written it.
func remade(t *testing.T, model, binaryVersion string) (File, []byte) {
	t.Helper()
	f := testPlanFile(t)
	f.Model, f.BinaryVersion = model, binaryVersion
	f.ID = f.digest()
	data, err := f.YAML()
	if err != nil {
		t.Fatal(err)
	}
	return f, data
}

func TestPlanOfAnotherModelIsReadableButNotUsable(t *testing.T) {
	for name, test := range map[string]struct{ model, binaryVersion, want string }{
		"of a later muster": {
			"0123456789ab", "1.4.0",
			"plan.yaml: made by an incompatible Muster release (cluster model 0123456789ab, and this release has " + Model + "); if a run of it has started, finish the run with Muster 1.4.0, which made it; otherwise make a new plan with muster plan",
		},
		"of one from before models had names": {
			"", "",
			"plan.yaml: made by an earlier Muster release, which did not record its cluster model; if a run of it has started, finish the run with the release that started it; otherwise make a new plan with muster plan",
		},
	} {
		t.Run(name, func(t *testing.T) {
			f, data := remade(t, test.model, test.binaryVersion)
			_, err := Read(t.Context(), "plan.yaml", data, "")
			var fail *FileError
			if !errors.As(err, &fail) || err.Error() != test.want {
				t.Errorf("read to be used: %v\nwant %s", err, test.want)
			}
			got, err := ReadRecorded(t.Context(), "plan.yaml", data, "atlas.k8s.local")
			if err != nil || got.ID != f.ID || len(got.Steps) != len(f.Steps) {
				t.Fatalf("read to be looked at: %v, %d steps", err, len(got.Steps))
			}
			if s := got.Problem.Starts[0].State; s != (State{}) {
				t.Errorf("its state was unpacked with this model: %v", s)
			}
			if err := got.Usable("plan.yaml"); err == nil || err.Error() != test.want {
				t.Errorf("usable: %v\nwant %s", err, test.want)
			}
		})
	}
}

func TestAPlanCannotBeGivenThisModelByHand(t *testing.T) {
	_, data := remade(t, "0123456789ab", "1.4.0")
	edited := strings.Replace(string(data), "0123456789ab", Model, 1)
	if _, err := Read(t.Context(), "plan.yaml", []byte(edited), ""); err == nil || !strings.Contains(err.Error(), "edited since it was written") {
		t.Errorf("%v; want that it was edited", err)
	}
	other := strings.Replace(string(data), "value: version 4", "value: version 5", 1)
	if _, err := ReadRecorded(t.Context(), "plan.yaml", []byte(other), ""); err == nil || !strings.Contains(err.Error(), "only the Muster release that made it can tell") {
		t.Errorf("%v; want that this muster cannot say what was edited", err)
	}
}
