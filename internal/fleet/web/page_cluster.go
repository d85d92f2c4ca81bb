package web

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/page"
	"github.com/muster-dev/muster/internal/migrate/show/report"
	"github.com/muster-dev/muster/internal/shell"
)

const (
	maxGates = 4
	// maxSquares is the size of a group above which a square stands for several nodes.
	maxSquares = 60
)

// clusterPage shows one cluster.
func (v view) clusterPage(it item, t shell.Target) (html string) {
	return v.renderPage(it.title()+": "+it.word, it.word+" "+it.detail, func(p *page.Page) {
		p.Put(`%s<h1>%s</h1><ul class="facts">`, backLink, it.title())
		for _, fact := range slices.Concat([]string{it.dnsModeText(), string(it.Cloud), prefixIfNotEmpty("kOps ", it.KopsVersion), it.Store}, it.labels()) {
			if fact != "" {
				p.Put(`<li>%s</li>`, fact)
			}
		}
		p.Put(`</ul>`)
		it.putCurrentStatus(p, t)
		if r := it.run; r != nil {
			p.Put(`<div id="panels" class="panels">`)
			r.putGroups(p)
			r.writeLatestChecksHTML(p)
			p.Put(`</div><div id="course">`)
			r.migration.PutProgress(p)
			p.Put(`</div>`)
		}
		if it.Readiness != nil {
			it.writeAuditSectionHTML(p)
		}
	})
}

// dnsModeText returns the cluster's DNS mode for display; during a migration, the modes before and after.
func (it item) dnsModeText() string {
	if it.isInProgress() {
		return it.run.migration.FormatTransition("→")
	}
	return prefixIfNotEmpty("DNS mode ", plan.DNSMode(it.DNSMode))
}

func prefixIfNotEmpty(prefix, text string) string {
	if text == "" {
		return ""
	}
	return prefix + text
}

// putCurrentStatus shows the cluster's status, what comes next, and the command to run.
func (it item) putCurrentStatus(p *page.Page, t shell.Target) {
	var fine string
	switch it.kind {
	case readyToMigrate:
		fine = "There is a plan, and no blocker was found. See what was not checked."
	case ready:
		fine = fmt.Sprintf("You can upgrade to kOps %s now.", kops.FirstReleaseWithoutGossip)
	}
	p.Put(`<section id="now" class="card %s" aria-label="Now"><p class="lead">%s <bdi>%s</bdi></p>`, it.kind.class(), it.statusBadge(), cmp.Or(it.detail, fine))
	lines := [][2]string{{"Migration", describeMigrationCost(it.Cost)}}
	if r := it.run; it.isInProgress() {
		r.putSteps(p)
		lines = r.statusRows()
	} else if r != nil {
		lines = [][2]string{{"Last run", r.migration.Summary()}}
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
		for word := range strings.SplitSeq(shell.Command("%s %s", strings.Fields(it.next), t.Args()).String(), " ") { // lines break between words, not at hyphens
			p.Put(` <span>%s</span>`, word)
		}
		p.Put(`</code>`)
	}
	p.Put(`</section>`)
}

// statusRows returns headings and texts about a run in progress; a text may be empty.
func (r *run) statusRows() [][2]string {
	var action, next, approval string
	if a, ok := r.currentAction(); ok {
		action = fmt.Sprintf("%s, since %s%s", a.What, a.Began.UTC().Format(time.TimeOnly), prefixIfNotEmpty(": ", report.DescribeResult(a.Result)))
	}
	if ahead := r.NotStarted(); r.Begun && len(ahead) > 0 { // otherwise the heading names it
		next = fmt.Sprintf("step %d, %s", ahead[0].Number, ahead[0].Title)
	}
	if s, ok := r.NextUnapproved(); ok && !r.IsAwaitingApproval() {
		approval = fmt.Sprintf("step %d, %s%s", s.Number, s.Title, runstate.DowntimeNotice(r.problem, s.ID))
	}
	var successors string
	if o := r.migration.Outage; o != nil {
		successors = strings.Join(o.Details(), "\n")
	}
	var approved []string
	for _, a := range r.Approvals() {
		approved = append(approved, fmt.Sprintf("step %d %s", a.Step, a.Request))
	}
	return slices.Concat(
		[][2]string{{"State", r.migration.Summary()}, {"Successor", successors}, {"Action", action}, {"Next", next}},
		r.approvalRows(),
		[][2]string{
			{"Replaced", humanize.Count(r.migration.Replacements.Total, "node")}, {"API", r.migration.DescribeProbes()},
			{"Next approval", approval}, {"Approved", strings.Join(approved, "; ")},
			{"Last entry", formatTime(r.migration.Ended) + prefixIfNotEmpty(", by ", r.Lock.Owner)},
		})
}

