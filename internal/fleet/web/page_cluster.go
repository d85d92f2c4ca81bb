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
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/page"
	"github.com/muster-dev/muster/internal/shell"
)

const (
	maxGates = 4
	// maxSquares is the size of a group above which a square stands for several nodes.
	maxSquares = 60
)

// clusterPage shows one cluster.
func (v view) clusterPage(it item, t shell.Target) (html string) {
	title, news := it.title()+": "+it.word, it.word+" "+it.detail
	if it.kind == urgent {
		title, news = "Urgent: "+title, it.run.stop.DescribeUrgency()+" "+news
	}

	return v.renderPage(title, news, func(p *page.Page) {
		p.Put(`%s<div class="title"><h1>%s</h1> %s</div><ul class="facts">`, backLink, it.title(), it.statusBadge())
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

// putCurrentStatus shows the account of the cluster's run. If the run is not the latest that is known, the cluster's status comes first.
func (it item) putCurrentStatus(p *page.Page, t shell.Target) {
	isRunCurrent := it.readError == "" && (it.isInProgress() || it.kind == migrated)

	p.Put(`<section id="now" class="card %s" aria-label="Now">`, it.kind.class())
	if isRunCurrent {
		it.putAccount(p)
	} else {
		it.putStanding(p, t)
	}
	p.Put(`</section>`)

	if it.run == nil || isRunCurrent {
		return
	}

	p.Put(`<section id="last" class="card %s"><h2>Last run`, it.kind.class())
	if it.readError != "" {
		p.Put(` <span class="warn">as of %s; the data may be out of date</span>`, formatTime(it.run.state.AsOf))
	}
	p.Put(`</h2>`)
	it.putAccount(p)
	p.Put(`</section>`)
}

// putStanding shows what the audit has found or what could not be read, and the command to run.
func (it item) putStanding(p *page.Page, t shell.Target) {
	var fine string
	switch it.kind {
	case readyToMigrate:
		fine = "There is a plan, and no blocker was found. See what was not checked."
	case ready:
		fine = fmt.Sprintf("You can upgrade to kOps %s now.", kops.FirstReleaseWithoutGossip)
	}
	p.Put(`<p class="lead"><bdi>%s</bdi></p>`, it.id().linkFindings(cmp.Or(it.detail, fine)))

	var rows runstate.Rows
	if it.Cost != nil && !it.isInProgress() {
		rows.Add("Migration", describeMigrationCost(it.Cost))
	}
	if it.next != "" {
		rows.AddCommands("Next", shell.Command("muster %s %s", strings.Fields(it.next), t.Args()))
	}
	it.id().putRows(p, "", rows)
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
	if probes := r.migration.DescribeProbes(); probes != "" {
		p.Put(`<li><span>API: %s</span></li>`, probes)
	}
	gates := r.latestGates(maxGates)
	for _, g := range gates {
		p.Put(`<li><span>%s</span>%s<small>%s%s</small></li>`, g.Name, page.Tag(string(g.Verdict), string(g.Verdict)), g.At.UTC().Format(time.TimeOnly), prefixIfNotEmpty(" · ", g.Reason))
	}
	if len(gates) == 0 {
		p.Put(`<li class="soft">No checks yet.</li>`)
	}
	p.Put(`</ul></section>`)
}
