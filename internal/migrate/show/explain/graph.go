// Package explain renders a plan for people: as text for a terminal, as an HTML page, or as a graph for Mermaid or Graphviz.
//
// It is pure, and shows only what is in the plan's file. Names from a cluster are untrusted, and are escaped.
package explain

import (
	"fmt"
	"html"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// graph is what the renderers draw: the states that the steps lead through, and
// optionally a counterexample beside them.
type graph struct {
	title string
	nodes []graphNode
	trace []string // the counterexample, in order
}

// graphNode is a state and the step that leads to it.
type graphNode struct {
	step  string // empty for the first
	state []string
	notes []string
}

// graphOf returns a plan as a chain of steps and states for drawing. trace is a counterexample to show with it, or nil.
func graphOf(f plan.File, trace []string) graph {
	g := graph{title: f.Problem.Cluster + ": " + f.Headline().DescribeModes(), trace: trace}
	if len(f.Problem.Starts) > 0 {
		g.nodes = append(g.nodes, graphNode{state: strings.Split(f.Problem.Starts[0].State.String(), "; ")})
	}
	for _, s := range f.StepsToRun() {
		n := graphNode{step: fmt.Sprintf("%d  %s", s.Number, s.Title), state: strings.Split(s.After, "; ")}
		n.notes = append([]string{humanize.Count(s.States, "state") + " checked"}, f.Labels(s)...)
		g.nodes = append(g.nodes, n)
	}
	if f.Refused != nil && len(trace) == 0 {
		g.trace = f.Refused.Trace
	}
	return g
}

// Mermaid renders the plan as a Mermaid flow chart. trace is a counterexample to show next to it, or nil.
func Mermaid(f plan.File, trace []string) string {
	g := graphOf(f, trace)
	quote := func(lines ...string) string {
		return `"` + strings.Join(lists.Map(lines, html.EscapeString), "<br/>") + `"`
	}
	var b strings.Builder
	b.WriteString("flowchart TD\n")
	for i, n := range g.nodes {
		fmt.Fprintf(&b, "  s%d[%s]\n", i, quote(n.state...))
		if i > 0 {
			fmt.Fprintf(&b, "  s%d -->|%s| s%d\n", i-1, quote(append([]string{n.step}, n.notes...)...), i)
		}
	}
	for i, line := range g.trace {
		fmt.Fprintf(&b, "  c%d[%s]:::lost\n", i, quote(line))
		if from := fmt.Sprintf("c%d", i-1); i > 0 {
			fmt.Fprintf(&b, "  %s --> c%d\n", from, i)
		} else if len(g.nodes) > 0 {
			fmt.Fprintf(&b, "  s0 -.-> c0\n")
		}
	}
	if len(g.trace) > 0 {
		b.WriteString("  classDef lost stroke:#b00020,color:#b00020\n")
	}
	return b.String()
}

// Dot renders the plan for Graphviz, as [Mermaid] does.
func Dot(f plan.File, trace []string) string {
	g := graphOf(f, trace)
	quote := func(lines ...string) string {
		joined := strings.Join(lines, "\n")
		joined = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace(joined)
		return `"` + joined + `"`
	}
	var b strings.Builder
	fmt.Fprintf(&b, "digraph plan {\n  label=%s;\n  node [shape=box];\n", quote(g.title))
	for i, n := range g.nodes {
		fmt.Fprintf(&b, "  s%d [label=%s];\n", i, quote(n.state...))
		if i > 0 {
			fmt.Fprintf(&b, "  s%d -> s%d [label=%s];\n", i-1, i, quote(append([]string{n.step}, n.notes...)...))
		}
	}
	for i, line := range g.trace {
		fmt.Fprintf(&b, "  c%d [label=%s, color=red, fontcolor=red];\n", i, quote(line))
		if i > 0 {
			fmt.Fprintf(&b, "  c%d -> c%d [color=red];\n", i-1, i)
		} else if len(g.nodes) > 0 {
			b.WriteString("  s0 -> c0 [style=dashed, color=red];\n")
		}
	}
	b.WriteString("}\n")
	return b.String()
}
