package console

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/humanize/columns"
)

// Fit folds the lines of a text that the terminal would break inside a word. What goes to a
// file or a program stays as it is, so that a line can be searched for.
func (s Streams) Fit(text string) string {
	if terminalWidthOrZero(s.Out) == 0 {
		return text
	}
	return fitToWidth(text, s.Width())
}

var (
	// spacedCell matches one column with the spaces before it; several spaces separate columns, except between quotes.
	spacedCell = regexp.MustCompile(` *` + cellWord + `( ` + cellWord + `)*`)
	// proseWord is a word, or a figure with its unit.
	proseWord = regexp.MustCompile(numberWithUnit + `|\S+`)
	// shellWord is a proseWord, or what quotes make one word of.
	shellWord = regexp.MustCompile(`(?:-\S+=)?(?:'[^']*'(?:\\')?)+\S*|"[^"\s]*\$[^"]*"\S*|` + numberWithUnit + `|\S+`)
)

// cellWord matches what a shell's single quotes make one word of, or any other word.
const cellWord = `(?:(?:-\S+=)?(?:'[^']*'(?:\\')?)+[^ ]*|[^ ]+)`

// numberWithUnit matches a number with its unit, such as "22.4 s" or "1 h 14 min". It is never split over two lines.
const numberWithUnit = `\S*\d (?:(?:h|min) \d+ )?(?:ms|s|min|h|days|[KMG]iB)\b\S*`

// lineContinuation ends a line whose command continues on the next. A partial command may do more than the whole, so a
// copied command must stay in one piece.
const lineContinuation = ` \`

// commandNames are the binaries whose command lines are printed for the user to copy.
var commandNames = []string{"muster", "muster-agent", "muster-peer", "kops", "kubectl", "terraform", "aws", "az", "gcloud", "ssh", "ssh-keygen", "systemctl", "tofu", "docker", "sudo", "echo", "swift"}

// kopsPath matches a kops binary that is named by its path or its version, such as kops-1.35.2.
var kopsPath = regexp.MustCompile(`(^|/)kops(-[\d.]*\d)?'?$`)

func isCommandName(word string) bool {
	return slices.Contains(commandNames, word) || kopsPath.MatchString(word)
}

// fitToWidth folds lines between columns, and between words where one column is too long. The rest
// of a line hangs below the last column that begins in its first third.
func fitToWidth(text string, width int) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		bare := strings.TrimSuffix(line, "\n")
		if columns.Count(bare) <= width || strings.HasSuffix(bare, lineContinuation) {
			b.WriteString(line)
			continue
		}
		f := lineWrapper{width: width, hang: 2}
		for _, spaced := range spacedCell.FindAllString(bare, -1) {
			cell := strings.TrimLeft(spaced, " ")
			gap := len(spaced) - len(cell)
			switch {
			case f.at == 0:
				f.hang += gap
			case f.at+gap <= width/3:
				f.hang = f.at + gap
			case f.at+columns.Count(spaced) > width:
				f.at = width
			}
			f.writeText(gap, cell)
		}
		b.WriteString(f.String() + line[len(bare):])
	}
	return b.String()
}

// wrapText breaks a text between words into lines of at most width columns; a longer word
// has a line of its own.
func wrapText(text string, width int) []string {
	f := lineWrapper{width: width}
	f.writeText(0, strings.Join(strings.Fields(text), " "))
	return strings.Split(f.String(), "\n")
}

// FillParagraph breaks prose between words into lines of at most width columns. It fills every line, also in the middle of a command that the text mentions.
func FillParagraph(text string, width int) []string {
	f := lineWrapper{width: width}
	for i, word := range proseWord.FindAllString(strings.Join(strings.Fields(text), " "), -1) {
		f.writeWord(min(i, 1), word, width, "")
	}
	return strings.Split(f.String(), "\n")
}

// lineWrapper breaks one line into several.
type lineWrapper struct {
	strings.Builder
	width int
	hang  int // the column at which further lines begin
	at    int // columns in use of the last line
}

// writeText adds words after gap spaces. A command among them stays in one line if any has room for it.
func (f *lineWrapper) writeText(gap int, text string) {
	for words := shellWord.FindAllString(text, -1); len(words) > 0; gap = 1 {
		n := max(1, commandLength(words))
		whole := strings.Join(words[:n], " ")
		if n == 1 || min(f.hang, f.at+gap)+columns.Count(whole) <= f.width {
			f.writeWord(gap, whole, f.width, "")
		} else {
			f.writeCommand(gap, words[:n])
			f.at = f.width // prose on its last line would be copied with it
		}
		words = words[n:]
	}
}

// writeCommand adds a command after gap spaces, and ends each line but the last with a backslash. A flag
// stays with its value.
func (f *lineWrapper) writeCommand(gap int, words []string) {
	limit := f.width - len(lineContinuation)
	if f.at > f.hang { // and so would prose on its first
		f.at = f.width
	}
	f.writeWord(gap, words[0], limit, "")
	for words = words[1:]; len(words) > 0; {
		n := 1
		if len(words) > 1 && words[0][0] == '-' && words[1][0] != '-' && f.hang+len(words[0])+1+len(words[1]) <= limit {
			n = 2
		}
		if n == len(words) {
			limit = f.width
		}
		f.writeWord(1, strings.Join(words[:n], " "), limit, lineContinuation)
		words = words[n:]
	}
}

// writeWord adds a word, which is never broken. If it would pass limit, end and a line break are written first.
func (f *lineWrapper) writeWord(gap int, word string, limit int, end string) {
	length := columns.Count(word)
	if f.at > 0 && f.at+gap+length > limit {
		f.WriteString(end + "\n")
		f.at, gap = 0, max(0, min(f.hang, limit-length))
	}
	f.WriteString(strings.Repeat(" ", gap) + word)
	f.at += gap + length
}

// commandLength returns how many of the first words are a command; 0 if they are prose. A command
// lasts from a program's name to the end of the clause, and has a flag or few words.
func commandLength(words []string) int {
	if !isCommandName(strings.TrimLeft(words[0], "(`\"")) {
		return 0
	}
	const few = 5
	ends := func(word string) bool {
		closesQuote := words[0][0] == '"' && strings.HasSuffix(word, `"`)
		isDirectory := path.Base(word) == "." || path.Base(word) == ".."
		return closesQuote || strings.ContainsAny(word[len(word)-1:], ",;:.)`") && !strings.HasSuffix(word, "...") && !isDirectory
	}
	if last := slices.IndexFunc(words, ends); last >= 0 {
		words = words[:last+1]
	}
	flag := slices.IndexFunc(words, func(word string) bool { return word[0] == '-' })
	if len(words) <= few || flag > 0 && flag <= few {
		return len(words)
	}
	return 0
}
