package explain

import (
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/show/page"
)

// HTML renders the plan as one self-contained page: the verdict, risks and assumptions, then the steps and the states
// that they lead through. trace is a counterexample to show with them, or nil.
func HTML(f plan.File, trace []string) string {
	var p page.Page
	g := graphOf(f, trace)
	p.Begin(g.title)
	p.Put("<header>\n<p class=\"soft\">Migration plan, via %s</p>\n<h1>%s</h1>\n", f.Problem.Via, f.Problem.Cluster)
	writeVerdict(&p, f)
	p.Put("</header>\n<main>\n")
	if c := f.Certificate; c != nil {
		writeListSectionUnlessEmpty(&p, "Already broken", "warn", c.Excused)
		writeListSectionUnlessEmpty(&p, "Risks", "warn", c.Risks)
	}
	writeListSectionUnlessEmpty(&p, "Assumptions", "", assumptions(f))
	writeSteps(&p, f)
	g.writeStates(&p)
	writeObservedFactsTable(&p, f)
	p.Put("</main>\n<footer>Plan <code>%s</code>, format %s.</footer>\n", f.ID, f.Format)
	p.End()
	return p.String()
}

// writeVerdict writes the headline, or why there is no plan.
func writeVerdict(p *page.Page, f plan.File) {
	h := f.Headline()
	switch r := f.Refused; {
	case r != nil:
		p.Put("<p class=\"verdict\">%s %s: %s.</p>\n", page.Tag("fail", "no plan"), h.DescribeModes(), r.Why)
		if r.Invariant != "" {
			p.Put("<p>%s An example is below.</p>\n", describeViolation(*r))
		}
		writeListSectionUnlessEmpty(p, "Options", "", options(*r))
		return
	case len(f.Steps) == 0:
		p.Put("<p class=\"verdict\">%s The cluster already has the DNS mode that you asked for.</p>\n", page.Tag("done", "nothing to do"))
		return
	}
	p.Put("<p class=\"verdict\"><strong>%s.</strong><br/>%s</p>\n", h.String(), describeTerms(f))
	if why := f.Problem.WhyManual(); why != "" {
		p.Put("<p class=\"warn\">Manual plan: %s.</p>\n", why)
	}
	for _, d := range h.Downtime {
		p.Put("<p class=\"warn\">API downtime in step %d: %s.</p>\n", d.Step, d.Description)
	}
	if h.NoRollback > 0 {
		p.Put("<p>No rollback after step %d: %s.</p>\n", h.NoRollback, h.NoRollbackWhy)
	}
	p.Put("<p class=\"soft\">%s</p>\n", describeProof(f))
}

func writeListSectionUnlessEmpty(p *page.Page, heading, cssClass string, items []string) {
	if len(items) == 0 {
		return
	}
	p.Put("<h2>%s</h2>\n<ul class=\"%s\">\n%s</ul>\n", heading, cssClass, page.Items(items))
}

// writeSteps writes the steps, each expandable to its details.
func writeSteps(p *page.Page, f plan.File) {
	if len(f.Steps) == 0 {
		return
	}
	p.Put("<h2>Steps</h2>\n<ol class=\"steps\">\n")
	for _, s := range f.StepsToRun() {
		class, marks := "", page.Markup("")
		if s.NeedsApproval {
			class = "wait"
		}
		for _, mark := range f.Labels(s) {
			marks += " " + page.Tag(class, mark)
		}
		cost := humanize.Minutes(max(s.Cost.Minutes, 1))
		if s.Cost.Replaced > 0 {
			cost = humanize.Count(s.Cost.Replaced, "node") + ", " + cost
		}
		p.Put("<li><details id=\"step-%d\"><summary><span class=\"num\">%d</span><span>%s%s<br/><span class=\"soft\">%s</span></span><span class=\"soft\">%s</span></summary>\n<div class=\"body\">\n",
			s.Number, s.Number, s.Title, marks, s.Why, cost)
		p.Lines("ID", "", []string{string(s.ID)})
		for _, d := range details(f, s) {
			p.Lines(d.Label, "", d.Lines)
		}
		p.Put("</div></details></li>\n")
	}
	p.Put("</ol>\n")
}

// writeStates writes the counterexample, if there is one, and the states with what
// each step changes.
func (g graph) writeStates(p *page.Page) {
	if len(g.trace) > 0 {
		p.Put("<h2>How an unsafe order fails</h2>\n<ol class=\"lost\">\n%s</ol>\n", page.Items(g.trace))
	}
	p.Put("<h2>States</h2>\n<p class=\"soft\">Each box shows the cluster after a step if nothing else happens. The changes of that step are marked with + and &#8722;.</p>\n<ol class=\"states\">\n")
	var before []string
	for i, n := range g.nodes {
		if i > 0 {
			p.Put("<li class=\"edge\">%s <span class=\"soft\">%s</span></li>\n", n.step, strings.Join(n.notes, ", "))
		}
		p.Put("<li><ul class=\"lines\">\n")
		for _, line := range before {
			if !slices.Contains(n.state, line) {
				p.Put("<li class=\"gone\">%s</li>\n", line)
			}
		}
		for _, line := range n.state {
			class := ""
			if i > 0 && !slices.Contains(before, line) {
				class = "new"
			}
			p.Put("<li class=\"%s\">%s</li>\n", class, line)
		}
		p.Put("</ul></li>\n")
		before = n.state
	}
	p.Put("</ol>\n")
}

func writeObservedFactsTable(p *page.Page, f plan.File) {
	if len(f.Observed) == 0 {
		return
	}
	p.Put("<h2>Facts that the plan is based on</h2>\n")
	var rows [][]any
	for _, o := range f.Observed {
		rows = append(rows, []any{o.Subject, o.What, page.Fragment(func(p *page.Page) {
			p.Put("%s", o.Value)
			if len(o.Description) > 0 {
				p.Put("<details><summary class=\"soft\"> %s</summary>", humanize.Count(len(o.Description), "line"))
				p.Lines("", "", o.Description)
				p.Put("</details>")
			}
		})})
	}
	p.Table([]string{"resource", "fact", "value"}, rows)
}
