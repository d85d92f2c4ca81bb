package web

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/page"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/report"
	"github.com/muster-dev/muster/internal/words"
)

const (
	maxGates = 4
	// maxSquares is the size of a group above which a square stands for several nodes.
	maxSquares = 60
)

// clusterPage shows one cluster. args name it in commands.
func (v view) clusterPage(it item, args string) string {
	return v.frame(it.title()+": "+it.word, it.word+" "+it.detail, func(p *page.Page) {
		p.Put(`%s<h1>%s</h1><ul class="facts">`, backLink, it.title())
		for _, fact := range slices.Concat([]string{it.route(), string(it.Cloud), prefixed("kOps ", it.KopsVersion), it.Store}, it.labels()) {
			if fact != "" {
				p.Put(`<li>%s</li>`, fact)
			}
		}
		p.Put(`</ul>`)
		it.putNow(p, args)
		if r := it.run; r != nil {
			p.Put(`<div id="panels" class="panels">`)
			r.putGroups(p)
			r.putGates(p)
			p.Put(`</div><div id="course">`)
			r.story.PutCourse(p)
			p.Put(`</div>`)
		}
		if it.Readiness != nil {
			it.putAudit(p)
		}
	})
}

func (it item) route() string {
	if it.underWay() {
		return it.run.story.From + " → " + it.run.story.To
	}
	return prefixed("topology ", string(it.Topology))
}

func prefixed(prefix, text string) string {
	if text == "" {
		return ""
	}
	return prefix + text
}

// putNow says where the cluster is, what comes next, and what to type.
func (it item) putNow(p *page.Page, args string) {
	fine := "there is a plan, and no blocker"
	if it.kind == ready {
		fine = fmt.Sprintf("kOps %s may update it now", cluster.Deadline().Refused)
	}
	p.Put(`<section id="now" class="card %s" aria-label="Now"><p class="lead">%s <bdi>%s</bdi></p>`, it.kind.class(), it.badge(), cmp.Or(it.detail, fine))
	lines := [][2]string{{"Crossing", costText(it.Cost)}}
	if r := it.run; it.underWay() {
		r.putSteps(p)
		lines = r.outlook()
	} else if r != nil {
		lines = [][2]string{{"Last run", r.Over + ", " + moment(r.story.Ended)}}
	}
	p.Put(`<dl>`)
	for _, l := range lines {
		if l[1] != "" {
			p.Put(`<dt>%s</dt><dd>%s</dd>`, l[0], l[1])
		}
	}
	p.Put(`</dl>`)
	if it.next != "" {
		p.Put(`<code><span>muster</span>`)
		for word := range strings.SplitSeq(it.next+" "+args, " ") { // lines break between words, not at hyphens
			p.Put(` <span>%s</span>`, word)
		}
		p.Put(`</code>`)
	}
	p.Put(`</section>`)
}

// outlook returns headings and texts about a run that is under way; a text may be empty.
func (r *run) outlook() [][2]string {
	var action, next, approval string
	if a, ok := r.action(); ok {
		action = fmt.Sprintf("%s, since %s%s", a.What, a.Began.UTC().Format(time.TimeOnly), prefixed(": ", a.Result))
	}
	if ahead := r.NotStarted(); len(ahead) > 0 {
		next = fmt.Sprintf("step %d, %s", ahead[0].Number, ahead[0].Title)
	}
	if s, ok := r.NextUnapproved(); ok {
		approval = fmt.Sprintf("before step %d: %s%s", s.Number, s.Why, reconcile.DowntimeNotice(r.problem, s.ID))
	}
	var approved []string
	for _, a := range r.Approvals() {
		approved = append(approved, fmt.Sprintf("step %d %s", a.Step, a.Request))
	}
	var probes report.Availability
	for _, a := range r.story.Availability {
		probes.Sent, probes.Failed = probes.Sent+a.Sent, probes.Failed+a.Failed
	}
	return [][2]string{
		{"Done", fmt.Sprintf("%d of %d steps, %s replaced", r.Leg.Done, len(r.Leg.Steps), words.Count(r.story.Replacements.Total, "node"))},
		{"Probes", fmt.Sprintf("%d sent, %d failed", probes.Sent, probes.Failed)},
		{"Action", action}, {"Next", next}, {"Needs approval", approval}, {"Approved", strings.Join(approved, "; ")},
		{"Last entry", moment(r.story.Ended) + prefixed(", by ", r.Lock.Owner)},
	}
}

