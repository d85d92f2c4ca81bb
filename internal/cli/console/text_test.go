package console

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestFoldedTextLeavesTablesAlone(t *testing.T) {
	row := "  1  " + strings.Repeat("a ", 100)
	text := row + "\nrisk: " + strings.TrimSpace(strings.Repeat("word ", 40)) + "\n\nshort\n"
	got := FoldText(text)
	want := row + "\nrisk: " + strings.TrimSpace(strings.Repeat("word ", 22)) + "\n  " + strings.TrimSpace(strings.Repeat("word ", 18)) + "\n\nshort\n"
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestFold(t *testing.T) {
	tests := []struct {
		name, text string
		want       []string
	}{
		{"a text that fits is one line", "one two", []string{"one two"}},
		{"it is broken between words", "one two three", []string{"one two", "three"}},
		{"a word that fits nowhere has a line of its own", "a https://example.com b", []string{"a", "https://example.com", "b"}},
		{"letters count, not bytes", "ää öö üü", []string{"ää öö üü"}},
		{"nothing is one empty line", "", []string{""}},
	}
	for _, tt := range tests {
		if diff := cmp.Diff(tt.want, wrapText(tt.text, 8)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, diff)
		}
	}
}

func TestRowsFitEightyColumnsWithoutBrokenWords(t *testing.T) {
	const long = "a name that nobody should have to read in two halves, nor a sentence without its end"
	for name, rows := range map[string][][]string{
		"short columns": {{"MU310", "high", long}, {"MU1", "", long}},
		"long columns":  {{strings.Repeat("n", 50), "does-not-join", long}, {"short", "joins", "yes"}},
	} {
		var b strings.Builder
		FoldRowsTo(&b, rows, 80)
		for line := range strings.Lines(b.String()) {
			if len(line) > 81 {
				t.Errorf("%s: %d columns: %s", name, len(line)-1, line)
			}
		}
		for word := range strings.FieldsSeq(long) {
			if strings.Count(b.String(), word) < 1 {
				t.Errorf("%s: %q is broken:\n%s", name, word, b.String())
			}
		}
	}
}
