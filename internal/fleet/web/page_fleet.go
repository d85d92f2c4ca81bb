package web

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/fleet"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/show/page"
)

// maxBlockers is how many of the most common blockers are shown.
const maxBlockers = 4

func (v view) fleetPage() (html string) {
	slices.SortFunc(v.items, func(a, b item) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Store, b.Store))
	})
	var counts [kinds]int
	stores := map[string]bool{}
	for _, it := range v.items {
		counts[it.kind]++
		stores[it.Store] = true
	}
	where := humanize.Count(len(stores), "state store")
	if len(stores) == 1 {
		where = v.items[0].Store
	}
	verdict := fmt.Sprintf("%d of %s ready for kOps %s", counts[ready], humanize.Count(len(v.items), "cluster"), kops.FirstReleaseWithoutGossip)
	if !slices.ContainsFunc(v.items, func(it item) bool { return !it.lab }) {
		verdict = fmt.Sprintf("%d of %s migrated", counts[migrated], humanize.Count(len(v.items), "lab"))
	}
	title := verdict
	if n := counts[needsAttention]; n > 0 {
		title = fmt.Sprintf("%d %s; %s", n, needsAttention.labelForCount(n), title)
	}
	if n := counts[urgent]; n > 0 {
		title = fmt.Sprintf("%d %s; %s", n, urgent, title)
	}
	if len(v.items) == 0 {
		return v.renderPage("No clusters", "No clusters", func(p *page.Page) {
			p.Put(`<h1>No clusters</h1><p>No cluster in the state stores matches the selection. A lab appears when its run starts.</p>`)
		})
	}
	return v.renderPage(title, title, func(p *page.Page) {
		p.Put(`<h1>%s</h1><ul class="facts"><li>%s</li><li>audited %s</li></ul>`, verdict, where, formatTime(v.audited))
		v.putMap(p, counts)
		p.Put(`<div id="panels" class="panels">`)
		for _, c := range v.waves {
			v.writeWaveProgressHTML(p, c)
		}
		v.putBlockers(p)
		p.Put(`</div>`)
		v.putFilters(p, counts)
		v.putTable(p, len(stores) > 1)
	})
}

// putMap draws each cluster as a square, grouped by status. v.items is sorted by status; counts has each group's size.
func (v view) putMap(p *page.Page, counts [kinds]int) {
	p.Put(`<div id="map" aria-hidden="true">`)
	rest := v.items
	for k, n := range counts {
		if n == 0 {
			continue
		}
		p.Put(`<div class="%s" style="--count:%d"><p><b>%[2]d</b> %s</p><div class="map">`, kind(k).class(), n, kind(k).labelForCount(n))
		for _, it := range rest[:n] {
			v.putSquare(p, it)
		}
		rest = rest[n:]
		p.Put(`</div></div>`)
	}
	p.Put(`</div>`)
}

// labelForCount returns the status label to print after n clusters: "1 needs attention", "2 need attention".
func (k kind) labelForCount(n int) string {
	if k == needsAttention && n > 1 {
		return "need attention"
	}
	return k.String()
}

// putSquare draws a cluster as a square. Keyboard and screen reader users have the table instead.
func (v view) putSquare(p *page.Page, it item) {
	p.Put(`<a class="%s" title="%s: %s"`, it.kind.class(), it.title(), it.word)
	if v.live && it.Store != "" {
		p.Put(` tabindex="-1" href="%s"`, it.id().href())
	}
	p.Put(`></a>`)
}

func (v view) writeWaveProgressHTML(p *page.Page, c fleet.Control) {
	byName := make(map[string]item, len(v.items))
	for _, it := range v.items {
		byName[it.Name] = it
	}
	p.Put(`<section class="card"><h2>Waves <span>%d of %d done · fleet %s</span></h2>`, c.Passed, len(c.Waves), c.Fleet)
	if c.Paused != nil {
		p.Put(`<p class="warn">Paused %s</p>`, c.Paused)
	}
	p.Put(`<ol class="waves">`)
	for i, names := range c.Waves {
		p.Put(`<li class="%s"><span>Wave %d</span><span class="map" aria-hidden="true">`, progressClass(i, c.Passed), i+1)
		over := 0
		for _, name := range names {
			it, shown := byName[name]
			if !shown {
				it.Name, it.phase = name, phase{kind: unknown, word: "not on this page"}
			}
			if it.kind >= migrated {
				over++
			}
			v.putSquare(p, it)
		}
		p.Put(`</span><span class="soft">%d of %d done</span></li>`, over, len(names))
	}
	p.Put(`</ol></section>`)
}

