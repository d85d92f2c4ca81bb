//go:build linux

package e2e

import (
	"fmt"
	"html"
	"os"
	"path/filepath"
	"strings"

	"github.com/muster-dev/muster/internal/testing/ptytest"
)

// savePicture writes what a terminal showed of muster migrate into $E2E_LOGS, as SVG. docs/migrate.svg is that of migrate-1.
func (c *cluster) savePicture(lines []string) {
	dir := os.Getenv("E2E_LOGS")
	if dir == "" {
		return
	}
	const cell, row, margin = 8, 17, 16 // in pixels
	lines = append([]string{"$ muster migrate"}, lines...)
	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="ui-monospace, Menlo, Consolas, monospace" font-size="13">`+"\n",
		ptytest.Columns*cell+2*margin, len(lines)*row+margin)
	b.WriteString(`<rect width="100%" height="100%" rx="6" fill="#1c2128"/><g fill="#e6edf3">` + "\n")
	for i, line := range lines {
		fmt.Fprintf(&b, `<text x="%d" y="%d" xml:space="preserve">%s</text>`+"\n", margin, (i+1)*row+margin/2, html.EscapeString(line))
	}
	b.WriteString("</g></svg>\n")
	c.must(os.WriteFile(filepath.Join(dir, c.scenario+".svg"), []byte(b.String()), 0o644))
}
