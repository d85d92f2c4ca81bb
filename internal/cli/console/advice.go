package console

import (
	"fmt"
	"io"
	"regexp"
	"strings"
)

// commandsInAdvice matches the commands that follow a colon, up to the punctuation at which the sentence goes on.
var commandsInAdvice = regexp.MustCompile(`: ((?:(?:[^\s']*/)?kops(?:-[\w.-]+)?|'[^']*kops[^']*'|kubectl|muster|aws|terraform) (?:'[^']*'|[^'])*?)(?:[;,.] |$)`)

// PrintAdvice writes paragraphs beside a label. It folds the sentences. Each command gets a line of its own, which is never
// folded, so that it can be copied.
func PrintAdvice(w io.Writer, width int, label string, paragraphs ...string) {
	prefix := "  " + label + "  "
	indent := strings.Repeat(" ", len(prefix))
	for _, text := range paragraphs {
		for _, line := range foldAdvice(text, width-len(indent)) {
			fmt.Fprintln(w, prefix+line)
			prefix = indent
		}
	}
}

// foldAdvice wraps prose to width, and puts each shell command that follows a colon on its own, unwrapped line.
func foldAdvice(text string, width int) (lines []string) {
	for text != "" {
		at := commandsInAdvice.FindStringSubmatchIndex(text)
		if at == nil {
			return append(lines, wrapText(text, width)...)
		}
		lines = append(lines, wrapText(text[:at[0]+1], width)...)
		for command := range strings.SplitSeq(text[at[2]:at[3]], " && ") {
			lines = append(lines, "  "+command)
		}
		text = text[at[1]:]
	}
	return lines
}
