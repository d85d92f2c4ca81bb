package cli

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/shell"
)

// withSuggestion returns the text of an error about a command line, with the command
// that was probably meant, or else where to read.
func withSuggestion(err console.CommandLineError, line []string) string {
	if command := suggestCommand(err.Cmd.Root(), line); command != "" {
		return err.Error() + "; try: " + command
	}
	return err.Error() + "; see " + err.Cmd.CommandPath() + " --help"
}

// The cost of each difference between a command line and a command.
const (
	costOrder        = 1 // words are in the wrong order
	costFlag         = 1 // a file or a name without its flag
	costMissing      = 1 // an operand is missing
	costCluster      = 1 // the noun that is missing is cluster, what most commands are about
	costUndottedName = 2 // a cluster's name without a dot
	costMisspelled   = 2 // and 1 for a second wrong letter in the name of a command
	costNoun         = 3 // the noun is missing, or there where none belongs
	costVerb         = 4 // the verb is missing
	maxCost          = 6 // no suggestion beyond this
)

// suggestCommand returns the command line that an invalid one probably meant: the closest of all commands that accept
// its flags and words. It is empty if there is none, or a tie.
func suggestCommand(root *cobra.Command, line []string) string {
	if command := cmp.Or(suggestResume(root, line), suggestMigrate(root, line)); command != "" {
		return command
	}
	best, found := maxCost+1, ""
	forEachCommand(root, func(c *cobra.Command) {
		command, cost, ok := rewriteAs(c, line)
		switch {
		case !ok || cost > best:
		case cost == best && command != found:
			found = ""
		default:
			best, found = cost, command
		}
	})
	return found
}

// suggestResume returns muster reconcile resume for the counterpart of muster pause. If no process runs the plan, that command says how to
// continue it. It is empty for a line with words or flags that the command lacks.
func suggestResume(root *cobra.Command, line []string) string {
	resume, _, err := root.Find([]string{"reconcile", "resume"})
	if err != nil || len(line) == 0 || line[0] != resume.Name() || namesCommand(root, line) {
		return ""
	}

	command, _, ok := rewriteAs(resume, line)
	if !ok {
		return ""
	}
	return command
}

// namesCommand reports whether a line has the name of a top-level command.
func namesCommand(root *cobra.Command, line []string) bool {
	return slices.ContainsFunc(root.Commands(), func(c *cobra.Command) bool { return slices.Contains(line, c.Name()) })
}

// migrateVerbs are verbs that no top-level command has, with the flags that make muster migrate do what they say.
var migrateVerbs = map[string][]string{"resume": nil, "check": {"--dry-run"}}

// suggestMigrate returns muster migrate for a line that begins with one of migrateVerbs. It is empty for any other line, and for one that
// names another command, such as "resume fleet".
func suggestMigrate(root *cobra.Command, line []string) string {
	migrate, _, err := root.Find([]string{"migrate"})
	if err != nil || len(line) == 0 {
		return ""
	}
	flags, isVerb := migrateVerbs[line[0]]
	if !isVerb || namesCommand(root, line) {
		return ""
	}
	meant := slices.Concat([]string{migrate.Name()}, line[1:], flags)
	command, _, ok := rewriteAs(migrate, meant)
	if ok && command == "" {
		return shell.Command("%s", append([]string{root.Name()}, meant...)).String()
	}
	return command
}

