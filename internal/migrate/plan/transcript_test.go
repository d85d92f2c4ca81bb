package plan

import (
	"fmt"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/testing/transcript"
)

// traits are the options that a transcript's "cluster" command may apply to a gossip cluster.
var traits = map[string]func(*Problem){
	"no-balancer": func(p *Problem) { *p = *withoutBalancer(3, 20) },
	"classic":     func(p *Problem) { *p = *withoutBalancer(3, 20).starting(func(s *State) { s.ClassicLBExists = true }) },
	"crossed": func(p *Problem) {
		p.Starts[0].State = State{SpecDNSNone: true, ControlPlaneTemplateNoGossip: true, ControlPlane: ControlPlaneNodes{NoGossipKnown: 3}, WorkerTemplates: ClassSet(None), RunningWorkers: ClassSet(None), NLBExists: true, NLBServesAPI: true, NLBServesKopsController: true}
	},
	"--create-balancer": func(p *Problem) { p.CreateBalancer = true },
	"--no-bridge":       func(p *Problem) { p.NoTemporaryChanges = true },
	"--endpoints=list":  func(p *Problem) { p.Endpoints = Addresses },
}

// The transcripts in testdata have these commands:
//
//	cluster TRAIT...   plan for 3 control-plane nodes and 20 workers, and list the steps
//	show               the plan as users see it
//	explain STEP       one step of it
//	why-not ORDER      what becomes of another order
func TestTranscripts(t *testing.T) {
	transcript.Each(t, func(t *testing.T, trace transcript.Path) {
		var f File
		trace.Play(t, map[string]transcript.Command{
			"cluster": func(args string) (string, error) {
				p := gossiping(3, 20)
				for name := range strings.FieldsSeq(args) {
					if traits[name] == nil {
						return "", fmt.Errorf("no trait %q", name)
					}
					traits[name](p)
				}
				if f = NewFile(mustFind(t, p), nil); f.Refused != nil {
					return f.Text(), nil
				}
				checkHeadline(t, f)
				return numberLines(ids(f.Plan)) + f.DescribeWorkerReplacements(), nil
			},
			"show": func(string) (string, error) { return strings.Replace(f.Text(), "Plan "+f.ShortID(), "Plan ID", 1), nil },
			"explain": func(id string) (string, error) {
				step, err := f.FindStep(id)
				return f.Explain(step), err
			},
			"why-not": func(order string) (string, error) {
				proposal, err := WhyNot(t.Context(), f.Plan, order)
				return proposal.Text(), err
			},
		})
	})
}
