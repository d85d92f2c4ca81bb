package plan_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/show/explain"
	"github.com/muster-dev/muster/internal/testing/transcript"
)

// testedLine matches the line that changes with every recorded result.
var testedLine = regexp.MustCompile(`(?m)^(Tested|Untested)\b.*`)

// traits are the options that a transcript's "cluster" command may apply to a gossip cluster.
var traits = map[string]func(*plan.Problem){
	"no-balancer": func(p *plan.Problem) { *p = *plan.WithoutBalancer(3, 20) },
	"classic": func(p *plan.Problem) {
		*p = *plan.WithoutBalancer(3, 20).Starting(func(s *plan.State) { s.ClassicLBExists = true })
	},
	"crossed": func(p *plan.Problem) {
		p.Starts[0].State = plan.State{SpecDNSNone: true, ControlPlaneTemplateNoGossip: true, ControlPlane: plan.ControlPlaneNodes{NoGossipKnown: 3}, WorkerTemplates: plan.ClassSet(plan.None), RunningWorkers: plan.ClassSet(plan.None), NLBExists: true, NLBServesAPI: true, NLBServesKopsController: true}
	},
	"--create-balancer": func(p *plan.Problem) { p.CreateBalancer = true },
	"--no-bridge":       func(p *plan.Problem) { p.NoTemporaryChanges = true },
	"--endpoints=list":  func(p *plan.Problem) { p.Endpoints = plan.Addresses },
}

// The transcripts in testdata have these commands:
//
//	cluster TRAIT...   plan for 3 control-plane nodes and 20 workers, and list the steps
//	show               the plan as users see it
//	explain STEP       one step of it
//	why-not ORDER      what becomes of another order
func TestTranscripts(t *testing.T) {
	transcript.Each(t, func(t *testing.T, trace transcript.Path) {
		var f plan.File
		trace.Play(t, map[string]transcript.Command{
			"cluster": func(args string) (string, error) {
				p := plan.Gossiping(3, 20)
				for name := range strings.FieldsSeq(args) {
					if traits[name] == nil {
						return "", fmt.Errorf("no trait %q", name)
					}
					traits[name](p)
				}
				if f = plan.NewFile(plan.MustFind(t, p), nil); f.Refused != nil {
					return explain.Plan(f), nil
				}
				checkHeadline(t, f)
				var steps strings.Builder
				for _, s := range f.Steps {
					fmt.Fprintf(&steps, "%3d. %s\n", s.Number, s.ID)
				}
				return steps.String() + f.DescribeWorkerReplacements(), nil
			},
			"show": func(string) (string, error) {
				text := testedLine.ReplaceAllString(explain.Plan(f), "HOW FAR THIS IS TESTED")
				return strings.Replace(text, "Plan "+f.ShortID(), "Plan ID", 1), nil
			},
			"explain": func(id string) (string, error) {
				step, err := f.FindStep(id)
				return explain.Step(f, step), err
			},
			"why-not": func(order string) (string, error) {
				proposal, err := plan.WhyNot(t.Context(), f.Plan, order)
				return explain.Proposal(proposal), err
			},
		})
	})
}