// rewriteAs returns line as a command line of c, and the cost of the difference; ok is false if c does not accept it.
// command is empty if only operands differ.
func rewriteAs(c *cobra.Command, line []string) (command string, cost int, ok bool) {
	if !c.Runnable() || !c.HasParent() {
		return "", 0, false
	}
	c.InheritedFlags() // adds those of its parents to its own
	words, flags, cost, ok := splitLine(c, line)
	if !ok {
		return "", 0, false
	}
	path := strings.Fields(c.CommandPath())[1:]
	used, far, ok := matchPath(c, path, words)
	if !ok {
		return "", 0, false
	}
	cost += far
	rest := make([]string, 0, len(words))
	for i, w := range words {
		if !slices.Contains(used, i) {
			rest = append(rest, w)
		}
	}
	operands, more, missing, ok := placeOperands(c, rest, flags)
	cost += more

	hasOtherWord := slices.ContainsFunc(words, func(w string) bool { return slices.Contains(c.SuggestFor, w) })
	if hasOtherWord {
		cost-- // c wins a tie with a command that would take that word for a cluster's name
	}
	if cost > 0 || hasOtherWord {
		command = shell.Command("%s", slices.Concat([]string{c.Root().Name()}, path, operands)).String()
	}
	return command, cost + missing*costMissing, ok
}

// matchPath finds the names of a command among words: their indexes, in the order of
// the path, and the cost of names that are missing, misspelt or misplaced.
func matchPath(c *cobra.Command, path, words []string) (used []int, cost int, ok bool) {
	for i, p := range path {
		named, _, _ := c.Root().Find(path[:i+1]) // c, or a command above it
		at, far := findNearestWord(p, slices.Concat(named.Aliases, named.SuggestFor), words, used)
		switch {
		case at >= 0:
			used = append(used, at)
			cost += far
		case i == 0 && len(path) > 1:
			cost += costVerb
		case p == "cluster" || p == "clusters":
			cost += costCluster
		default:
			cost += costNoun
		}
	}
	if !slices.IsSorted(used) {
		cost += costOrder
	}
	return used, cost, len(used) > 0
}

// findNearestWord returns the index of the word that equals name or one of its aliases, or else resembles name; -1 if
// there is none. It skips the indexes in used.
func findNearestWord(name string, others, words []string, used []int) (at, cost int) {
	at = -1
	for i, w := range words {
		if slices.Contains(used, i) {
			continue
		}
		if w == name || slices.Contains(others, w) {
			return i, 0
		}
		if w = strings.ToLower(w); at < 0 && isSimilar(w, name) {
			at, cost = i, costMisspelled+max(humanize.Distance(w, name)-1, 0)
		}
	}
	return at, cost
}

// splitLine separates words from flags with their values, as c reads them. cost is the penalty for misspelled flags.
func splitLine(c *cobra.Command, line []string) (words, flags []string, cost int, ok bool) {
	for i := 0; i < len(line); i++ {
		token := line[i]
		if len(token) < 2 || token[0] != '-' {
			words = append(words, token)
			continue
		}
		name, _, valued := strings.Cut(token, "=")
		f, far := flagOf(c, name)
		if f == nil {
			return nil, nil, 0, false
		}
		cost += far
		short := !strings.HasPrefix(token, "--")
		if far > 0 { // the flag that it should be
			token = "--" + f.Name + strings.TrimPrefix(token, name)
		}
		flags = append(flags, token)
		if f.NoOptDefVal == "" && !valued && !(short && len(token) > 2) {
			if i++; i == len(line) {
				return nil, nil, 0, false
			}
			flags = append(flags, line[i])
		}
	}
	return words, flags, cost, true
}

// flagOf returns the command's flag that a token names, or else a similar one, with a misspelling penalty as cost.
func flagOf(c *cobra.Command, token string) (f *pflag.Flag, cost int) {
	switch {
	case token == "-":
		return nil, 0
	case !strings.HasPrefix(token, "--"):
		return c.Flags().ShorthandLookup(token[1:2]), 0
	}
	name := token[2:]
	if f = c.Flags().Lookup(name); f != nil {
		return f, 0
	}
	c.Flags().VisitAll(func(other *pflag.Flag) {
		if isSimilar(name, other.Name) {
			f = other
		}
	})
	return f, costMisspelled
}

