package web

import (
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/migrate/show/page"
)

// writeAuditSectionHTML shows a cluster's audit, what to act on first.
func (it item) writeAuditSectionHTML(p *page.Page) {
	p.Put(`<section id="audit"><h2>Audit <span>%s</span></h2>`, formatTime(it.audited))
	if len(it.Verdict) > 0 {
		p.Put(`<p>%s</p>`, it.id().linkFindings(strings.Join(it.Verdict, " ")))
	}
	if len(it.Findings) == 0 {
		p.Put(`<p class="soft">No findings.</p>`)
	}
	sorted := audit.Sort(it.Findings)
	it.id().putFindings(p, "Blockers", sorted.Blockers, true)
	it.id().putFindings(p, "Warnings", sorted.Warnings, true)
	if it.MissingKopsNote != "" {
		p.Put(`<p class="soft">%s</p>`, it.MissingKopsNote)
	}
	it.id().putFindings(p, "Findings that the migration removes", sorted.Removed, false)
	if notChecked := slices.Concat(it.NotChecked, it.NotSeen); len(notChecked) > 0 {
		p.Put(`<h3>Not checked</h3>`)
		it.id().putList(p, notChecked)
	}
	p.Put(`<h3>Ready for kOps %s: %s</h3>`, it.Readiness.Release, it.ReadyWord())
	it.id().putList(p, slices.Concat(it.Readiness.Blockers, it.Readiness.Unknown, []string{it.Error}))
	p.Put(`</section>`)
}

// putFindings lists findings under a heading, if there are any. Those that need action have a color and a fix.
func (i id) putFindings(p *page.Page, heading string, findings []audit.Finding, needAction bool) {
	if len(findings) == 0 {
		return
	}
	p.Put(`<h3>%s</h3><ul class="rows card">`, heading)
	for _, f := range findings {
		p.Put(`<li><a href="%s"><b>%s %s</b></a>%s<small><bdi>%s</bdi>: %s</small>`, i.findingHref(f.ID), f.ID, f.Title, severityTag(f, needAction), f.Subject, f.Observed)
		if needAction && f.Accepted == nil {
			p.Put(`<small><b>Fix:</b> %s</small>`, i.advice(audit.ReferToAudit(f.Next)))
		}
		p.Put(`</li>`)
	}
	p.Put(`</ul>`)
}

func severityTag(f audit.Finding, colored bool) page.Markup {
	switch {
	case f.Accepted != nil:
		return page.Tag("", "accepted")
	case colored && f.Severity.AtLeast(audit.High):
		return page.Tag("fail", string(f.Severity))
	case colored && f.Severity.AtLeast(audit.Medium):
		return page.Tag("wait", string(f.Severity))
	}
	return page.Tag("", string(f.Severity))
}

// putList puts the lines of an audit that are not empty.
func (i id) putList(p *page.Page, lines []string) {
	p.Put(`<ul class="soft">`)
	for _, l := range lines {
		if l != "" {
			p.Put(`<li>%s</li>`, i.linkFindings(audit.ReferToAudit(l)))
		}
	}
	p.Put(`</ul>`)
}
