package console

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/term"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/humanize/columns"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

// WarningPrefix begins a line on standard error that a command which runs another one passes on.
const WarningPrefix = "Warning: "

// Count says how many there are of something: "1 node", "2 nodes".
func Count(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return humanize.Thousands(n) + " " + many
}

// OrNone lists names in one line, or says that there are none.
func OrNone(names []string) string {
	if len(names) == 0 {
		return "none"
	}
	return strings.Join(names, ", ")
}

// OrNotSet returns a value, or says that there is none.
func OrNotSet(value string) string {
	return cmp.Or(value, "not set")
}

// Next lists the commands to type next, a line each.
func Next(commands ...shell.Line) string {
	return "next: " + strings.Join(lists.Map(commands, shell.Line.String), "\n      ") + "\n"
}

// FileArgs returns the arguments that name manifests in another command.
func FileArgs(files []string) (args shell.Line) {
	for _, f := range files {
		args = args.Add("-f %s", f)
	}
	return args
}

// LooksLikeFile reports whether an argument is the name of a file and not that of a
// cluster.
func LooksLikeFile(arg string) bool {
	return slices.Contains([]string{".yaml", ".yml", ".json", ".html"}, filepath.Ext(arg))
}

// PageWidth is how wide a page of text is at most, in columns.
const PageWidth = 120

// minPageWidth is the narrowest page: below it tables make no sense.
const minPageWidth = 40

// Width is how wide a page of text is: as the terminal in which it is read, also through
// a pager, and at most [PageWidth].
func (s Streams) Width() int {
	for _, stream := range []any{s.Out, s.Err, s.In} {
		if columns := terminalWidthOrZero(stream); columns > 0 {
			return min(max(columns, minPageWidth), PageWidth)
		}
	}
	return PageWidth
}

// PrintsToTerminal reports whether standard output is a terminal.
func (s Streams) PrintsToTerminal() bool {
	f := fileBehind(s.Out)
	return f != nil && term.IsTerminal(int(f.Fd()))
}

func terminalWidthOrZero(stream any) int {
	if f := fileBehind(stream); f != nil {
		return columnsOf(f)
	}
	return 0
}

// fileBehind returns the file that a stream reads or writes, or nil.
func fileBehind(stream any) *os.File {
	switch s := stream.(type) {
	case *Output:
		return fileBehind(s.W)
	case *humanize.Sanitizer:
		return fileBehind(s.W)
	case *Terminal:
		return s.file
	case *os.File:
		return s
	}
	return nil
}

// FoldText folds the sentences of a text. Lines in which words are set apart by several
// spaces, such as those of a table, stay as they are.
func FoldText(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		if line = strings.TrimSuffix(line, "\n"); columns.Count(line) > PageWidth && !strings.Contains(line, "  ") {
			line = strings.Join(wrapText(line, PageWidth-2), "\n  ")
		}
		b.WriteString(line + "\n")
	}
	return b.String()
}

// Warnf prints a warning on a line of its own.
func Warnf(w io.Writer, format string, args ...any) {
	fmt.Fprintln(w, WarningPrefix+fmt.Sprintf(format, args...))
}
