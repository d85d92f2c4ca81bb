package live

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/probe"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/roll"
	"github.com/muster-dev/muster/internal/migrate/runstate"
)

func planned() plan.File {
	return plan.NewFile(plan.Plan{
		Problem: plan.Problem{Cluster: "atlas.k8s.local", From: cluster.Gossip, To: cluster.None, Via: plan.Kops, Groups: []plan.Group{
			{Name: "nodes-a", Role: cluster.RoleNode, Live: map[string]int{"gossip": 3}},
		}},
		Steps: []plan.Planned{
			{Number: 1, ID: "roll-workers", Title: "replace the workers"},
			{Number: 2, ID: "narrow", Title: "narrow the role", NeedsApproval: true},
		},
	}, nil)
}

// tell sends the events of a run up to its middle.
func tell(p reconcile.Progress, output string) {
	f := planned()
	p.Started(runstate.Pass{Number: 1, Direction: journal.Forward, Steps: f.Steps})
	p.Observed(reconcile.Snapshot{
		States: []plan.State{{WorkerTemplates: plan.ClassSet(plan.None), RunningWorkers: plan.ClassSet(plan.Gossip, plan.None)}},
		Facts:  []plan.Fact{{Subject: "nodes-a", What: "boot path", Value: "addresses"}},
	})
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

func TestDrawnLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := New(Config{Out: &bytes.Buffer{}, Plan: planned(), Keys: []Key{{Rune: 'p', Label: "pause"}, {Rune: 'h', Label: "release", ApprovalOnly: true}, {Rune: 'q', Label: "quit"}}})
		tell(v, "draining i-2")
		want := `────────────────────────────────────────────────────────────────────────────────────────────────
 run     atlas.k8s.local   gossip -> None   step 1/2   1 min 30 s
 groups  nodes-a   1 of 3 replaced   1 in progress   new nodes use: addresses
 cluster workers with gossip or DNS mode None; worker launch templates with DNS mode None
 now     replace i-2
           draining i-2
 checks  unknown joined: no answer
 probes  load-balancer  120 sent  3 failed  longest gap 41 ms
         name           50 sent  0 failed  longest gap none
 failed  ▁▄
 next    2  (needs approval) narrow the role
 keys    p pause   q quit`
		got := strings.Join(v.model.lines(96, 40, time.Now().Add(90*time.Second)), "\n")
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
		if got := v.model.lines(120, 40, time.Now())[2]; !strings.HasSuffix(got, "   new nodes use: addresses") {
			t.Errorf("with more room: %q", got)
		}
		// The approval key is shown only while the run waits for approval.
		v.Waiting("hold before step 2", "release it")
		lines := v.model.lines(96, 40, time.Now())
		if got, want := lines[len(lines)-1], " keys    p pause   h release   q quit"; got != want {
			t.Errorf("at a hold: %q; want %q", got, want)
		}
	})
}

func TestPlainLinesWhereNothingCanBeRedrawn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		v := New(Config{Out: &out, Plan: planned()})
		tell(v, "draining i-2")
		time.Sleep(plainInterval)
		v.Measured([]probe.Availability{{Path: probe.LoadBalancer, Sent: 900, Failed: 3, Longest: 41}})
		v.Waiting("step 2 waits for approval", "  Next     step 2\n\n  approve  muster reconcile approve atlas.k8s.local")
		v.Outcome(reconcile.Action{What: "replace i-2"}, "drain: refused")
		want := `atlas.k8s.local   gossip -> None   2 steps, 0 done
step  1/2  replace the workers
            replace i-1
            done: replace i-1
            replace i-2
              draining i-2
            check unknown  i-2 joined: no answer (0 ms)
            100 probes, 0 failed, longest gap none
            900 probes, 3 failed, longest gap 41 ms
step 2 waits for approval
  Next     step 2

  approve  muster reconcile approve atlas.k8s.local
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
step  2/1  narrow the role
              kops update cluster
`
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// A cluster with many groups leaves room for the current action.
func TestIdleGroupsAreSummarisedWithoutRoom(t *testing.T) {
	f := planned()
	f.Problem.Groups = nil
	for i := range 30 {
		f.Problem.Groups = append(f.Problem.Groups, plan.Group{Name: fmt.Sprintf("nodes-%02d", i), Live: map[string]int{"gossip": 2}})
	}
	v := New(Config{Out: &bytes.Buffer{}, Plan: f, Replaced: map[string]int{"nodes-00": 2, "nodes-20": 1}, Keys: []Key{{Rune: 'q', Label: "quit"}}})
	tell(v, "draining i-2")
	v.model.activeGroup = "nodes-29"
	got := v.model.lines(100, 23, time.Now())
	if len(got) != 23 {
		t.Fatalf("%d lines; want all 23:\n%s", len(got), strings.Join(got, "\n"))
	}
	for i, want := range map[int]string{2: " groups  nodes-20   1 of 2 replaced", 3: "         nodes-29   0 of 2 replaced", 4: "         nodes-01   0 of 2 replaced", 13: "         19 more: 2 of 38 nodes replaced", 22: " keys    q quit"} {
		if got[i] != want {
			t.Errorf("line %d: %q; want %q", i, got[i], want)
		}
	}
}