// putBlockers shows the blockers that affect the most clusters.
func (v view) putBlockers(p *page.Page) {
	clusters := map[string]int{}
	for _, it := range v.items {
		if it.kind == blocked {
			clusters[it.detail]++
		}
	}
	if len(clusters) == 0 {
		return
	}
	commonest := slices.SortedFunc(maps.Keys(clusters), func(a, b string) int { return cmp.Or(clusters[b]-clusters[a], cmp.Compare(a, b)) })
	p.Put(`<section class="card"><h2>Most common blockers</h2><ol class="obstacles stuck">`)
	for _, what := range commonest[:min(len(commonest), maxBlockers)] {
		var name any = what
		if v.live { // a file has no server for the explanation
			name = id{}.linkFindings(what)
		}
		p.Put(`<li style="--share:%d%%"><span>%s</span><span class="soft">%s</span></li>`, 100*clusters[what]/clusters[commonest[0]], name, humanize.Count(clusters[what], "cluster"))
	}
	p.Put(`</ol></section>`)
}

// putFilters writes a radio button per cluster status, by which CSS filters the table, and a live page's search box.
func (v view) putFilters(p *page.Page, counts [kinds]int) {
	p.Put(`<div id="filters"><fieldset><legend class="unseen">Show</legend><label><input type="radio" name="show" value="all" checked>all <b>%d</b></label>`, len(v.items))
	for k := range kinds {
		p.Put(`<label class="%s" data-count="%d"><input type="radio" name="show" value="%[1]s">%[3]s <b>%[2]d</b></label>`, k.class(), counts[k], k)
	}
	p.Put(`</fieldset>`)
	if v.live {
		p.Put(`<input id="search" type="search" aria-label="Search clusters" aria-keyshortcuts="/" placeholder="Name, label or reason" spellcheck="false" autocapitalize="off">`)
	}
	p.Put(`</div>`)
}

// putTable writes the table of clusters, with explicit ARIA roles: some browsers drop them in a grid layout.
func (v view) putTable(p *page.Page, severalStores bool) {
	p.Put(`<table id="clusters" role="table" aria-label="Clusters"><thead><tr role="row">`)
	for _, head := range []string{"Cluster", "Status", "DNS mode, kOps", "Step, blocker or downtime", "Migration"} {
		p.Put(`<th role="columnheader">%s</th>`, head)
	}
	p.Put(`</tr></thead><tbody>`)
	for _, it := range v.items {
		p.Put(`<tr role="row" id="%s" class="%s" data-labels="%s %s"><th role="rowheader">`, it.id().href(), it.kind.class(), it.Cloud, strings.Join(it.labels(), " "))
		if v.live {
			p.Put(`<a href="%s">%s</a>`, it.id().href(), it.title())
		} else {
			p.Put(`%s`, it.title())
		}
		if severalStores {
			p.Put(` <small>%s</small>`, it.Store)
		}
		p.Put(`</th> <td role="cell">%s</td> <td role="cell">%s <span class="soft">%s</span></td> <td role="cell">%s</td> <td role="cell">`,
			it.statusBadge(), plan.DNSMode(it.DNSMode), it.KopsVersion, it.detailCell())
		if it.isInProgress() {
			it.run.putSteps(p)
		} else if it.kind < migrated {
			p.Put(`%s`, describeMigrationCost(it.Cost))
		}
		p.Put("</td></tr>")
	}
	p.Put(`</tbody></table><p id="nothing" hidden>No cluster matches.</p>`)
	p.Put(`<p id="legend" class="soft">Migration: how many nodes the plan replaces, and how long it takes. A ~ marks an estimate that is based on the spec alone.</p>`)
}

// detailCell returns the cluster's step or blocker, with the urgency of a stop.
func (it item) detailCell() page.Markup {
	return page.Fragment(func(p *page.Page) {
		switch {
		case it.kind == urgent:
			p.Put(`<b class="bad">%s</b> <small>%s</small>`, it.run.stop.DescribeUrgency(), it.detail)
		case it.kind == needsAttention && it.isInProgress() && it.run.stop.Cause != "":
			p.Put(`%s <small>%s</small>`, it.detail, it.run.stop.DescribeUrgency())
		default:
			p.Put(`%s`, it.detail)
		}
	})
}

// labels returns KEY=VALUE for each label, sorted.
func (it item) labels() []string {
	return lists.Map(slices.Sorted(maps.Keys(it.Labels)), func(key string) string { return key + "=" + it.Labels[key] })
}
