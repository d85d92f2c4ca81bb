package main

import (
	"flag"
	"fmt"
	"html"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/testing/ptytest"
)

var update = flag.Bool("update", false, "rewrite README's picture")

const picturePath = "../docs/migrate.svg"

// figures matches what depends on the order in which goroutines run: the number of probes, and times.
var figures = regexp.MustCompile(`[\d,]+ so far|\d\d:\d\d|\d+ (min|s)\b( \d+ s\b)?`)

// checkPicture compares README's picture with a frame, from its first step on.
func checkPicture(t *testing.T, frame ptytest.Frame) {
	t.Helper()
	for len(frame) > 0 && !strings.HasPrefix(frame.String(), "step") {
		frame = frame[1:]
	}
	drawn := drawSVG(frame)
	if *update {
		if err := os.WriteFile(picturePath, []byte(drawn), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	stored, err := os.ReadFile(picturePath)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(figures.ReplaceAllString(string(stored), "N"), figures.ReplaceAllString(drawn, "N")); diff != "" {
		t.Errorf("%s is stale; run make picture (-stored +now):\n%s", picturePath, diff)
	}
}

// attributes are the SVG attributes for the parameters of SGR sequences.
var attributes = map[string]string{
	"1": ` font-weight="bold"`, "2": ` fill="#9198a1"`,
	"31": ` fill="#ff7b72"`, "32": ` fill="#3fb950"`, "33": ` fill="#d29922"`, "36": ` fill="#39c5cf"`,
}

func drawSVG(frame ptytest.Frame) string {
	const cellWidth, rowHeight, margin = 8, 17, 16 // in pixels
	var svg strings.Builder
	fmt.Fprintf(&svg, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="ui-monospace,Menlo,Consolas,monospace" font-size="13" fill="#e6edf3">
<rect width="100%%" height="100%%" rx="6" fill="#1c2128"/>
`, ptytest.Columns*cellWidth+2*margin, len(frame)*rowHeight+margin)
	for i, row := range frame {
		fmt.Fprintf(&svg, `<text x="%d" y="%d" xml:space="preserve">`, margin, margin/2+(i+1)*rowHeight)
		for len(row) > 0 {
			var text, style strings.Builder
			first := row[0]
			for ; len(row) > 0 && row[0].Style == first.Style; row = row[1:] {
				text.WriteRune(row[0].Rune)
			}
			for parameter := range strings.SplitSeq(first.Style, ";") {
				style.WriteString(attributes[parameter])
			}
			fmt.Fprintf(&svg, "<tspan%s>%s</tspan>", &style, html.EscapeString(text.String()))
		}
		svg.WriteString("</text>\n")
	}
	return svg.String() + "</svg>\n"
}
