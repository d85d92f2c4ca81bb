package console

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
)

const (
	// HelpWidth is the width of help on every terminal, since help is read through pagers and pasted into tickets.
	HelpWidth = 80
	// flagColumn is where the description of a flag begins.
	flagColumn = 26
	// booleanValues is what pflag prints after the name of every switch. Help leaves it out, as the manual does.
	booleanValues = "[=true|false]"
)

var (
	flagLine = regexp.MustCompile(`(?m)^((?:  -\w, | {6})--\S+(?: \S+)*) {3,}(.*)$`)
	// paragraph matches lines that begin as prose does: not indented, and no heading, list or table.
	paragraph = regexp.MustCompile("(?m)(?:^(?:[\\w\"'($/.]|--?\\w|`[^`]).*\n)+")
	// indentedLine matches an indented line, with the lines that continue it after a backslash.
	indentedLine = regexp.MustCompile(`(?m)^( +)((?:.*\\\n)*.*)$`)
	// trailingComment matches a shell comment after a command.
	trailingComment = regexp.MustCompile(` +# .*$`)
	// continuation matches the break between two lines of one command.
	continuation = regexp.MustCompile(` *\\\n *`)
)

// Help prints a command's help, wrapped to [HelpWidth]. Paragraphs are filled, and examples stay valid shell commands.
func Help(cmd *cobra.Command, _ []string) {
	about := paragraph.ReplaceAllStringFunc(strings.TrimSpace(cmp.Or(cmd.Long, cmd.Short))+"\n", func(text string) string {
		return strings.Join(FillParagraph(text, HelpWidth), "\n") + "\n"
	})
	usage := flagLine.ReplaceAllStringFunc(strings.ReplaceAll(arrangedUsage(cmd), booleanValues, ""), wrapFlagHelpLine)
	fmt.Fprint(cmd.OutOrStdout(), fitToWidth(indentedLine.ReplaceAllStringFunc(about, wrapExample)+"\n"+wrapExamplesSection(usage, cmd.Example), HelpWidth))
}

func wrapFlagHelpLine(line string) string {
	m := flagLine.FindStringSubmatch(line)
	head := fmt.Sprintf("%-*s", flagColumn, m[1])
	if len(m[1]) > flagColumn-columnGap {
		head = m[1] + "\n" + strings.Repeat(" ", flagColumn)
	}
	lines := FillParagraph(m[2], HelpWidth-flagColumn)
	text := head + lines[0]
	for _, line := range lines[1:] { // a long word, such as a URL, begins further left
		text += "\n" + strings.Repeat(" ", max(0, min(flagColumn, HelpWidth-utf8.RuneCountInString(line)))) + line
	}
	return text
}

func wrapExamplesSection(usage, examples string) (wrappedUsage string) {
	return strings.Replace(usage, examples, indentedLine.ReplaceAllStringFunc(examples, wrapExample), 1)
}

// wrapExample wraps an indented command with backslashes, and moves its comment above it. It returns other lines, and
// commands that fit, unchanged.
func wrapExample(lines string) string {
	if !slices.ContainsFunc(strings.Split(lines, "\n"), func(line string) bool { return len(line) > HelpWidth }) {
		return lines
	}
	m := indentedLine.FindStringSubmatch(lines)
	indent, command := m[1], continuation.ReplaceAllString(m[2], " ")
	comment := trailingComment.FindString(command)
	command = strings.TrimSuffix(command, comment)
	words := shellWord.FindAllString(command, -1)
	if strings.Contains(command, "  ") || !slices.ContainsFunc(words, isCommandName) || !isCommandName(words[0]) && !strings.Contains(words[0], "=") {
		return lines
	}
	f := lineWrapper{width: HelpWidth, hang: len(indent) + 2}
	f.writeCommand(len(indent), words)
	if comment == "" {
		return f.String()
	}
	prefix := indent + "# "
	return prefix + strings.Join(FillParagraph(strings.TrimLeft(comment, " #"), HelpWidth-len(prefix)), "\n"+prefix) + "\n" + f.String()
}

// Reflow refills the paragraphs of a page that are too wide for the terminal.
func (s Streams) Reflow(page string) string {
	if terminalWidthOrZero(s.Out) == 0 {
		return page
	}
	return paragraph.ReplaceAllStringFunc(page, func(lines string) string {
		if fitToWidth(lines, s.Width()) == lines {
			return lines
		}
		return strings.Join(wrapText(lines, s.Width()), "\n") + "\n"
	})
}
