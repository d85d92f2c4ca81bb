package rehearse

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/rehearse/evidence"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/rehearse/lab/stall"
)

func second(s int) time.Time { return time.Unix(int64(s), 0) }

// outcome names the verdict of a rehearsal as its last line does.
func outcome(e evidence.Rehearsal) string {
	if e.Inconclusive != "" && e.Verdict == journal.Fail {
		return "inconclusive"
	}
	return string(e.Verdict)
}

func TestVerdictsOnAMachineThatStalls(t *testing.T) {
	// Nothing is delayed for as long as a probe may take.
	slow := stall.History{{Began: second(100), Lasts: 20 * time.Second, Delay: time.Second}}
	stoppedAt := func(ended int, gate *journal.GateResult) func(*rehearsal) {
		return func(r *rehearsal) {
			r.complete, r.failure = false, &failure{began: second(ended - 30), ended: second(ended), gate: gate}
		}
	}
	timeout := func(path probe.Path, began int) lab.Observation {
		return lab.Observation{Failures: []probe.Sample{{Path: path, Began: second(began), Took: 2 * time.Second, Err: "i/o timeout"}}}
	}
	outage := func(began int) lab.Observation {
		o := timeout(probe.ByName, began)
		o.Losses = []probe.Loss{{Began: second(began), Lasts: 2 * time.Second}}
		return o
	}
	for _, tt := range []struct {
		name     string
		spoil    func(*rehearsal)
		measured []lab.Observation
		want     string // the verdict, then the rules that were broken or, with a question mark, unknown
	}{
		{name: "every probe was answered", want: "pass"},
		{name: "the probes were held up", spoil: func(r *rehearsal) {
			r.evidence.Stalls = stall.History{{Began: second(100), Lasts: 3 * time.Second, Delay: 3 * time.Second}}
		}, want: "inconclusive steady?"},
		{name: "a loss in the stall", measured: []lab.Observation{outage(110)}, want: "inconclusive steady?"},
		{name: "a loss outside of it", measured: []lab.Observation{outage(50)}, want: "fail steady"},
		{name: "a loss in it and one outside", measured: []lab.Observation{outage(110), outage(150)}, want: "fail steady"},
		{name: "a local balancer times out in the stall", measured: []lab.Observation{timeout(probe.LocalBalancer, 110)}, want: "inconclusive balancer?"},
		{name: "a loss in the stall, and a local balancer times out later",
			measured: []lab.Observation{outage(110), timeout(probe.LocalBalancer, 150)}, want: "fail steady? balancer"},
		{name: "a gate times out in the stall", spoil: stoppedAt(120, new(journal.GateResult)), want: "inconclusive gates? gossip?"},
		{name: "a gate times out later", spoil: stoppedAt(170, new(journal.GateResult)), want: "fail gates gossip?"},
		{name: "an action's last request times out in the stall", spoil: stoppedAt(103, nil), want: "inconclusive gates? gossip?"},
		{name: "it stops before the fault is due", spoil: func(r *rehearsal) {
			stoppedAt(170, nil)(r)
			r.evidence.Fault = new(evidence.Fault)
		}, want: "fail gates gossip? fault?"},
		{name: "the stall keeps a fault from being repaired", spoil: func(r *rehearsal) {
			stoppedAt(170, new(journal.GateResult))(r)
			faultAt(second(100), errors.New("not ready"))(r)
			r.faultErr = &failure{began: second(100), ended: second(120)}
		}, want: "inconclusive gates? gossip? fault?"},
		{name: "the audit's finding stands", spoil: audited("MU501"), measured: []lab.Observation{outage(110)}, want: "fail steady? joins"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := perfect()
			r.evidence.Stalls = slow
			if tt.spoil != nil {
				tt.spoil(r)
			}
			var m measurement
			for _, o := range tt.measured {
				m.add(o, r.evidence.Stalls)
			}
			r.evidence.PerNode[0].Losses, r.evidence.PerNode[0].StalledLosses = m.Losses, m.stalledLosses
			var gossiping []string
			if !r.complete {
				gossiping = []string{"w"}
			}
			r.evidence.Rules = r.evaluateRules(m.Failures, gossiping)
			r.setVerdict()
			got := outcome(r.evidence)
			for _, rule := range r.evidence.Rules {
				if rule.Unknown {
					got += " " + rule.ShortName() + "?"
				} else if !rule.Satisfied {
					got += " " + rule.ShortName()
				}
			}
			if got != tt.want {
				t.Errorf("got %q, want %q\n%+v", got, tt.want, r.evidence.Rules)
			}
		})
	}
}

// repeatCounter counts the repetitions that are announced.
type repeatCounter struct {
	Progress
	n int
}

func (c *repeatCounter) Repeating(int, string) { c.n++ }

func TestOnlyInconclusiveAttemptsAreRepeated(t *testing.T) {
	stalled := func(err error) error { return &stall.Error{Err: err, Stalled: "this machine stalled"} }
	attempts := map[string]struct {
		evidence evidence.Rehearsal
		err      error
	}{
		"pass":              {evidence: evidence.Rehearsal{Verdict: journal.Pass}},
		"fail":              {evidence: evidence.Rehearsal{Verdict: journal.Fail}},
		"inconclusive":      {evidence: evidence.Rehearsal{Verdict: journal.Fail, Inconclusive: "this machine stalled"}},
		"error":             {err: errors.New("no such binary")},
		"stalled-error":     {err: stalled(context.DeadlineExceeded)},
		"stalled-bad-input": {err: stalled(&lab.UsageError{Err: errors.New("too large")})},
		"fail-stalled-stop": {evidence.Rehearsal{Verdict: journal.Fail, Rules: []evidence.Rule{{Name: "steady"}}}, stalled(errors.New("still there"))},
	}
	for sequence, want := range map[string]string{
		"pass":                                   "pass",
		"fail":                                   "fail",
		"error":                                  "error",
		"inconclusive pass":                      "pass",
		"inconclusive fail":                      "fail",
		"stalled-error inconclusive pass":        "pass",
		"inconclusive inconclusive inconclusive": "inconclusive",
		"inconclusive inconclusive stalled-error": "inconclusive",
		"stalled-bad-input":                       "error",
		"fail-stalled-stop":                       "fail",
	} {
		t.Run(sequence, func(t *testing.T) {
			names, made, progress, dir := strings.Fields(sequence), 0, new(repeatCounter), t.TempDir()
			e, err := retryIfInconclusive(t.Context(), Config{Dir: filepath.Join(dir, "lab"), Progress: progress}, func(_ context.Context, cfg Config) (evidence.Rehearsal, error) {
				if made++; made > len(names) {
					t.Fatalf("attempt %d is one too many", made)
				}
				if err := os.Mkdir(cfg.Dir, 0o755); err != nil {
					t.Fatal(err)
				}
				next := attempts[names[made-1]]
				return next.evidence, next.err
			})
			got := outcome(e)
			if err != nil {
				got = "error"
			}
			kept, _ := os.ReadDir(dir)
			if n := len(names); got != want || len(kept) != n || len(e.Discarded) != n-1 || progress.n != n-1 {
				t.Errorf("%s, %d folders, %d discarded, %d announced; want %s after %d attempts", got, len(kept), len(e.Discarded), progress.n, want, n)
			}
		})
	}
}
