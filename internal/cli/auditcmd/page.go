package auditcmd

import (
	"bytes"
	"fmt"

	"github.com/muster-dev/muster/internal/cli/console"
)

// page collects text output, so that only the final write can fail.
type page struct {
	bytes.Buffer
	streams console.Streams
}

func newPage(s console.Streams) *page { return &page{streams: s} }

func (p *page) linef(format string, args ...any) { fmt.Fprintf(p, format+"\n", args...) }

// section adds a heading and its rows, whose last column is folded. It adds nothing without rows.
func (p *page) section(heading string, rows [][]string) {
	if len(rows) > 0 {
		p.linef("\n%s", heading)
		p.addTableRows(rows)
	}
}

func (p *page) addTableRows(rows [][]string) { console.FoldRowsTo(p, rows, p.streams.Width()) }

// print writes what was collected to standard output, and empties the page.
func (p *page) print() error {
	_, err := p.WriteTo(p.streams.Out)
	return err
}