// putGroups draws each group's nodes: those that were replaced, the one that is, and those that are as they were.
func (r *run) putGroups(p *page.Page) {
	replaced := r.story.ReplacedOnTheWay(r.Leg.Direction)
	if r.Leg.Number == 1 { // with those that a person replaced, which are not counted by leg
		clear(replaced)
		for _, n := range r.story.Replacements.Nodes {
			replaced[n.Group]++
		}
	}
	action, acting := r.action()
	p.Put(`<section class="card"><h2>Groups</h2><ul class="rows">`)
	for _, g := range r.problem.Groups {
		size, done, again := g.Size(), replaced[g.Name], ""
		if size > 0 && done > size {
			done, again = (done-1)%size+1, " again"
		}
		p.Put(`<li><b>%s</b><span class="soft">%d of %d replaced%s</span><span class="nodes" aria-hidden="true">`, g.Name, done, size, again)
		squares := min(size, maxSquares)
		for i := range squares {
			class := stage(i, done*squares/size)
			if class == "now" && !(acting && action.Group == g.Name && action.Replaces > 0) {
				class = "ahead"
			}
			p.Put(`<i class="%s"></i>`, class)
		}
		facts := prefixed(" · boots by ", r.fact(g.Name, "boot path")) + prefixed(" · generations after the last step: ", r.fact(g.Name, "generations"))
		p.Put(`</span><small>%s</small></li>`, strings.TrimPrefix(facts, " · "))
	}
	p.Put(`</ul><p class="nodes keys" aria-hidden="true"><i class="behind"></i>replaced<i class="now"></i>under way<i class="ahead"></i>as before</p></section>`)
}

func (r *run) putGates(p *page.Page) {
	p.Put(`<section class="card"><h2>Latest gates</h2><ul class="rows">`)
	gates := r.gates(maxGates)
	for _, g := range gates {
		p.Put(`<li><span>%s</span>%s<small>%s%s</small></li>`, g.Name, page.Tag(string(g.Verdict), string(g.Verdict)), g.At.UTC().Format(time.TimeOnly), prefixed(" · ", g.Reason))
	}
	if len(gates) == 0 {
		p.Put(`<li class="soft">None has answered yet.</li>`)
	}
	p.Put(`</ul></section>`)
}

func (it item) putAudit(p *page.Page) {
	p.Put(`<section id="audit"><h2>Audit <span>%s</span></h2><p>Ready for kOps %s: <b>%s</b></p>`, moment(it.audited), it.Readiness.Release, it.ReadyWord())
	putList(p, slices.Concat(it.Readiness.InTheWay, it.Readiness.Unknown, []string{it.Error}))
	p.Put(`<ul class="rows card">`)
	for _, f := range it.Findings {
		p.Put(`<li><b>%s %s</b>%s<small><bdi>%s</bdi>: %s</small>`, f.ID, f.Title, severityTag(f), f.Subject, f.Observed)
		if f.Blocks != audit.Nothing {
			p.Put(`<small><b>Blocks: %s.</b> Next: %s</small>`, f.Blocks, f.Next)
		}
		p.Put(`</li>`)
	}
	if len(it.Findings) == 0 {
		p.Put(`<li class="soft">No findings.</li>`)
	}
	p.Put(`</ul>`)
	if len(it.NotSeen) > 0 {
		p.Put(`<h3>Not seen</h3>`)
		putList(p, it.NotSeen)
	}
	p.Put(`</section>`)
}

func severityTag(f audit.Finding) page.Markup {
	switch {
	case f.Accepted != nil:
		return page.Tag("", "accepted")
	case f.Severity.AtLeast(audit.High):
		return page.Tag("fail", string(f.Severity))
	case f.Severity.AtLeast(audit.Medium):
		return page.Tag("wait", string(f.Severity))
	}
	return page.Tag("", string(f.Severity))
}

// putList puts the lines that are not empty.
func putList(p *page.Page, lines []string) {
	p.Put(`<ul class="soft">`)
	for _, l := range lines {
		if l != "" {
			p.Put(`<li>%s</li>`, l)
		}
	}
	p.Put(`</ul>`)
}
