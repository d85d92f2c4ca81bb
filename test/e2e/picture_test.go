//go:build linux

package e2e

import (
	"fmt"
	"html"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/muster-dev/muster/internal/testing/ptytest"
)

// answered matches a question with its answer.
var answered = regexp.MustCompile(`(to start:|/later\]) \S+$`)

// savePicture writes what a terminal showed of muster migrate into $E2E_LOGS, as an SVG that scrolls from one question to the next.
// docs/migrate.svg is that of migrate-1.
func (c *cluster) savePicture(lines []string) {
	dir := os.Getenv("E2E_LOGS")
	if dir == "" {
		return
	}
	const rows, secondsPerScreen = 38, 8
	const cellWidth, rowHeight, margin = 8, 16, 16 // in pixels
	lines = append([]string{"$ muster migrate"}, lines...)
	var text, frames strings.Builder
	var offsets []int
	for i, line := range lines {
		fmt.Fprintf(&text, `<text x="%d" y="%d" xml:space="preserve">%s</text>`+"\n", margin, (i+1)*rowHeight, html.EscapeString(line))
		if answered.MatchString(line) || i == len(lines)-1 {
			offsets = append(offsets, min(rows-i-1, 0)*rowHeight)
		}
	}
	for i, offset := range offsets { // a screen stays for four fifths of its time
		fmt.Fprintf(&frames, "%d%%,%d%%{transform:translateY(%dpx)}", 100*i/len(offsets), (100*i+80)/len(offsets), offset)
	}
	svg := fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="ui-monospace,Menlo,Consolas,monospace" font-size="13">
<style>@keyframes scroll{%s}g{animation:scroll %ds infinite}</style>
<rect width="100%%" height="100%%" rx="6" fill="#1c2128"/><g fill="#e6edf3">
%s</g></svg>
`, ptytest.Columns*cellWidth+2*margin, rows*rowHeight+rowHeight/3, &frames, len(offsets)*secondsPerScreen, &text)
	c.must(os.WriteFile(filepath.Join(dir, c.scenario+".svg"), []byte(svg), 0o644))
}
