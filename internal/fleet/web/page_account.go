package web

import (
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/page"
	"github.com/muster-dev/muster/internal/shell"
)

// putAccount lays out what muster status says about the cluster's run. The commands of a stop follow its advice, which names them.
func (it item) putAccount(p *page.Page) {
	r, links := it.run, it.id()

	p.Put(`<p class="lead">%s</p>`, r.state.Summary())
	if it.isInProgress() {
		r.putSteps(p)
	}
	if r.unobserved != nil {
		p.Put(`<p class="notice needs-you">The control plane could not be observed: %s</p>`, humanize.Line(r.unobserved.Error()))
	}

	if r.stop.Cause == "" {
		links.putRows(p, "", r.rows)
		links.putRows(p, "commands", r.suggestions)
		return
	}

	links.putStop(p, r.stop)
	links.putWorkloads(p, r.workloads)
	links.putRows(p, "commands", r.suggestions)
	links.putRows(p, "", r.rows)
}

func (i id) putStop(p *page.Page, stop runstate.Stop) {
	p.Put(`<div class="stop" data-urgent="%v"><p class="urgency">%s</p><p><b>%s</b></p><ul>`, stop.Urgent, stop.DescribeUrgency(), i.advice(stop.First))
	for _, detail := range stop.Details {
		p.Put(`<li>%s</li>`, i.advice(detail))
	}
	p.Put(`</ul></div>`)
}

func (i id) putWorkloads(p *page.Page, table runstate.WorkloadTable) {
	if len(table.Workloads) == 0 {
		return
	}

	p.Put(`<div class="workloads"><h2>Workloads <span>%s</span></h2>`, table.DescribeAsOf())
	for _, w := range table.Workloads {
		p.Put(`<h3><bdi>%s</bdi> <span>%s</span></h3>`, w.Name, prefixIfNotEmpty("ready pods: ", runstate.DescribePods(w)))
		i.putRows(p, "", table.Details(w))
	}
	p.Put(`</div>`)
}

// putRows puts rows as a description list of a CSS class.
func (i id) putRows(p *page.Page, class string, rows runstate.Rows) {
	p.Put(`<dl class="account %s">`, class)
	for _, row := range rows {
		if row.Label != "" {
			p.Put(`<dt>%s</dt>`, row.Label)
		}

		switch row.Kind {
		case runstate.CommandRow:
			p.Put(`<dd>%s</dd>`, i.command(row.Text))
		case runstate.AdviceRow:
			p.Put(`<dd>%s</dd>`, i.advice(row.Text))
		case runstate.TextRow:
			p.Put(`<dd>%s</dd>`, i.linkFindings(row.Text))
		}
	}
	p.Put(`</dl>`)
}

// advice returns Muster's own prose, in which each command can be selected with one click.
func (i id) advice(text string) page.Markup {
	return page.Fragment(func(p *page.Page) {
		for text != "" {
			before, command, after := shell.CutCommand(text)
			p.Put(`%s`, i.linkFindings(before))
			if command != nil {
				p.Put(` %s `, i.command(strings.Join(command, " ")))
			}
			text = after
		}
	})
}

// command returns a command whose lines break between words, and not at hyphens.
func (i id) command(line string) page.Markup {
	return page.Fragment(func(p *page.Page) {
		p.Put(`<code class="command">`)
		for n, word := range strings.Split(line, " ") {
			if n > 0 {
				p.Put(` `)
			}
			p.Put(`<span>%s</span>`, i.linkFindings(word))
		}
		p.Put(`</code>`)
	})
}
