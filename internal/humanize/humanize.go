// Package humanize formats numbers and untrusted text for messages, plans and pages. It is pure, and imports no other
// package of Muster.
package humanize

import "strings"

// Short truncates an untrusted name or value so that it fits into a message.
func Short[S ~string](s S) string { return Clip(string(s), 80) }

// Line turns an external message into one line, short enough to embed in another message.
func Line(s string) string {
	return Clip(strings.ToValidUTF8(strings.Join(strings.Fields(s), " "), ""), 240)
}

// JoinedErrors returns the text of an error on one line, with semicolons where errors.Join puts line breaks.
func JoinedErrors(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }

// FirstLine returns the first line of an error's text.
func FirstLine(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}

// Clip truncates text of more than limit bytes at a character boundary, and appends "...".
func Clip(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	return strings.ToValidUTF8(s[:limit], "") + "..."
}

// FirstFew joins the first three items of a list, and counts the rest.
func FirstFew(items []string, separator string) string {
	const shown = 3
	if len(items) <= shown {
		return strings.Join(items, separator)
	}
	return strings.Join(items[:shown], separator) + separator + "and " + Thousands(len(items)-shown) + " more"
}

// Distance returns the number of insertions, deletions, substitutions and swaps of neighbours between two words: the
// optimal string alignment distance.
func Distance(a, b string) int {
	rows := make([][]int, len(a)+1)
	for i := range rows {
		rows[i] = make([]int, len(b)+1)
		rows[i][0] = i
	}
	for j := range rows[0] {
		rows[0][j] = j
	}
	for i := 1; i <= len(a); i++ {
		for j := 1; j <= len(b); j++ {
			other := 1
			if a[i-1] == b[j-1] {
				other = 0
			}
			rows[i][j] = min(rows[i-1][j]+1, rows[i][j-1]+1, rows[i-1][j-1]+other)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				rows[i][j] = min(rows[i][j], rows[i-2][j-2]+1)
			}
		}
	}
	return rows[len(a)][len(b)]
}

// Capitalize returns a text as the beginning of a sentence. A first word that is a name, such as kOps or spec.image, stays as it is.
func Capitalize(text string) string {
	word, _, _ := strings.Cut(text, " ")
	isName := strings.Trim(word, "abcdefghijklmnopqrstuvwxyz") != "" || word == "etcd" || word == "kops" || word == "muster"
	if word == "" || isName {
		return text
	}
	return strings.ToUpper(text[:1]) + text[1:]
}
