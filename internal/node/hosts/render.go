package hosts

import (
	"bytes"
	"net/netip"
	"slices"
	"strings"
)

// Render returns content with its block replaced by one of the entries, in the order given, and in repaired what was
// wrong with the old block ("" if nothing). Everything outside the block is kept byte for byte. Rendering the result
// again with the same entries changes nothing. Names of one address share a line where that keeps the order of each
// name's addresses. An empty list is refused with ErrEmpty; the errors of all entries are joined. content is not
// modified.
func Render(content []byte, entries []Entry) (out []byte, repaired string, err error) {
	lines, err := blockLines(entries)
	if err != nil {
		return nil, "", err
	}
	lay := parseSections(content, lowercaseNameSet(entries))
	return lay.rewrite(content, lines), lay.describeProblems(), nil
}

// Strip returns content without the block, and in repaired what was wrong with it. A stray guard is removed alone,
// because without entries nothing says which lines next to it are ours. content is not modified.
func Strip(content []byte) (out []byte, repaired string) {
	lay := parseSections(content, nil)
	return lay.rewrite(content, nil), lay.describeProblems()
}

// BlockEntries returns the lines between the guards of all well-formed blocks that a resolver understands, in file order.
func BlockEntries(content []byte) (entries []Entry) {
	for _, line := range parseSections(content, nil).lines {
		if e, ok := parseLine(line); ok {
			entries = append(entries, e)
		}
	}
	return entries
}

// Lookup resolves name as glibc's "files" source does: it returns the addresses of all lines with the name, in file
// order, inside the block and outside. Names are compared without regard to case; a trailing dot is not removed.
// Repeated addresses are returned once, IPv4-mapped ones as IPv4, and lines that glibc does not understand are
// skipped.
func Lookup(content []byte, name string) []netip.Addr {
	var addrs []netip.Addr
	for _, line := range splitLines(content) {
		e, ok := parseLine(string(line))
		if ok && e.hasName(name) && !slices.Contains(addrs, e.Addr) {
			addrs = append(addrs, e.Addr)
		}
	}
	return addrs
}

func (e Entry) hasName(name string) bool {
	return slices.ContainsFunc(e.Names, func(n string) bool { return foldCase(n) == foldCase(name) })
}

// foldCase lower-cases name for comparison, ASCII letters only, as strcasecmp does in the C locale: strings.ToLower would
// take the Kelvin sign for a k, and a foreign line for one of ours.
func foldCase(name string) string {
	folded := []byte(name)
	for i, c := range folded {
		if 'A' <= c && c <= 'Z' {
			folded[i] = c + 'a' - 'A'
		}
	}
	return string(folded)
}

// parseLine reads one line of a hosts file: an address, white space, names. A "#" begins a comment anywhere,
// and a NUL ends the line, because glibc handles it as a C string.
func parseLine(line string) (Entry, bool) {
	if i := strings.IndexAny(line, "#\x00\n"); i >= 0 {
		line = line[:i]
	}
	fields := strings.FieldsFunc(line, isSpace)
	if len(fields) < 2 {
		return Entry{}, false
	}
	addr, err := netip.ParseAddr(fields[0])
	if err != nil || addr.Zone() != "" {
		return Entry{}, false
	}
	return Entry{Addr: addr.Unmap(), Names: fields[1:]}, true
}

// isSpace is isspace in the C locale. unicode.IsSpace would split names at bytes that glibc keeps.
func isSpace(r rune) bool {
	return r == ' ' || '\t' <= r && r <= '\r'
}

func (l sections) describeProblems() string {
	return strings.Join(l.problems, "; ")
}

// shadowingLines returns the lines outside the block that give a name of entries an address which entries do not.
// Resolvers use them as well, so a stale one costs a timeout for each connection.
func (l sections) shadowingLines(content []byte, entries []Entry) []string {
	var found []string
	outside := l.rewrite(content, nil)
	if !containsAnyName(outside, entries) {
		return nil // the usual case, and cheap for a file with a hundred thousand lines
	}
	for _, line := range splitLines(outside) {
		e, ok := parseLine(string(line))
		if !ok {
			continue
		}
		shadows := func(name string) bool {
			known, same := false, false
			for _, ours := range entries {
				if ours.hasName(name) {
					known = true
					same = same || ours.Addr.Unmap() == e.Addr
				}
			}
			return known && !same
		}
		if slices.ContainsFunc(e.Names, shadows) {
			found = append(found, trimLineEnd(line))
		}
	}
	return found
}

// containsAnyName reports whether one of the names of entries is anywhere in content.
func containsAnyName(content []byte, entries []Entry) bool {
	folded := bytes.ToLower(content)
	for name := range lowercaseNameSet(entries) {
		if bytes.Contains(folded, []byte(name)) {
			return true
		}
	}
	return false
}

func lowercaseNameSet(entries []Entry) map[string]bool {
	names := map[string]bool{}
	for _, e := range entries {
		for _, name := range e.Names {
			names[foldCase(name)] = true
		}
	}
	return names
}

// ForeignEdit says how the block found in the file differs from the one that was written last.
type ForeignEdit struct {
	// Added and Removed are lines without line ends, in the order of the block that has them.
	Added, Removed []string
	// Reordered says that the same lines stand in another order, which changes the address tried first.
	Reordered bool
}

// Any reports whether another process added, removed or reordered lines in the managed block of the hosts file.
func (e ForeignEdit) Any() bool {
	return e.Reordered || len(e.Added) > 0 || len(e.Removed) > 0
}

// diffLines returns the edit that turned wrote into found.
func diffLines(wrote, found []string) ForeignEdit {
	if slices.Equal(wrote, found) {
		return ForeignEdit{}
	}
	edit := ForeignEdit{Added: subtractLines(found, wrote), Removed: subtractLines(wrote, found)}
	edit.Reordered = len(edit.Added) == 0 && len(edit.Removed) == 0
	return edit
}

// subtractLines returns lines less one occurrence for each of those in minus.
func subtractLines(lines, minus []string) []string {
	count := map[string]int{}
	for _, line := range minus {
		count[line]++
	}
	var left []string
	for _, line := range lines {
		if count[line] > 0 {
			count[line]--
			continue
		}
		left = append(left, line)
	}
	return left
}
