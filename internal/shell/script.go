package shell

import (
	"cmp"
	"slices"
	"strings"
)

// A Script is commands that are pasted together.
type Script struct {
	// Notes are sentences for the operator.
	Notes    []string
	Commands []Line
	// Cleanup runs at the end, also after a failure. It may be empty.
	Cleanup Line
}

// Then returns the script followed by the notes and commands of another one. At most one of them has a Cleanup.
func (s Script) Then(next Script) Script {
	return Script{slices.Concat(s.Notes, next.Notes), slices.Concat(s.Commands, next.Commands), cmp.Or(s.Cleanup, next.Cleanup)}
}

// Lines returns the notes as comments, and then a block that stops at the first command that fails, and has its exit code.
//
// The block is a subshell. So a terminal reads all of it before a command can read the rest as its input, its variables stay
// inside, and set -e ends a script after it, which a bare && list would not do.
func (s Script) Lines() (lines []string) {
	for _, note := range s.Notes {
		lines = append(lines, comment(note))
	}
	commands := s.Commands
	if !s.Cleanup.IsZero() {
		commands = slices.Insert(slices.Clone(commands), 0, Command("trap %s EXIT", s.Cleanup.text))
	}
	switch len(commands) {
	case 0:
		return lines
	case 1:
		return append(lines, commands[0].text)
	}
	lines = append(lines, "(")
	for _, c := range commands[:len(commands)-1] {
		lines = append(lines, "  "+c.text+and)
	}
	return append(lines, "  "+commands[len(commands)-1].text, ")")
}

// comment returns a line that does nothing. An interactive zsh runs a comment as a command named #, and interprets its words, so
// a text with more than plain words is the argument of the command that ignores its arguments.
func comment(text string) string {
	if IsPlain(strings.ReplaceAll(text, " ", "")) && !strings.Contains(text, " =") {
		return "# " + text
	}
	return ": " + quote(text)
}

// Capture returns a command that keeps the output of another one in a variable of a [Script], and has its exit code. As an
// argument or at the start of a pipe, its failure would go unnoticed: dash has no pipefail.
func Capture(variable constant, command Line) Line {
	return Command(variable+"=$(%s)", command)
}

// Fields returns the words of a variable of [Capture], as separate arguments. zsh does not split a bare $variable.
func Fields(variable constant) Line { return Command(`$(printf %%s "$` + variable + `")`) }

// KeepSpaces returns a command after which [Fields] splits only at line feeds and tabs.
func KeepSpaces() Line { return Command(`IFS=$(printf '\n\t')`) }

// Pipe returns a command that has a variable of [Capture] as its standard input. printf is built into the shell, so the value
// is in no process's arguments.
func Pipe(variable constant, command Line) Line {
	return Command(`printf '%%s\n' "$`+variable+`" | %s`, command)
}
