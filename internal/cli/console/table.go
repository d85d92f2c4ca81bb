package console

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/humanize/columns"
)

const (
	columnGap = 2
	// minWrapWidth is the narrowest column in which wrapped sentences can still be read.
	minWrapWidth = 30
)

// Table prints as many columns as the header has. On a terminal that is too narrow, the last column is wrapped, and cells
// for which there is no room are printed below their row, each with its heading.
func (s Streams) Table(header []string, rows [][]string) {
	writeTable(s.Out, "", sanitizeCells(append([][]string{header}, rows...), Cell), terminalWidthOrZero(s.Out))
}

// OptionalTable prints a blank line and a table, or nothing if there are no rows.
func (s Streams) OptionalTable(header []string, rows [][]string) {
	if len(rows) > 0 {
		fmt.Fprintln(s.Out)
		s.Table(header, rows)
	}
}

// writeTable prints rows, the header first. A width of 0 is no limit.
func writeTable(w io.Writer, indent string, rows [][]string, width int) {
	width = cmp.Or(width, math.MaxInt32)
	header, body := rows[0], rows[1:]
	last := len(header) - 1
	widths := paddedWidths(rows)[:last]
	padded, used := 0, len(indent)
	for ; padded < last && (padded == 0 || used+widths[padded] <= width); padded++ {
		used += widths[padded] + columnGap
	}
	room := width - used
	lastFits := func(row []string) bool {
		return padded == last && (room >= minWrapWidth || columns.Count(row[last]) <= room)
	}
	showLast := lastFits(header) && (len(body) == 0 || slices.ContainsFunc(body, lastFits))
	for i, row := range rows {
		line := indent + pad(row[:padded], widths)
		if showLast && lastFits(row) {
			writeHanging(w, line, row[last], width)
			continue
		}
		fmt.Fprintln(w, strings.TrimRight(line, " "))
		for column := padded; i > 0 && column <= last; column++ {
			if row[column] != "" {
				writeHanging(w, indent+"    "+header[column]+": ", row[column], width)
			}
		}
	}
}

// FoldRowsTo writes indented rows whose columns line up. The last cell of each row is wrapped to fit the width, or printed
// below the row if the others leave it no room. If the first row consists of upper-case headings, the layout is that of
// [Streams.Table].
func FoldRowsTo(out io.Writer, rows [][]string, width int) {
	const indent = "  "
	rows = sanitizeCells(rows, foldedCell)
	if startsWithHeaderRow(rows) {
		writeTable(out, indent, rows, width)
		return
	}
	widths := paddedWidths(rows)
	for _, row := range rows {
		line, last := indent+pad(row[:len(row)-1], widths), row[len(row)-1]
		if room := width - columns.Count(line); room < minWrapWidth && columns.Count(last) > room {
			if head := strings.TrimRight(line, " "); head != "" {
				fmt.Fprintln(out, head)
			}
			line = indent + "    "
		}
		writeHanging(out, line, last, width)
	}
}

// heading matches the cells of a header. Without digits, it does not match IDs such as MU501.
var heading = regexp.MustCompile(`^[^a-z0-9]*$`)

func startsWithHeaderRow(rows [][]string) bool {
	return len(rows) > 1 && len(rows[0]) > 1 && rows[0][len(rows[0])-1] != "" && heading.MatchString(strings.Join(rows[0], "")) &&
		!slices.ContainsFunc(rows, func(row []string) bool { return len(row) != len(rows[0]) })
}

// paddedWidths returns the width of each column. The last cell of a row does not count, since it is not padded.
func paddedWidths(rows [][]string) (widths []int) {
	for _, row := range rows {
		for i, cell := range row[:len(row)-1] {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], columns.Count(cell))
		}
	}
	return widths
}

// pad joins cells, each padded to its column's width and followed by a gap.
func pad(row []string, widths []int) string {
	var b strings.Builder
	for i, cell := range row {
		b.WriteString(cell + strings.Repeat(" ", widths[i]+columnGap-columns.Count(cell)))
	}
	return b.String()
}

// writeHanging writes text after a prefix. If it is too long, it continues below its own beginning.
func writeHanging(w io.Writer, prefix, text string, width int) {
	hang := columns.Count(prefix)
	if hang+columns.Count(text) > width {
		text = strings.Join(wrapText(text, width-hang), "\n"+strings.Repeat(" ", hang))
	}
	fmt.Fprintln(w, strings.TrimRight(prefix+text, " "))
}