// approvalRows returns what an operator needs to know to approve the next step; nothing unless the run waits for that.
func (r *run) approvalRows() [][2]string {
	if r.migration.State != journal.StateAwaitingApproval {
		return nil
	}
	var verified []string
	for _, c := range r.prompt.Verified {
		verified = append(verified, c.Name)
	}
	step := "about " + humanize.Minutes(max(r.prompt.Minutes, 1)) + cmp.Or(runstate.DowntimeNotice(r.problem, r.prompt.ID), ", no API downtime")
	if r.prompt.NoRollback {
		step += "; no rollback afterwards"
	}
	return [][2]string{{"This step", step}, {"Verified", strings.Join(verified, "\n")}, {"Check first", strings.Join(r.prompt.CheckFirst, "\n")}}
}

// putGroups draws each group's nodes as replaced, being replaced or not replaced.
func (r *run) putGroups(p *page.Page) {
	replaced := r.migration.ReplacedInLastPass(r.Pass.Direction)
	if r.Pass.Number == 1 { // includes nodes replaced manually, which are not counted by pass
		clear(replaced)
		for _, n := range r.migration.Replacements.Nodes {
			replaced[n.Group]++
		}
	}
	action, acting := r.currentAction()
	p.Put(`<section class="card"><h2>Instance groups</h2><ul class="rows">`)
	for _, g := range r.problem.Groups {
		size, done, again := g.Size(), replaced[g.Name], ""
		if size > 0 && done > size {
			done, again = (done-1)%size+1, " again"
		}
		p.Put(`<li><b>%s</b><span class="soft">%s of %s replaced%s</span><span class="nodes" aria-hidden="true">`, g.Name, humanize.Thousands(done), humanize.Thousands(size), again)
		squares := min(size, maxSquares)
		for i := range squares {
			class := progressClass(i, done*squares/size)
			if class == "now" && !(acting && action.Group == g.Name && action.Replaces > 0) {
				class = "ahead"
			}
			p.Put(`<i class="%s"></i>`, class)
		}
		facts := prefixIfNotEmpty(" · new nodes use: ", r.fact(g.Name, "boot path")) + prefixIfNotEmpty(" · instances after the last step: ", r.fact(g.Name, "generations"))
		p.Put(`</span><small>%s</small></li>`, strings.TrimPrefix(facts, " · "))
	}
	p.Put(`</ul><p class="nodes keys" aria-hidden="true"><i class="behind"></i>replaced<i class="now"></i>being replaced<i class="ahead"></i>not replaced</p></section>`)
}

func (r *run) writeLatestChecksHTML(p *page.Page) {
	p.Put(`<section class="card"><h2>Latest checks</h2><ul class="rows">`)
	gates := r.latestGates(maxGates)
	for _, g := range gates {
		p.Put(`<li><span>%s</span>%s<small>%s%s</small></li>`, g.Name, page.Tag(string(g.Verdict), string(g.Verdict)), g.At.UTC().Format(time.TimeOnly), prefixIfNotEmpty(" · ", g.Reason))
	}
	if len(gates) == 0 {
		p.Put(`<li class="soft">No checks yet.</li>`)
	}
	p.Put(`</ul></section>`)
}
