package web

import (
	"html"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/muster-dev/muster/docs/findings"
	"github.com/muster-dev/muster/internal/audit"
)

var (
	tag          = regexp.MustCompile(`<span class="soft">[^<]*</span>|<[^>]*>`)
	markdownOnly = regexp.MustCompile("(?m)\\]\\([^)]*\\)|^```.*|^\\d\\. ")
	word         = regexp.MustCompile(`\w+`)
	preformatted = regexp.MustCompile(`(?s)<pre>.*?</pre>|<code>.*?</code>`)
	unrendered   = regexp.MustCompile("`|\\*\\*|\\]\\(|<p>(#|\\|)|<p>[^<]* - [^<]* - ")
)

func TestEveryExplanationHasAllItsWordsAndNoMarkdown(t *testing.T) {
	for _, rule := range audit.Rules() {
		text, _ := findings.Page(rule.ID)
		_, article, _ := strings.Cut(view{}.findingPage(rule.ID, id{}), "<article>")
		article, _, _ = strings.Cut(article, "</article>")

		got := strings.Join(word.FindAllString(html.UnescapeString(tag.ReplaceAllString(article, " ")), -1), "")
		want := strings.Join(word.FindAllString(markdownOnly.ReplaceAllString(text, " "), -1), "")
		if got != want || want == "" {
			t.Errorf("%s has other words than muster explain:\n%s", rule.ID, article)
		}
		if left := unrendered.FindString(preformatted.ReplaceAllString(article, "")); left != "" {
			t.Errorf("%s has the Markdown %q:\n%s", rule.ID, left, article)
		}
	}
}

func TestAnExplanationIsBehindTheSecretAndLeadsBack(t *testing.T) {
	play(t, 1, func(s *setup) {
		address := "http://localhost" + s.board.Path()
		page := s.ask("GET", address+id{s.URL(), "c0"}.findingHref("MU750"), "").Body.String()
		s.wantIn(page, "<h1>MU750: ", `<a href="?cluster=c0&amp;state=s3%3A%2F%2Fstate">c0</a>`, `finding=MU762">labels and taints</a>`, "<pre>accept:\n- id: MU750\n")

		s.wantIn(s.ask("GET", address+"?finding=../findings", "").Body.String(), "<h1>No such finding</h1>", "All clusters")
		if answer := s.ask("GET", "http://localhost/?finding=MU750", ""); answer.Code != http.StatusNotFound {
			s.t.Errorf("without the secret: %d", answer.Code)
		}
	})
}

func TestTheAddressWorksWithoutItsFinalSlash(t *testing.T) {
	play(t, 1, func(s *setup) {
		answer := s.ask("GET", "http://localhost"+strings.TrimSuffix(s.board.Path(), "/")+"?finding=MU602", "")
		if got, want := answer.Header().Get("Location"), s.board.Path()+"?finding=MU602"; got != want {
			s.t.Errorf("%d to %q, want %q", answer.Code, got, want)
		}

		if answer := s.ask("GET", "http://localhost"+s.board.Path()[:5], ""); answer.Code != http.StatusNotFound {
			s.t.Errorf("a part of the secret: %d", answer.Code)
		}
	})
}
