// Package manual lets tests run the command lines of Muster's manual as an operator types them.
//
// A test quotes a line in full, and fails if no page has it:
//
//	sh.Run(0, "muster status")
//
// Whatever it changes in the line is an [Edit] beside it. [Quoted] finds these lines in the tests' source, so make test notices
// a line of the manual that no test runs, although the tests themselves need root and minutes.
//
// Tests are in the folder whose harness they need, in files named manual*_test.go. Those that need none are here.
package manual

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// Pages returns the text of each page for operators and contributors, by its path in the repository.
func Pages(t testing.TB) map[string]string {
	t.Helper()
	pages, err := readPages()
	if err != nil {
		t.Fatal(err)
	}
	return pages
}

var readPages = sync.OnceValues(func() (map[string]string, error) {
	root, pages := os.DirFS(fixture.Path(".")), map[string]string{}
	for _, pattern := range []string{"*.md", ".ci/*.md", "test/*.md", "docs/*.md", "docs/*/*.md"} {
		names, err := fs.Glob(root, pattern)
		if err != nil || len(names) == 0 {
			return nil, fmt.Errorf("read the manual: %d files match %s: %v", len(names), pattern, err)
		}
		for _, name := range names {
			text, err := fs.ReadFile(root, name)
			if err != nil {
				return nil, err
			}
			pages[name] = string(text)
		}
	}
	return pages, nil
})

var (
	// continuation is the end of a line after which a shell reads on.
	continuation = regexp.MustCompile(`(?:\\|( \|| &&))\n`)
	fence        = regexp.MustCompile("^ *```(.*)$")
	// prompted is a command of ours in a transcript, perhaps root's.
	prompted = regexp.MustCompile(`^ *[$#] (muster.*)$`)
	// word is a word of a command line, with its quotes.
	word = regexp.MustCompile(`(?:'[^']*'|"[^"]*"|[^\s'"])+`)
	// binary is one of Muster's with an argument, where a shell expects a command.
	binary = regexp.MustCompile(`(^|[|;&(] ?|^sudo |^ssh \S+ )muster(-agent|-peer)? `)
	// container starts one of Muster's images.
	container = regexp.MustCompile(`^(docker|podman) run .*/muster(-agent|-peer)?( |$)`)
)

// Lines returns the command lines in a page's code blocks: indented lines and shell scripts as they are, and in a transcript
// what follows a prompt. Each is on one line, with single spaces and without its comment.
func Lines(page string) (lines []string) {
	fenced, language, inBlock := false, "", true
	for line := range strings.Lines(joinContinued(page)) {
		line = strings.TrimSuffix(line, "\n")
		if m := fence.FindStringSubmatch(line); m != nil {
			fenced, language = !fenced, m[1]
			continue
		}
		indented := strings.HasPrefix(line, "    ")
		if m := prompted.FindStringSubmatch(line); fenced && language != "sh" && m != nil {
			lines = append(lines, normalize(m[1]))
		} else if fenced && language == "sh" || !fenced && indented && inBlock {
			lines = append(lines, normalize(line))
		}
		inBlock = line == "" || indented && inBlock
	}
	return slices.DeleteFunc(lines, func(line string) bool { return line == "" })
}

// joinContinued leaves the rows of tables alone, which also end in a bar.
func joinContinued(page string) string {
	var b strings.Builder
	for line := range strings.Lines(page) {
		if !strings.HasPrefix(strings.TrimSpace(line), "|") {
			line = continuation.ReplaceAllString(line, "$1 ")
		}
		b.WriteString(line)
	}
	return b.String()
}

func normalize(line string) string {
	words := word.FindAllString(line, -1)
	if comment := slices.IndexFunc(words, func(w string) bool { return w[0] == '#' }); comment >= 0 {
		words = words[:comment]
	}
	return strings.Join(words, " ")
}

// Args returns the program and the arguments of a line's first command, without quotes.
func Args(line string) (args []string) {
	for _, w := range word.FindAllString(line, -1) {
		if strings.ContainsAny(w[:1], ">|&;") || w == "2>" {
			break
		}
		args = append(args, strings.NewReplacer("'", "", `"`, "").Replace(w))
	}
	return args
}

// CallsMuster reports whether a line runs muster, muster-agent or muster-peer.
func CallsMuster(line string) bool { return binary.MatchString(line) || container.MatchString(line) }

// Commands returns the lines that call Muster, each with the pages that have it.
func Commands(t testing.TB) map[string][]string {
	t.Helper()
	commands := map[string][]string{}
	pages := Pages(t)
	for _, name := range slices.Sorted(maps.Keys(pages)) {
		for _, line := range Lines(pages[name]) {
			if CallsMuster(line) && !slices.Contains(commands[line], name) {
				commands[line] = append(commands[line], name)
			}
		}
	}
	return commands
}

// An Edit is a difference between a line of the manual and what a test runs.
type Edit func(line string) string

// Append adds flags, such as those that shorten waits.
func Append(flags string) Edit {
	return func(line string) string { return line + " " + flags }
}

// Replace replaces a placeholder, or a path or an address that the test cannot have.
func Replace(old, with string) Edit {
	return func(line string) string { return strings.ReplaceAll(line, old, with) }
}

// Line returns a line of the manual after some edits. It ends the test if no page has the line, or if an edit changes nothing.
func Line(t testing.TB, line string, edits ...Edit) string {
	t.Helper()
	if Commands(t)[line] == nil {
		t.Fatalf("no page of the manual has the line: %s", line)
	}
	for i, edit := range edits {
		before := line
		if line = edit(line); line == before {
			t.Fatalf("edit %d changes nothing in: %s", i+1, line)
		}
	}
	return line
}