// The invariants hold for all events and sizes of the terminal.
func TestNoLineIsWiderThanTheTerminalOrControlsIt(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v := New(Config{Out: &bytes.Buffer{}, Plan: planned()})
		tell(v, rapid.StringOf(rapid.OneOf(rapid.Rune(), rapid.SampledFrom([]rune("\x1b[2J\r\n\t\u202e")))).Draw(t, "said"))
		width := rapid.IntRange(0, 200).Draw(t, "width")
		height := rapid.IntRange(0, 30).Draw(t, "height")
		lines := v.model.lines(width, height, time.Now())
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

func (h *hungUp) Read([]byte) (int, error) {
	if h.reads++; h.reads == 1000 {
		h.stop()
	}
	return 0, io.EOF
}

func TestATerminalThatHungUpIsNotReadWithoutPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		start := time.Now()
		New(Config{Out: &bytes.Buffer{}, Plan: planned()}).readKeys(ctx, &hungUp{stop: stop})
		if took := time.Since(start); took < 10*time.Second {
			t.Errorf("1000 reads took %s, want a pause after each", took)
		}
	})
}

// rollAtOnce sends the events of a roll that has begun to replace ten workers of two groups, and has finished one.
func rollAtOnce(v *View, f plan.File) {
	v.Started(runstate.Pass{Number: 1, Direction: journal.Forward, Steps: f.Steps})
	v.Step(f.Steps[0])
	v.Acting(reconcile.Action{ID: runstate.RollID, What: f.Steps[0].Title})
	var snapshot reconcile.Snapshot
	for _, g := range f.Problem.Groups {
		snapshot.Facts = append(snapshot.Facts, plan.Fact{Subject: g.Name, What: bootFact, Value: "addresses"})
	}
	v.Observed(snapshot)
	var begun []reconcile.Action
	for i := range 10 {
		begun = append(begun, reconcile.ReplacementAction(roll.Replacement{Group: f.Problem.Groups[i%2].Name, ID: fmt.Sprintf("i-0123456789abcdef%d", i)}, false))
		v.Acting(begun[i])
	}
	v.Output("waiting: node i-0fedcba9876543210 has a system-node-critical pod kube-system/cilium-x7k2p that is not ready (cilium-agent: CrashLoopBackOff)")
	v.Gate(begun[0].Node, journal.GateResult{Name: runstate.ValidationGate, Verdict: journal.Pass, Reason: roll.Progress{Done: 3, Total: 300, Left: 58 * time.Minute}.String()})
	v.Outcome(begun[0], "")
	v.Measured([]probe.Availability{
		{Path: probe.LoadBalancer + " 172.20.100.250", ProbeSource: "operator", Sent: 149000, Failed: 440, Longest: 21960},
		{Path: probe.ByName, ProbeSource: "workers of nodes-us-east-1a", Sent: 50},
	})
}

func TestSeveralReplacementsAtOnceFitEightyColumns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := planned()
		f.Problem.Groups = []plan.Group{{Name: "nodes-us-east-1a", Live: map[string]int{"gossip": 150}}, {Name: "nodes-us-east-1b", Live: map[string]int{"gossip": 150}}}
		terminal := &fakeTerminal{width: 80}
		v := New(Config{Out: terminal, Plan: f, Replaced: map[string]int{"nodes-us-east-1a": 1, "nodes-us-east-1b": 1}})
		v.interactive, v.screen.size = true, func() (int, int) { return 80, 24 }
		rollAtOnce(v, f)
		want := `atlas.k8s.local   gossip -> None   2 steps, 0 done
step  1/2  replace the workers
            done: replace i-0123456789abcdef0 of nodes-us-east-1a
───────────────────────────────────────────────────────────────────────────────
 run     atlas.k8s.local   gossip -> None   step 1/2   1 s
 groups  nodes-us-east-1a   2 of 150 replaced   4 in progress
         nodes-us-east-1b   1 of 150 replaced   5 in progress
 nodes   3 of 300 nodes are up to date, about 58 min left
 now     replacing 9 nodes: i-0123456789abcdef1, i-0123456789abcdef2 and 7 more
           waiting: node i-0fedcba9876543210 has a system-node-critical pod
           kube-system/cilium-x7k2p that is not ready (cilium-agent:
           CrashLoopBackOff)
 probes  load-balancer 172.20.100.250
           149,000 sent  440 failed  longest gap 22 s
         name
           50 sent  0 failed  longest gap none
 failed  █
 next    2  (needs approval) narrow the role`
		if got := strings.Join(terminal.text(), "\n"); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	})
}

func TestARunThatIsResumedWhereItNeedsApprovalShowsThatStepAndItsKey(t *testing.T) {
	f := planned()
	v := New(Config{Out: &bytes.Buffer{}, Plan: f, Keys: []Key{{Rune: 'h', Label: "approve", ApprovalOnly: true}}})
	v.Started(runstate.Pass{Number: 1, Direction: journal.Forward, Steps: f.Steps, Done: 1})
	v.Waiting("step 2 waits for approval", "approve it")
	got := strings.Join(v.model.lines(79, 23, time.Now()), "\n")
	for _, want := range []string{"step 1/2", "next    2  (needs approval) narrow the role", "h approve"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing:\n%s", want, got)
		}
	}
}