// placeOperands puts words that are no names of commands where c takes them: names as
// operands, files as operands or behind their flag. Operands that are missing are
// written as the usage line has them.
func placeOperands(c *cobra.Command, words, flags []string) (all []string, cost, missing int, ok bool) {
	wants := operands(c)
	var given, behind []string
	for _, w := range words {
		i := slices.IndexFunc(wants, func(o operand) bool { return o.file == console.LooksLikeFile(w) })
		if len(c.ValidArgs) > 0 && !slices.Contains(c.ValidArgs, w) {
			i = -1
		}
		flag := fileFlag(c, w)
		switch {
		case !console.LooksLikeFile(w) && isCommandWord(c.Root(), w):
			cost += costNoun
		case i >= 0:
			if wants[i].name == "NAME" && !strings.Contains(w, ".") {
				cost += costUndottedName
			}
			if resemblesSubcommand(c.Parent(), w) {
				cost += costMisspelled
			}
			if given = append(given, w); !wants[i].many {
				wants = slices.Delete(wants, i, i+1)
			} else {
				wants[i].optional = true
			}
		case console.LooksLikeFile(w) && flag != "" && !slices.Contains(flags, flag):
			behind, cost = append(behind, flag, w), cost+costFlag
		case !console.LooksLikeFile(w) && strings.Contains(w, ".") && c.Flags().Lookup("name") != nil && !slices.Contains(flags, "--name"):
			behind, cost = append(behind, "--name", w), cost+costFlag
		default:
			return nil, 0, 0, false
		}
	}
	for _, o := range wants {
		if !o.optional {
			given, missing = append(given, o.name), missing+1
		}
	}
	if slices.Contains(behind, "--plan") && c.Flags().ShorthandLookup("f") != nil && !slices.Contains(flags, "-f") {
		given = append(given, "-f", "MANIFEST")
	}
	return slices.Concat(given, behind, flags), cost, missing, true
}

// fileFlag returns the flag of a command that takes a file; empty if none does.
func fileFlag(c *cobra.Command, file string) string {
	if c.Flags().Lookup("plan") != nil && strings.Contains(filepath.Base(file), "plan") {
		return "--plan"
	}
	if c.Flags().ShorthandLookup("f") != nil {
		return "-f"
	}
	return ""
}

// operand is an argument that a command takes.
type operand struct {
	name                 string
	file, optional, many bool
}

var operandWord = regexp.MustCompile(`^(\[?)([A-Z][A-Za-z-]*(?:\.json)?)(?:\[:PORT\])?(\.\.\.)?\]?$`)

// operands returns the arguments that a command takes by its usage line.
func operands(c *cobra.Command) (all []operand) {
	usage, _, _ := strings.Cut(c.Use, " | ")
	for _, w := range strings.Fields(usage)[1:] {
		m := operandWord.FindStringSubmatch(w)
		if m == nil {
			break // a flag or a command, after which come its own
		}
		file := m[2] == "FILE" || strings.HasSuffix(m[2], ".json")
		all = append(all, operand{name: m[2], file: file, optional: m[1] != "" || m[2] == "NAME" && hasClusterNameInEnv(), many: m[3] != ""})
	}
	return all
}

func hasClusterNameInEnv() bool { return os.Getenv("KOPS_CLUSTER_NAME") != "" }

// isCommandWord reports whether a word is the name of any command.
func isCommandWord(root *cobra.Command, word string) bool {
	return slices.ContainsFunc(root.Commands(), func(c *cobra.Command) bool {
		return c.Name() == word || c.HasAlias(word) || isCommandWord(c, word)
	})
}

// resemblesSubcommand reports whether a word may be the misspelled name of a command directly below c.
func resemblesSubcommand(c *cobra.Command, word string) bool {
	return slices.ContainsFunc(c.Commands(), func(sub *cobra.Command) bool { return isSimilar(word, sub.Name()) })
}

// isSimilar reports whether a may be a misspelling of b: the edit distance is at most two, or one if either is short.
func isSimilar(a, b string) bool {
	most := 2
	if min(len(a), len(b)) < 5 {
		most = 1
	}
	return humanize.Distance(a, b) <= most
}
