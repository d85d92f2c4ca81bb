package live

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

func planned() plan.File {
	return plan.NewFile(plan.Plan{
		Problem: plan.Problem{Cluster: "atlas.k8s.local", From: cluster.Gossip, To: cluster.None, Via: plan.Kops},
		Steps: []plan.Planned{
			{Number: 1, ID: "roll-workers", Title: "replace the workers", Cost: plan.Cost{Replaced: 3, Minutes: 15}},
			{Number: 2, ID: "narrow", Title: "narrow the role", NeedsApproval: true, Cost: plan.Cost{Minutes: 2}},
		},
	}, nil)
}

// tell sends the events of a run up to its middle.
func tell(p reconcile.Progress, output string) {
	f := planned()
	p.Started(runstate.Pass{Number: 1, Direction: journal.Forward, Steps: f.Steps})
	p.Step(f.Steps[0])
	canary := reconcile.Action{ID: "i-1", What: "replace i-1", Group: "nodes-a", Node: "i-1", Replaces: 1}
	p.Acting(canary)
	p.Gate("i-1", journal.GateResult{Name: "joined", Verdict: journal.Pass, Reason: "Node Ready"})
	p.Outcome(canary, "")
	p.Acting(reconcile.Action{ID: "i-2", What: "replace i-2", Group: "nodes-a", Node: "i-2", Replaces: 1})
	p.Output(output)
	p.Gate("i-2", journal.GateResult{Name: "joined", Verdict: journal.Unknown, Reason: "no answer"})
	p.Measured([]probe.Availability{{Path: probe.LoadBalancer, ProbeSource: "operator", Sent: 100}})
	p.Measured([]probe.Availability{{Path: probe.LoadBalancer, ProbeSource: "operator", Sent: 120, Failed: 3, Longest: 41}, {Path: probe.ByName, ProbeSource: "workers of nodes-a", Sent: 50}})
}

func TestPlainLinesWhereNothingCanBeRedrawn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		v := New(Config{Out: &out, Plan: planned()})
		tell(v, "draining i-2")
		time.Sleep(plainInterval)
		v.Measured([]probe.Availability{{Path: probe.LoadBalancer, Sent: 900, Failed: 3, Longest: 41}})
		v.Waiting("step 2 waits for approval", "  Next     step 2\n\n  approve  muster approve atlas.k8s.local")
		v.Outcome(reconcile.Action{What: "replace i-2"}, "drain: refused")
		want := `atlas.k8s.local   gossip -> None   2 steps, 0 done
step  1/2  replace the workers
            replace i-1
            done: replace i-1
            replace i-2
              draining i-2
            check unknown  i-2 joined: no answer (0 ms)
            100 probes, longest gap none
            900 probes, longest gap 41 ms
step 2 waits for approval
  Next     step 2

  approve  muster approve atlas.k8s.local
            not done: replace i-2: drain: refused
`
		if diff := cmp.Diff(want, out.String()); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	})
}

func TestPlainLinesAreNotRepeated(t *testing.T) {
	var out bytes.Buffer
	f := planned()
	v := New(Config{Out: &out, Plan: f})
	v.Started(runstate.Pass{Number: 1, Direction: journal.Back, Steps: f.Steps[1:]})
	v.Step(f.Steps[1])
	v.Acting(reconcile.Action{ID: "update", What: f.Steps[1].Title})
	v.Output("kops update cluster")
	want := `rollback of atlas.k8s.local   None -> gossip   1 step, 0 done
step  2/2  narrow the role
              kops update cluster
`
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// The invariants hold for all events and sizes of the terminal.
func TestNoLineIsWiderThanTheTerminalOrControlsIt(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var out bytes.Buffer
		v := New(Config{Out: &bytes.Buffer{}, Plan: planned()})
		tell(v, rapid.StringOf(rapid.OneOf(rapid.Rune(), rapid.SampledFrom([]rune("\x1b[2J\r\n\t\u202e")))).Draw(t, "said"))
		width := rapid.IntRange(1, 200).Draw(t, "width")
		height := rapid.IntRange(1, 30).Draw(t, "height")
		s := Screen{Out: &out, color: true, size: func() (int, int) { return width + 1, height + 1 }}
		s.drawRows(v.model.rows(width, height, time.Now()))
		if strings.Contains(out.String(), "\x1b[2J") {
			t.Fatalf("a text has cleared the terminal: %q", &out)
		}
		lines := s.drawn
		if len(lines) > height {
			t.Fatalf("%d lines where there is room for %d", len(lines), height)
		}
		for _, l := range lines {
			if n := utf8.RuneCountInString(l); n > width {
				t.Fatalf("%d characters on a line of %d: %q", n, width, l)
			}
			if strings.ContainsFunc(l, unicode.IsControl) {
				t.Fatalf("a line holds what steers a terminal: %q", l)
			}
		}
	})
}

