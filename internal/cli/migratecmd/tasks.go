package migratecmd

import (
	"fmt"
	"io"
	"strings"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/shell"
)

// A task is something that a finished run leaves to the operator.
type task struct {
	text     string
	commands []shell.Line
	// note follows the commands, and may be empty.
	note string
}

func newTask(text string, commands ...shell.Line) task { return task{text: text, commands: commands} }

// printTasks prints tasks with numbers, in the order in which they are to be done.
func printTasks(w io.Writer, width int, tasks []task) {
	for i, t := range tasks {
		if i == 0 {
			fmt.Fprintln(w)
		}

		number := fmt.Sprintf("%d.", i+1)
		blank := strings.Repeat(" ", len(number))
		console.PrintAdvice(w, width, number, t.text)

		for _, command := range t.commands {
			fmt.Fprintf(w, "  %s    %s\n", blank, command)
		}

		console.PrintAdvice(w, width, blank, t.note)
	}
}

func (f *runFlags) copySpecChangesTask() task {
	return newTask("If you keep the spec in git or in Terraform, make these changes there:", f.Shell().Muster("reconcile spec-changes"))
}
