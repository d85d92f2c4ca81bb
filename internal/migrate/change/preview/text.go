package preview

import (
	"maps"
	"slices"
	"strings"
)

// Text is the change of a file, a policy or user data. kOps prints the changed lines with two lines around them, and without their
// numbers (v1.36.2:pkg/diff/diff.go). It loses some empty lines, so a Text has none.
type Text struct {
	// Passages are the parts that kOps has printed. An empty one stands for the lines that it has left out.
	Passages []Passage
	// Today is the whole text before the update; empty if it is unknown.
	Today string
}

// A Passage is a run of lines, as it is today and as the update leaves it.
type Passage struct{ Old, New []string }

func (p Passage) isOmission() bool { return len(p.Old)+len(p.New) == 0 }

const omission = "..."

// isDiff tells a diff from a value that has line breaks, which begins with one space.
func isDiff(lines []string) bool {
	isValue := len(lines) == 1 && strings.HasPrefix(lines[0], " ")
	if len(lines) == 0 || isValue {
		return false
	}

	for _, line := range lines {
		marker := line[:min(2, len(line))]
		if line != omission && !slices.Contains([]string{"", "+ ", "- ", "  "}, marker) {
			return false
		}
	}

	return true
}

func parseDiff(lines []string) *Text {
	t := new(Text)
	for _, line := range lines {
		if line == omission {
			t.Passages = append(t.Passages, Passage{})
			continue
		}

		if len(line) < 2 || strings.TrimSpace(line[2:]) == "" {
			continue
		}
		if len(t.Passages) == 0 || t.Passages[len(t.Passages)-1].isOmission() {
			t.Passages = append(t.Passages, Passage{})
		}

		p := &t.Passages[len(t.Passages)-1]
		if line[0] != '+' {
			p.Old = append(p.Old, line[2:])
		}
		if line[0] != '-' {
			p.New = append(p.New, line[2:])
		}
	}

	return t
}

// Map returns the text with each line rewritten. A line that becomes empty is left out.
func (t *Text) Map(rewrite func(line string) string) *Text {
	each := func(lines []string) (rewritten []string) {
		for _, line := range lines {
			line = rewrite(line)
			if line != "" {
				rewritten = append(rewritten, line)
			}
		}
		return rewritten
	}

	mapped := &Text{Today: strings.Join(each(linesOf(t.Today)), "\n")}
	for _, p := range t.Passages {
		mapped.Passages = append(mapped.Passages, Passage{each(p.Old), each(p.New)})
	}
	return mapped
}

// Differs reports whether a line changes or moves.
func (t *Text) Differs() bool {
	return slices.ContainsFunc(t.Passages, func(p Passage) bool { return !slices.Equal(p.Old, p.New) })
}

// Lines returns the lines that the text loses and gains, each sorted. A line that only moves is in neither: kOps prints different
// diffs for the same two texts, because on a busy machine its search for the shortest one times out. Nothing of a nil Text changes.
func (t *Text) Lines() (lost, gained []string) {
	if t == nil {
		return nil, nil
	}

	net := map[string]int{}
	for _, p := range t.Passages {
		for _, line := range p.New {
			net[line]++
		}

		for _, line := range p.Old {
			net[line]--
		}
	}

	for _, line := range slices.Sorted(maps.Keys(net)) {
		if net[line] < 0 {
			lost = append(lost, line)
		} else if net[line] > 0 {
			gained = append(gained, line)
		}
	}

	return lost, gained
}

// maxReadings bounds the ways in which the passages may fit today's text.
const maxReadings = 32

// Whole returns the whole text before the update, and each text that the update can make of it. There are several if a passage fits in
// more than one place, and none if the whole text is unknown.
func (t *Text) Whole() (old string, readings []string) {
	passages := slices.DeleteFunc(slices.Clone(t.Passages), Passage.isOmission)
	omitsNothing := len(passages) == 1 && len(t.Passages) == 1
	if omitsNothing && (t.Today == "" || len(passages[0].Old) == len(linesOf(t.Today))) {
		return strings.Join(passages[0].Old, "\n"), []string{strings.Join(passages[0].New, "\n")}
	}

	today, attempts := linesOf(t.Today), 0
	var fit func(done, rest []string, passages []Passage)
	fit = func(done, rest []string, passages []Passage) {
		if len(passages) == 0 {
			readings = append(readings, strings.Join(slices.Concat(done, rest), "\n"))
			return
		}

		p := passages[0]
		for at := 0; at+len(p.Old) <= len(rest) && attempts <= maxReadings*len(t.Passages); at++ {
			if slices.Equal(rest[at:at+len(p.Old)], p.Old) {
				attempts++
				fit(slices.Concat(done, rest[:at], p.New), rest[at+len(p.Old):], passages[1:])
			}
		}
	}

	if len(today) > 0 {
		fit(nil, today, passages)
	}
	if attempts > maxReadings*len(t.Passages) {
		return "", nil
	}
	return strings.Join(today, "\n"), readings
}

// After returns the whole text after the update, with each passage in the first place that it fits. It is false if the text is nil, or unknown.
func (t *Text) After() (_ string, ok bool) {
	if t == nil {
		return "", false
	}

	var done []string
	rest := linesOf(t.Today)
	for _, p := range t.Passages {
		at := 0
		for at+len(p.Old) <= len(rest) && !slices.Equal(rest[at:at+len(p.Old)], p.Old) {
			at++
		}

		if at+len(p.Old) > len(rest) {
			return "", false
		}
		done = append(done, rest[:at]...)
		done = append(done, p.New...)
		rest = rest[at+len(p.Old):]
	}

	return strings.Join(append(done, rest...), "\n") + "\n", true
}

func linesOf(text string) []string {
	return slices.DeleteFunc(strings.Split(text, "\n"), func(line string) bool { return strings.TrimSpace(line) == "" })
}