// fakeTerminal emulates what the view uses of a terminal, at a fixed width.
type fakeTerminal struct {
	width    int
	rows     [][]rune
	row, col int
	hidden   bool
}

func (g *fakeTerminal) Write(p []byte) (int, error) {
	for text := string(p); text != ""; {
		done := false
		for sequence, do := range map[string]func(){
			cursorUp:     func() { g.row = max(g.row-1, 0) },
			eraseLineEnd: func() { g.at(); g.rows[g.row] = g.rows[g.row][:min(g.col, len(g.rows[g.row]))] },
			eraseBelow:   func() { g.at(); g.rows = append(g.rows[:g.row:g.row], g.rows[g.row][:min(g.col, len(g.rows[g.row]))]) },
			hideCursor:   func() { g.hidden = true },
			showCursor:   func() { g.hidden = false },
			"\r":         func() { g.col = 0 },
			"\n":         func() { g.at(); g.row++; g.col = 0; g.at() },
		} {
			if rest, ok := strings.CutPrefix(text, sequence); ok && !done {
				do()
				text, done = rest, true
			}
		}
		if done {
			continue
		}
		r, n := utf8.DecodeRuneInString(text)
		text = text[n:]
		if g.col == g.width { // it wraps
			g.row++
			g.col = 0
		}
		g.at()
		line := g.rows[g.row]
		for len(line) <= g.col {
			line = append(line, ' ')
		}
		line[g.col] = r
		g.rows[g.row] = line
		g.col++
	}
	return len(p), nil
}

func (g *fakeTerminal) at() {
	for len(g.rows) <= g.row {
		g.rows = append(g.rows, nil)
	}
}

func (g *fakeTerminal) text() []string {
	lines := []string{}
	for _, r := range g.rows {
		lines = append(lines, strings.TrimRight(string(r), " "))
	}
	for len(lines) > 0 && lines[len(lines)-1] == "" {
		lines = lines[:len(lines)-1]
	}
	return lines
}

// After any sequence of calls the terminal shows the permanent lines, below them the lines
// drawn last, and nothing else.
func TestTheTerminalShowsPermanentAndDrawnLines(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		width := rapid.IntRange(4, 40).Draw(t, "width")
		g := &fakeTerminal{width: width}
		s := Screen{Out: g, size: func() (int, int) { return width, 100 }}
		word := rapid.StringMatching(`[a-z]{1,60}`)
		var stays, drawn []string
		for range rapid.IntRange(1, 12).Draw(t, "turns") {
			switch rapid.IntRange(0, 3).Draw(t, "what") {
			case 0:
				line := word.Draw(t, "line")
				s.PrintAbove(line)
				for len(line) > width {
					stays = append(stays, line[:width])
					line = line[width:]
				}
				stays = append(stays, line)
				drawn = nil
			case 1:
				s.Clear()
				drawn = nil
			default:
				drawn = nil
				for range rapid.IntRange(0, 5).Draw(t, "lines") {
					drawn = append(drawn, truncate(word.Draw(t, "line"), width-1))
				}
				s.Draw(drawn)
			}
		}
		if diff := cmp.Diff(append(append([]string{}, stays...), drawn...), g.text()); diff != "" {
			t.Fatalf("(-want +shown):\n%s", diff)
		}
		if g.hidden {
			t.Fatal("the cursor is gone")
		}
	})
}

// hungUp is a terminal that hung up: every read returns at once.
type hungUp struct {
	reads int
	stop  func()
}

func (h *hungUp) readKey() (rune, error) {
	if h.reads++; h.reads == 1000 {
		h.stop()
	}
	return 0, nil
}

func TestATerminalThatHungUpIsNotReadWithoutPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		start := time.Now()
		New(Config{Out: &bytes.Buffer{}, Plan: planned()}).readKeys(ctx, (&hungUp{stop: stop}).readKey)
		if took := time.Since(start); took < 10*time.Second {
			t.Errorf("1000 reads took %s, want a pause after each", took)
		}
	})
}
