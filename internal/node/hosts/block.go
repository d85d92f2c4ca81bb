package hosts

import (
	"bytes"
	"fmt"
	"net/netip"
	"strings"
)

// How blocks are found, and what happens to broken ones
//
// A guard is a line that equals GuardBegin or GuardEnd once white space around it is gone, which is how kOps
// recognises them. A begin guard whose next guard is an end guard encloses a block, and everything in between is
// ours. If there are several blocks, all are ours and one is kept, in the place of the first.
//
// Any other guard is a stray: a begin that another begin or the end of the file follows, or an end without a begin.
// kOps deletes everything after a begin without an end, to the end of the file. Here a stray costs no foreign line:
// we remove the guard line itself and the unbroken run of lines next to it (below a begin, above an end) that have
// our exact format and only names that we write. Those are the remains of a block of ours; left behind, they would be
// resolved beside the new ones for ever, with addresses that nobody updates. The run stops at the first line that is
// not provably ours.

// span is a range of bytes, made of whole lines.
type span struct{ start, end int }

// sections records which parts of a hosts file Muster manages; the rest is foreign.
type sections struct {
	// ours are the spans that we own, in file order and without overlap: blocks, and strays with their runs.
	ours []span
	// blockIndex is the index in ours where the block belongs, or -1 if nothing in the file is ours.
	blockIndex int
	// blocks is the number of well-formed blocks.
	blocks int
	// lines are the lines in ours that are not guards, without line ends.
	lines []string
	// problems describes what is broken, one clause each.
	problems []string
}

type guardKind int

const (
	notGuard guardKind = iota
	beginGuard
	endGuard
)

func blockMarkerKind(line []byte) guardKind {
	switch string(bytes.TrimSpace(line)) {
	case GuardBegin:
		return beginGuard
	case GuardEnd:
		return endGuard
	}
	return notGuard
}

// splitLines returns the lines of content with their line ends. Only "\n" ends a line, as for the resolvers;
// the last line may lack it.
func splitLines(content []byte) [][]byte {
	lines := bytes.SplitAfter(content, []byte("\n"))
	if len(lines[len(lines)-1]) == 0 {
		lines = lines[:len(lines)-1]
	}
	return lines
}

// parseSections locates the managed block of a hosts file, and any duplicate blocks or unpaired begin and end markers.
// Lines next to an unpaired marker count as managed if all their names are in owned, which is in lower case.
func parseSections(content []byte, owned map[string]bool) sections {
	lines := splitLines(content)
	starts := make([]int, len(lines)+1)
	var guards []int
	for i, line := range lines {
		starts[i+1] = starts[i] + len(line)
		if blockMarkerKind(line) != notGuard {
			guards = append(guards, i)
		}
	}

	lay := sections{blockIndex: -1}
	addOurs := func(from, to int) { // lines from..to, both included
		for _, line := range lines[from : to+1] {
			if blockMarkerKind(line) == notGuard {
				lay.lines = append(lay.lines, trimLineEnd(line))
			}
		}
		lay.ours = append(lay.ours, span{start: starts[from], end: starts[to+1]})
	}
	for g := 0; g < len(guards); g++ {
		at := guards[g]
		kind := blockMarkerKind(lines[at])
		if kind == beginGuard && g+1 < len(guards) && blockMarkerKind(lines[guards[g+1]]) == endGuard {
			addOurs(at, guards[g+1])
			lay.blocks++
			if lay.blocks == 1 {
				lay.blockIndex = len(lay.ours) - 1
			} else {
				lay.problems = append(lay.problems, fmt.Sprintf("line %d: another block; only the first one is kept", at+1))
			}
			g++
			continue
		}
		from, to := at, at
		if kind == beginGuard {
			for to+1 < len(lines) && isOurLine(lines[to+1], owned) {
				to++
			}
			lay.problems = append(lay.problems, fmt.Sprintf("line %d: removed a begin marker that has no end marker, and %d managed entries below it", at+1, to-at))
		} else {
			for from > 0 && isOurLine(lines[from-1], owned) {
				from--
			}
			lay.problems = append(lay.problems, fmt.Sprintf("line %d: removed an end marker that has no begin marker, and %d managed entries above it", at+1, at-from))
		}
		addOurs(from, to)
	}
	if lay.blockIndex < 0 && len(lay.ours) > 0 {
		lay.blockIndex = 0
	}
	return lay
}

// isOurLine reports whether a hosts file line is byte for byte what Muster would write, with only names in owned. A
// begin or end marker never is, so a run of such lines never crosses one.
func isOurLine(line []byte, owned map[string]bool) bool {
	text := strings.TrimSuffix(string(line), "\n")
	addr, names, ok := strings.Cut(text, "\t")
	if !ok {
		return false
	}
	if ip, err := netip.ParseAddr(addr); err != nil || ip.String() != addr {
		return false
	}
	for name := range strings.SplitSeq(names, " ") {
		if !owned[foldCase(name)] {
			return false
		}
	}
	return true
}

func trimLineEnd(line []byte) string {
	return string(bytes.TrimRight(line, "\r\n"))
}

// intactBlock returns the managed block of a hosts file with its markers; nil unless there is exactly one, undamaged.
func (l sections) intactBlock(content []byte) []byte {
	if l.blocks != 1 || len(l.problems) > 0 {
		return nil
	}
	s := l.ours[l.blockIndex]
	return content[s.start:s.end]
}

// rewrite returns content without anything of ours and, unless lines is empty, with one block of lines. The block
// goes where the first block was; if there was none, where the first stray guard was; if nothing was ours, to the end
// of the file.
func (l sections) rewrite(content []byte, lines []string) []byte {
	var block []byte
	if len(lines) > 0 {
		block = []byte(GuardBegin + "\n" + strings.Join(lines, "\n") + "\n" + GuardEnd + "\n")
	}
	out := make([]byte, 0, len(content)+len(block))
	if l.blockIndex < 0 {
		at := bytes.LastIndexByte(content, '\n') + 1
		out = append(out, content[:at]...)
		out = append(out, block...)
		return append(out, content[at:]...)
	}
	kept := 0
	for i, s := range l.ours {
		out = append(out, content[kept:s.start]...)
		if i == l.blockIndex {
			out = append(out, block...)
		}
		kept = s.end
	}
	return append(out, content[kept:]...)
}
