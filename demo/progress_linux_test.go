package main

import (
	"regexp"
	"testing"
)

func TestTheWaitsBeforeARunSayWhatTheyAreFor(t *testing.T) {
	t.Parallel()

	for w, line := range map[wait]string{
		previewing:    `^kOps is previewing the migration \(\d previews? left\) \.\.\.`,
		editingADraft: `^Trying a fix on a copy of the spec \.\.\.`,
	} {
		t.Run(string(w), func(t *testing.T) {
			t.Parallel()
			d := newDesk(t)
			seen := make(chan struct{})
			d.duringNext([]wait{w}, func(func()) {
				select {
				case <-seen:
				case <-t.Context().Done():
				}
			})

			d.run(migrate + " --to-kops 1.36")
			d.Expect(line)
			close(seen)

			d.Expect(aboutAChange)
			for _, shown := range d.Lines() {
				if waitLine.MatchString(shown) {
					t.Errorf("a wait has left the line %q", shown)
				}
			}
		})
	}
}

var waitLine = regexp.MustCompile(` \.\.\.( \d.*)?$`)
