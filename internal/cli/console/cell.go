package console

import (
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
)

// maxPaddedCell is the length in bytes of a cell that every other row is padded to. It has room for a DNS name.
const maxPaddedCell = 256

// Cell is [humanize.Cell].
func Cell(text string) string { return humanize.Cell(text) }

// sanitizeCells returns rows whose cells cannot break the layout of a table. last is applied to the last cell of each row.
func sanitizeCells(rows [][]string, last func(string) string) [][]string {
	clean := make([][]string, len(rows))
	for i, row := range rows {
		for _, text := range row[:len(row)-1] {
			clean[i] = append(clean[i], Cell(humanize.ClipAtWord(text, maxPaddedCell)))
		}
		clean[i] = append(clean[i], last(row[len(row)-1]))
	}
	return clean
}

// foldedCell is [Cell] for text that is folded. It may be a long command, so only huge words are cut.
func foldedCell(text string) string {
	fields := strings.Fields(text)
	for i, word := range fields {
		fields[i] = Cell(word)
	}
	return strings.Join(fields, " ")
}
