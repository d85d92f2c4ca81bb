package console

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/humanize"
)

func TestNoHeadingStandsOverAnotherColumn(t *testing.T) {
	rows := [][]string{
		{"NAME", "CLOUD", "NOTE"},
		{"atlas", "aws", "the longest gap between two probes was 22.4 s"},
		{"borealis", "openstack", "ready"},
	}
	for width, want := range map[int]string{
		0: `
NAME      CLOUD      NOTE
atlas     aws        the longest gap between two probes was 22.4 s
borealis  openstack  ready
`,
		65: `
NAME      CLOUD      NOTE
atlas     aws        the longest gap between two probes was
                     22.4 s
borealis  openstack  ready
`,
		40: `
NAME      CLOUD      NOTE
atlas     aws
    NOTE: the longest gap between two
          probes was 22.4 s
borealis  openstack  ready
`,
		18: `
NAME
atlas
    CLOUD: aws
    NOTE: the
          longest
          gap
          between
          two
          probes
          was
          22.4 s
borealis
    CLOUD: openstack
    NOTE: ready
`,
	} {
		var got strings.Builder
		if writeTable(&got, "", rows, width); "\n"+got.String() != want {
			t.Errorf("in %d columns:\n%s\nwant%s", width, &got, want)
		}
	}
}

func TestOnlyRowsWithAHeaderLabelTheCellsBelowThem(t *testing.T) {
	row := []string{strings.Repeat("n", 30), "a cell that has no room"}
	for first, want := range map[string]string{"NOTE": "\n      NOTE: a cell that has no room\n", "MU501": "\n      a cell that has no room\n"} {
		var got strings.Builder
		if FoldRowsTo(&got, [][]string{{"NAME", first}, row}, 40); !strings.HasSuffix(got.String(), want) {
			t.Errorf("after a row with %s:\n%s", first, &got)
		}
	}
}

func TestALongCellIsNotCutInsideAFigure(t *testing.T) {
	fields := strings.Fields(Cell(strings.Repeat("21,960 ", humanize.MaxCell)))
	if end := strings.Join(fields[len(fields)-2:], " "); end != "21,960 ..." {
		t.Errorf("it ends with %q", end)
	}
}

func TestAHugeOrBrokenCellDoesNotBreakTheLayout(t *testing.T) {
	rows := [][]string{{"NAME", "VERSION", "NOTE"}, {"a\nb\tc", strings.Repeat("9", 2<<20), strings.Repeat("9", 2<<20)}}
	var columns, folded strings.Builder
	Streams{Out: &columns}.Table(rows[0], rows[1:])
	FoldRowsTo(&folded, rows, PageWidth)
	for _, got := range []string{columns.String(), folded.String()} {
		if len(got) > 2*humanize.MaxCell || strings.Contains(got, "BADWIDTH") || !strings.Contains(got, "a b c") {
			t.Errorf("got %d bytes: %.300q", len(got), got)
		}
	}
}
