package console

import (
	"strings"
	"unicode"

	"github.com/muster-dev/muster/internal/humanize"
)

// Limits of a cell, in bytes.
const (
	// maxCell has room for an explanation.
	maxCell = 2048
	// maxPaddedCell is for a cell that every other row is padded to. It has room for a DNS name.
	maxPaddedCell = 256
)

// Cell makes untrusted text safe for a table: one line, of limited length, with control characters replaced.
func Cell(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.IsSpace(r):
			return ' '
		case unicode.In(r, unicode.Cc, unicode.Bidi_Control):
			return unicode.ReplacementChar
		}
		return r
	}, clipAtWord(text, maxCell))
}

// clipAtWord is [humanize.Clip] between two words, so that half a figure is never shown as a whole one. It cuts only a word that
// is longer than half of the limit.
func clipAtWord(text string, limit int) string {
	if len(text) > limit {
		if space := strings.LastIndexByte(text[:limit+1], ' '); space > limit/2 {
			return text[:space] + " ..."
		}
	}
	return humanize.Clip(text, limit)
}

// sanitizeCells returns rows whose cells cannot break the layout of a table. last is applied to the last cell of each row.
func sanitizeCells(rows [][]string, last func(string) string) [][]string {
	clean := make([][]string, len(rows))
	for i, row := range rows {
		for _, text := range row[:len(row)-1] {
			clean[i] = append(clean[i], Cell(clipAtWord(text, maxPaddedCell)))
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
