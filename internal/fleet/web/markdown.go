package web

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/show/page"
)

// This file renders the part of Markdown that docs/findings uses. Anything else stays text.

const (
	fence      = "```"
	codeIndent = "    "
)

var (
	heading    = regexp.MustCompile(`^(#{1,3}) (.*)`)
	listMarker = regexp.MustCompile(`^(?:-|(\d+)\.) `)
	// inlineSpan has a group for code, bold text, the text and the target of a link, and an address by itself.
	inlineSpan = regexp.MustCompile("`([^`]+)`" + `|\*\*(.+?)\*\*|\[([^\]]+)\]\(([^)\s]+)\)|(https://\S*[^\s.,;:)])`)
)

func (i id) putMarkdown(p *page.Page, text string) {
	for lines := strings.Split(text, "\n"); len(lines) > 0; {
		block := lines[:blockLength(lines)]
		i.putBlock(p, block)
		lines = lines[len(block):]
	}
}

// blockLength returns the number of lines of the block with which some lines begin.
func blockLength(lines []string) int {
	switch {
	case lines[0] == "":
		return 1
	case strings.HasPrefix(lines[0], fence) && slices.Contains(lines[1:], fence):
		return slices.Index(lines[1:], fence) + 2
	case slices.Contains(lines, ""):
		return slices.Index(lines, "")
	}

	return len(lines)
}

func (i id) putBlock(p *page.Page, lines []string) {
	first := lines[0]
	switch {
	case first == "":
	case strings.HasPrefix(first, fence) && len(lines) > 1:
		p.Put(`<pre>%s</pre>`, strings.Join(lines[1:len(lines)-1], "\n"))
	case strings.HasPrefix(first, codeIndent):
		indent := strings.TrimSuffix(first, strings.TrimLeft(first, " "))
		p.Put(`<pre>%s</pre>`, strings.Join(lists.Map(lines, func(line string) string { return strings.TrimPrefix(line, indent) }), "\n"))
	case heading.MatchString(first) && len(lines) == 1:
		parts := heading.FindStringSubmatch(first)
		p.Put(`<h%d>%s</h%[1]d>`, len(parts[1]), parts[2])
	case strings.HasPrefix(first, "|") && len(lines) > 2:
		i.putMarkdownTable(p, lines)
	case listMarker.MatchString(first):
		i.putMarkdownList(p, lines)
	default:
		p.Put(`<p>%s</p>`, i.inline(strings.Join(lines, " ")))
	}
}

func (i id) putMarkdownTable(p *page.Page, lines []string) {
	cells := func(line string) []string {
		return lists.Map(strings.Split(strings.Trim(line, "|"), "|"), strings.TrimSpace)
	}

	var rows [][]any
	for _, line := range lines[2:] { // the second line is the rule below the headings
		rows = append(rows, lists.Map(cells(line), func(cell string) any { return i.inline(cell) }))
	}

	p.Table(cells(lines[0]), rows)
}

func (i id) putMarkdownList(p *page.Page, lines []string) {
	var items []string
	for _, line := range lines {
		if marker := listMarker.FindString(line); marker != "" {
			items = append(items, line[len(marker):])
		} else {
			items[len(items)-1] += " " + strings.TrimSpace(line)
		}
	}

	body := page.Fragment(func(p *page.Page) {
		for _, item := range items {
			p.Put(`<li>%s</li>`, i.inline(item))
		}
	})

	if number := listMarker.FindStringSubmatch(lines[0])[1]; number != "" {
		p.Put(`<ol start="%s">%s</ol>`, number, body)
	} else {
		p.Put(`<ul>%s</ul>`, body)
	}
}

// inline renders the text of a paragraph.
func (i id) inline(text string) page.Markup {
	return page.Fragment(func(p *page.Page) {
		for {
			span := inlineSpan.FindStringSubmatch(text)
			if span == nil {
				p.Put(`%s`, i.linkFindings(text))
				return
			}

			before, after, _ := strings.Cut(text, span[0])
			p.Put(`%s`, i.linkFindings(before))
			text = after

			switch code, bold, label, target, address := span[1], span[2], span[3], span[4], span[5]; {
			case code != "":
				p.Put(`<code>%s</code>`, code)
			case bold != "":
				p.Put(`<b>%s</b>`, i.inline(bold))
			case address != "":
				i.putLink(p, address, address)
			default:
				i.putLink(p, strings.ReplaceAll(label, "`", ""), target)
			}
		}
	})
}

// putLink puts a link of a finding's page. The server does not have the rest of the manual, so such a link names its file.
func (i id) putLink(p *page.Page, label, target string) {
	finding := strings.TrimSuffix(target, ".md")
	switch {
	case strings.HasPrefix(target, "https://"):
		p.Put(`<a href="%s" rel="noreferrer">%s</a>`, target, label)
	case findingID.FindString(target) == finding:
		p.Put(`<a href="%s">%s</a>`, i.findingHref(finding), label)
	default:
		p.Put(`%s <span class="soft">(see %s)</span>`, label, path.Join("docs/findings", target))
	}
}
