package runstate

import (
	"fmt"
	"strings"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

// Rows are lines with a column of labels. A terminal shows them indented, and a page as a list.
type Rows []Row

// A Row without a label continues the one before it. The zero value is an empty line.
type Row struct {
	Label, Text string
	Kind        RowKind
}

// RowKind says whether a part of a row's text can be pasted into a shell.
type RowKind int

// The kinds of rows.
const (
	// TextRow may have text from the cluster or from an operator. Nothing in it is shown as a command.
	TextRow RowKind = iota
	// AdviceRow is Muster's own prose, in which [shell.CutCommand] may find a command.
	AdviceRow
	// CommandRow is a whole command.
	CommandRow
)

// Add appends lines of text, with label in the left column of the first one.
func (r *Rows) Add(label string, lines ...string) { r.add(TextRow, label, lines) }

// AddAdvice is [Rows.Add] for sentences in which a command may follow a colon.
func (r *Rows) AddAdvice(label string, lines ...string) { r.add(AdviceRow, label, lines) }

// AddCommands is [Rows.Add] for commands.
func (r *Rows) AddCommands(label string, commands ...shell.Line) {
	r.add(CommandRow, label, lists.Map(commands, shell.Line.String))
}

func (r *Rows) add(kind RowKind, label string, lines []string) {
	for _, line := range lines {
		*r = append(*r, Row{Label: label, Text: line, Kind: kind})
		label = ""
	}
}

func (r Rows) String() string { return strings.Join(lists.Map(r, Row.String), "\n") }

func (r Row) String() string {
	if r == (Row{}) {
		return ""
	}
	return fmt.Sprintf("  %-11s  %s", r.Label, r.Text)
}
