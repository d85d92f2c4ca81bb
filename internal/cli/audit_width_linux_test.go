package cli_test

import (
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/ptytest"
)

func TestAuditOutputFitsTerminals(t *testing.T) {
	t.Run("explain", func(t *testing.T) {
		checkAuditLayout(t, "explain")
		for _, rule := range audit.Rules() {
			if rule.ID != "MU506" { // its script must stay as it is
				checkAuditLayout(t, "explain", rule.ID)
			}
		}
	})
	t.Run("iam", func(t *testing.T) {
		policies, err := filepath.Glob(fixture.Path("internal/audit/iam/testdata/kops/*-worker.json"))
		if err != nil || len(policies) == 0 {
			t.Fatalf("no policies: %v", err)
		}
		for _, file := range policies {
			checkAuditLayout(t, "iam", "audit", file, "--topology", "none", "--kops-version", "1.36")
			checkAuditLayout(t, "iam", "diff", policies[0], file)
		}
	})
	t.Run("manifests", func(t *testing.T) {
		for _, file := range fixture.SampleManifests(t) {
			checkAuditLayout(t, "audit", "cluster", "-f", file)
			checkAuditLayout(t, "audit", "cluster", "-f", file, "--ready-for", "1.37")
		}
	})
}

var (
	splitFigure = regexp.MustCompile(`\d\n *(ms|s|min|h|days)\b`)
	tableHeader = regexp.MustCompile(`^ *[A-Z]+( [A-Z]+)*(  +[A-Z]+( [A-Z]+)*)+$`)
	tableCell   = regexp.MustCompile(`\S+( \S+)*`)
)

// checkAuditLayout runs a command on terminals of 80 and 120 columns. No line may be so long that the terminal breaks it, no word
// or figure may be split or lost, and every cell of a table must start below a heading.
func checkAuditLayout(t *testing.T, args ...string) {
	t.Helper()
	var piped, errs strings.Builder
	if code := cli.Main(args, strings.NewReader(""), &piped, &errs); code != cli.ExitOK && code != cli.ExitFindings {
		t.Fatalf("muster %s: exit %d\n%s", strings.Join(args, " "), code, &errs)
	}
	for _, width := range []int{80, 120} {
		screen := outputOnTerminal(t, width, args)
		problems := misalignedCells(screen)
		for line := range strings.SplitSeq(screen, "\n") {
			if len(line) > width && len(strings.Fields(strings.TrimSuffix(line, `\`))) > 1 {
				problems = append(problems, "too long: "+line)
			}
		}
		shownWords := strings.Fields(screen)
		for word := range strings.FieldsSeq(piped.String()) {
			if !slices.Contains(shownWords, word) && !slices.Contains(shownWords, word+":") { // a heading without room becomes a label
				problems = append(problems, "broken or missing: "+word)
			}
		}
		if figure := splitFigure.FindString(screen); figure != "" {
			problems = append(problems, fmt.Sprintf("split figure: %q", figure))
		}
		if len(problems) > 0 {
			t.Errorf("muster %s at %d columns:\n%s\n\n%s", strings.Join(args, " "), width, strings.Join(problems, "\n"), screen)
		}
	}
}

func outputOnTerminal(t *testing.T, width int, args []string) string {
	t.Helper()
	reader, terminal := ptytest.Open(t, uint16(width))
	var screen strings.Builder
	var reading sync.WaitGroup
	reading.Go(func() { io.Copy(&screen, reader) })
	cli.Run(t.Context(), console.Streams{In: strings.NewReader(""), Out: terminal, Err: io.Discard}, args)
	terminal.Close()
	reading.Wait()
	return strings.ReplaceAll(screen.String(), "\r\n", "\n")
}

// misalignedCells describes the cells that do not start below a heading. A table ends at an empty line.
func misalignedCells(screen string) (problems []string) {
	var columns []int
	for line := range strings.SplitSeq(screen, "\n") {
		var starts []int
		for _, cell := range tableCell.FindAllStringIndex(line, -1) {
			starts = append(starts, cell[0])
		}
		switch {
		case line == "" || tableHeader.MatchString(line):
			columns = starts
		case columns != nil && slices.ContainsFunc(starts, func(at int) bool { return !slices.Contains(columns, at) }):
			problems = append(problems, "not below its heading: "+line)
		}
	}
	return problems
}

func TestMisalignedCellsFindsAFoldedTable(t *testing.T) {
	if got := misalignedCells("GROUP  ROLE  NODES\nnodes  Node  3/3\n"); got != nil {
		t.Errorf("an aligned table has problems: %q", got)
	}
	if got := misalignedCells("GROUP  ROLE  NODES\nnodes  Node\n  3/3\n"); len(got) != 1 {
		t.Errorf("a folded table has problems %q; want one", got)
	}
}
