// Package shell builds the command lines that Muster prints for an operator to paste. They mean the same in bash, zsh and
// dash, in a terminal and in a script.
//
// A value reaches a [Line] only as an argument, which is quoted: names come from the cluster's API, the cloud and the state
// store, and whoever chose them must not be able to choose a part of a command. A line has no comment, since an interactive
// zsh reads one as arguments. The package is pure.
package shell

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A constant is text that is written in the source. Other packages cannot name the type, so they cannot pass a variable.
type constant string

// A Line is a command line, or a part of one. The zero value is empty.
type Line struct{ text string }

// Command returns a line in which each %s of the format is replaced by an argument. A [Line] is inserted as it is, a []string
// as one quoted word for each element, and anything else as one quoted word.
func Command(format constant, args ...any) Line {
	words := make([]any, len(args))
	for i, arg := range args {
		switch arg := arg.(type) {
		case Line:
			words[i] = arg.text
		case []string:
			words[i] = quoteEach(arg)
		default:
			words[i] = quote(fmt.Sprint(arg))
		}
	}
	return Line{strings.TrimSpace(fmt.Sprintf(string(format), words...))}
}

// Add returns the line with more words, which are formatted as by [Command].
func (l Line) Add(format constant, args ...any) Line {
	return Command("%s %s", l, Command(format, args...))
}

// Flag returns the line with a flag and its value, unless the value is empty.
func (l Line) Flag(name constant, value string) Line {
	if value == "" {
		return l
	}
	return l.Add(name+" %s", value)
}

// IsZero reports whether the line is empty.
func (l Line) IsZero() bool { return l.text == "" }

// String returns the line as it is typed.
func (l Line) String() string { return l.text }

// MarshalText writes what String returns.
func (l Line) MarshalText() ([]byte, error) { return []byte(l.text), nil }

// and is the operator between commands of which each needs the one before it.
const and = " &&"

// Chain returns one line that runs the commands in order, stops at the first that fails, and has its exit code.
func Chain(commands ...Line) Line {
	var texts []string
	for _, c := range commands {
		if !c.IsZero() {
			texts = append(texts, c.text)
		}
	}
	return Line{strings.Join(texts, and+" ")}
}

func quoteEach(words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = quote(word)
	}
	return strings.Join(quoted, " ")
}

// quote returns a word in a form that a shell reads as that word.
func quote(word string) string {
	switch {
	case IsPlain(word):
		return word
	case strings.ContainsFunc(word, isUnprintable):
		return quoteAsOctal(word)
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// IsPlain reports whether a word needs no quotes. zsh replaces =name by the path of that program.
func IsPlain(word string) bool {
	return word != "" && word[0] != '=' && !strings.ContainsFunc(word, func(r rune) bool { return !isAlphanumeric(r) && !strings.ContainsRune("_@%+=:,./-", r) })
}

func isAlphanumeric(r rune) bool {
	return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9'
}

func isUnprintable(r rune) bool { return !unicode.IsPrint(r) || r == utf8.RuneError }

// quoteAsOctal has printf produce a word that a terminal would act on, or that would not stay on one line. dash lacks $'…'.
// The shell drops line feeds at the word's end.
func quoteAsOctal(word string) string {
	var escaped strings.Builder
	for i, b := range []byte(word) {
		switch {
		case b == '\n':
			escaped.WriteString(`\n`)
		case isAlphanumeric(rune(b)), i > 0 && strings.IndexByte(" _@+=:./{}-", b) >= 0:
			escaped.WriteByte(b)
		default:
			fmt.Fprintf(&escaped, `\%03o`, b)
		}
	}
	return `"$(printf '` + escaped.String() + `')"`
}
