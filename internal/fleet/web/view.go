package web

import (
	"cmp"
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/fleet"
	"github.com/muster-dev/muster/internal/fleet/inventory"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/show/page"
)

var (
	//go:embed style.css
	style string
	//go:embed live.js
	script string
)

// view is a fleet at one time. Pages are functions of it: while nothing happens, only the ages on them change, once a minute.
type view struct {
	live     bool // served, and not a file
	items    []item
	waves    []fleet.Control
	warnings []string
	audited  time.Time
	done, of int
}

// item is a cluster and its phase.
type item struct {
	clusterState
	phase
}

func (v *view) addCluster(m clusterState) {
	failed := ""
	for _, c := range v.waves {
		failed = cmp.Or(failed, c.Failed[m.Name])
	}
	v.items = append(v.items, item{m, m.phase(failed)})
}

// title names a cluster, or the store that could not be listed.
func (it item) title() string { return cmp.Or(it.Name, it.Store) }

func (it item) statusBadge() page.Markup {
	return page.Fragment(func(p *page.Page) {
		if it.kind == urgent {
			p.Put(`<span class="state urgent" data-word="%s">%[1]s</span> `, urgent)
		}
		p.Put(`<span class="state %s" data-word="%s">%[2]s</span>`, it.kind.class(), it.word)
	})
}

// Snapshot returns the fleet's page as a file that loads and runs nothing.
func Snapshot(rows []inventory.Row, audited time.Time) string {
	v := view{audited: audited}
	for _, r := range rows {
		v.addCluster(clusterState{Row: r})
	}
	return v.fleetPage()
}

// renderPage returns a whole page around what content writes. A screen reader announces news when it changes.
func (v view) renderPage(title, news string, content func(*page.Page)) string {
	policy := "default-src 'none'; base-uri 'none'; form-action 'none'; style-src 'unsafe-inline'; img-src data:"
	if v.live {
		sum := sha256.Sum256([]byte(script))
		policy += "; connect-src 'self'; script-src 'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
	}
	var p page.Page
	p.Put(`<!doctype html><html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="%s"><link rel="icon" href="data:,"><title>%s - Muster</title>
<style>%s%s</style></head><body><header class="top"><span class="brand">Muster</span>`, policy, title, page.Style, page.Markup(style))
	if v.live {
		p.Put(`<span id="link" role="status"></span><button id="freeze" type="button" aria-pressed="false" hidden>Freeze page</button>`)
	}
	p.Put(`</header><main><p id="news" class="unseen" role="status">%s</p><div id="troubles" role="alert">`, news)
	for _, t := range v.warnings {
		p.Put(`<p class="notice needs-you">%s</p>`, t)
	}
	p.Put(`</div>`)
	content(&p)
	p.Put(`</main><footer>This page is read-only. Times are UTC.</footer>`)
	if v.live {
		p.Put(`<script type="module">%s</script>`, page.Markup(script))
	}
	p.End()
	return p.String()
}

func (v view) auditProgressPage() (html string) {
	const title = "Auditing the clusters"
	return v.renderPage(title, title, func(p *page.Page) {
		p.Put(`<h1>%s</h1><p><progress aria-label="clusters read" value="%d" max="%d"></progress> %[2]d of %[4]d</p>`, title, v.done, max(v.of, 1), v.of)
	})
}

const backLink page.Markup = `<nav id="back"><a href="./">All clusters</a></nav>`

func (v view) clusterNotFoundPage(wanted id) (html string) {
	const title = "No such cluster"
	return v.renderPage(title, title, func(p *page.Page) {
		p.Put(`%s<h1>%s</h1><p><bdi>%s</bdi> in <bdi>%s</bdi> is not among the selected clusters.</p>`, backLink, title, wanted.name, wanted.store)
	})
}

// putSteps draws a run's steps as a bar, with a label for screen readers.
func (r *run) putSteps(p *page.Page) {
	p.Put(`<span class="bar" role="img" aria-label="%s">`, r.state.Progress)
	for i, s := range r.Pass.Steps {
		p.Put(`<i class="%s" data-hold="%v" title="%d %s"></i>`, progressClass(i, r.Pass.Done), s.NeedsApproval, s.Number, s.Title)
	}
	p.Put(`</span>`)
}

// progressClass returns the CSS class of item i in a sequence whose first done items are finished.
func progressClass(i, done int) string {
	return []string{"behind", "now", "ahead"}[cmp.Compare(i, done)+1]
}

func describeMigrationCost(c *inventory.Cost) string {
	if c == nil {
		return ""
	}
	about := ""
	if c.FromSpec {
		about = "~"
	}
	return fmt.Sprintf("%s%s, %s", about, humanize.Count(c.Replaced, "node"), humanize.Minutes(c.Minutes))
}

func formatTime(t time.Time) string { return t.UTC().Format("2 Jan 2006, 15:04:05") }
