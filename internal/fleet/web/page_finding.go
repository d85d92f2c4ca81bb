package web

import (
	"net/url"
	"regexp"
	"strings"

	"github.com/muster-dev/muster/docs/findings"
	"github.com/muster-dev/muster/internal/migrate/show/page"
)

var findingID = regexp.MustCompile(`\bMU\d{3}\b`)

// findingHref returns the address of a finding's explanation, which leads back to the cluster. The zero id leads back to the fleet.
func (i id) findingHref(finding string) string {
	query := url.Values{"finding": {finding}}.Encode()
	if i == (id{}) {
		return "?" + query
	}

	return i.href() + "&" + query
}

// linkFindings returns a text in which the ID of each finding leads to its explanation.
func (i id) linkFindings(text string) page.Markup {
	return page.Fragment(func(p *page.Page) {
		end := 0
		for _, at := range findingID.FindAllStringIndex(text, -1) {
			finding := text[at[0]:at[1]]
			if _, exists := findings.Page(finding); exists {
				p.Put(`%s<a href="%s">%s</a>`, text[end:at[0]], i.findingHref(finding), finding)
				end = at[1]
			}
		}
		p.Put(`%s`, text[end:])
	})
}

// findingPage shows the text of muster explain. from is the cluster whose page has led to it, if any.
func (v view) findingPage(finding string, from id) (html string) {
	text, exists := findings.Page(finding)
	if !exists {
		text = "# No such finding\n\n`muster explain` lists all findings."
	}
	title, _, _ := strings.Cut(strings.TrimPrefix(text, "# "), "\n")

	return v.renderPage(title, title, func(p *page.Page) {
		if from == (id{}) {
			p.Put(`%s`, backLink)
		} else {
			p.Put(`<nav id="back"><a href="%s">%s</a></nav>`, from.href(), from.name)
		}

		p.Put(`<article>`)
		from.putMarkdown(p, text)
		p.Put(`</article>`)
	})
}
