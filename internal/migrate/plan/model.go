package plan

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/muster-dev/muster/internal/humanize"
)

// revision is raised by whoever changes what steps, events or invariants do without
// changing what [Model] sees. A test that knows how the model behaves asks for it.
const revision = 3

// Model returns the fingerprint of this package's model of clusters, 12 hexadecimal
// digits: of how states are packed into numbers, and of the steps that there are. A
// plan can be carried out only with the model that it was made with. It is safe for
// concurrent use.
var Model = sync.OnceValue(func() string { return digest([]byte(describeModel()))[:12] })

// describeModel lists the bits of a packed state by what they unpack to, and the
// steps that each executor can take.
func describeModel() string {
	var b strings.Builder
	fmt.Fprintf(&b, "revision %d\n", revision)
	type layout State // without String
	for i := range 64 {
		fmt.Fprintf(&b, "%d %+v\n", i, layout(stateOf(uint64(1)<<i)))
	}
	for _, via := range Executors() {
		for _, endpoints := range []Endpoints{Balancer, Addresses} {
			p := Problem{Via: via, Endpoints: endpoints, Starts: []Start{{State: State{Classic: true}}}}
			for _, t := range p.steps() {
				fmt.Fprintf(&b, "%s %s %s %q %t %t %t %d %d\n", via, endpoints, t.ID, t.Undo, t.Bridge, t.Hold, t.Irreversible, len(t.needs), len(t.phases))
			}
		}
	}
	return b.String()
}

// checkModel returns what is wrong with the model that a plan was made with and what
// to do about it; empty if it is this package's.
func checkModel(model, program string) (what, next string) {
	switch model {
	case Model(), releasedModel:
		return "", ""
	case "":
		what = "made by an earlier Muster release, which did not record its cluster model"
	default:
		what = fmt.Sprintf("made by an incompatible Muster release (cluster model %s, and this release has %s)", humanize.Short(model), Model())
	}
	with := "the release that started it"
	if program != "" {
		with = "muster " + humanize.Short(program) + ", which made it"
	}
	return what, "if a run of it has started, finish the run with " + with + "; otherwise make a new plan with muster plan"
}

// Usable returns a [*FileError] if the plan was made with another model of clusters,
// so that it can be read but neither carried out, previewed nor rolled back. where
// names the plan in the error.
func (f File) Usable(where string) error {
	if what, next := checkModel(f.Model, f.Program); what != "" {
		return &FileError{Where: where, What: what, Next: next}
	}
	return nil
}

// Reprove walks through the steps of a plan that was read. One that an earlier muster
// found may not hold by what this one knows; that is a [*FileError], and where names the
// plan in it.
func (f File) Reprove(ctx context.Context, where string) error {
	refuse := func(why string) error {
		return &FileError{Where: where, What: "this release finds the plan unsafe: " + why, Next: "make a new plan with muster plan"}
	}
	steps := make([]Step, len(f.Steps))
	for i, s := range f.Steps {
		var err error
		if steps[i], err = f.Problem.step(s.ID); err != nil {
			return refuse(err.Error())
		}
	}
	found, err := f.Problem.check(ctx, steps)
	if len(found) > 0 {
		v := found[0]
		return refuse(fmt.Sprintf("at step %d, %s", v.Step, v.Story[len(v.Story)-1]))
	}
	if err != nil {
		return err
	}
	if w := f.Problem.walk(ctx, steps, false); w.stuck >= 0 && w.err == nil {
		return refuse(fmt.Sprintf("at step %d, this check would fail: %s", w.stuck+1, steps[w.stuck].ready(&f.Problem, w.nominal[w.stuck])))
	}
	return ctx.Err()
}
