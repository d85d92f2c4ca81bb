package health

import (
	"crypto/x509"
	"net/netip"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/muster-dev/muster/internal/node/endpoint"
)

var (
	up               = outcome{kind: answered, reason: "up"}
	upKept           = outcome{kind: answered, reason: "up", kept: true}
	no               = outcome{kind: notReady, reason: "no"}
	wrongCertificate = outcome{kind: wrongServer, reason: "who?"}
	noKept           = outcome{kind: notReady, reason: "no", kept: true}
	refused          = outcome{kind: silent, reason: "refused"}
	timeout          = outcome{kind: silent, reason: "timeout", timedOut: true}
	broken           = outcome{kind: silent, reason: "broken", kept: true}
	hungKept         = outcome{kind: silent, reason: "hung", kept: true, timedOut: true}
)

func TestJudge(t *testing.T) {
	type seen struct {
		outcome outcome
		step    step
		health  endpoint.Health
	}
	tests := []struct {
		name string
		fall int
		seen []seen
	}{
		{"the first answer makes a server up", 2, []seen{
			{up, stepPublish, endpoint.Up},
		}},
		{"one refusal leaves a doubt, the second makes it down", 2, []seen{
			{up, stepPublish, endpoint.Up},
			{refused, stepRetry, endpoint.Up},
			{refused, stepPublish, endpoint.Down},
		}},
		{"a server never seen up needs as many failures as any other", 2, []seen{
			{timeout, stepRetry, endpoint.Unknown},
			{timeout, stepPublish, endpoint.Down},
		}},
		{"an answer ends a doubt", 2, []seen{
			{up, stepPublish, endpoint.Up},
			{timeout, stepRetry, endpoint.Up},
			{up, stepPublish, endpoint.Up},
			{timeout, stepRetry, endpoint.Up},
		}},
		{"a server that says no is draining at once", 2, []seen{
			{up, stepPublish, endpoint.Up},
			{no, stepPublish, endpoint.Draining},
		}},
		{"who does not prove to be the server is down at once", 2, []seen{
			{up, stepPublish, endpoint.Up},
			{wrongCertificate, stepPublish, endpoint.Down},
		}},
		{"a server that drains and then falls silent is down", 2, []seen{
			{no, stepPublish, endpoint.Draining},
			{refused, stepRetry, endpoint.Draining},
			{refused, stepPublish, endpoint.Down},
		}},
		{"a kept connection that says no is asked again over a new one", 2, []seen{
			{up, stepPublish, endpoint.Up},
			{noKept, stepReconnect, endpoint.Up},
			{up, stepPublish, endpoint.Up},
		}},
		{"a kept connection that broke is no failure", 2, []seen{
			{upKept, stepPublish, endpoint.Up},
			{broken, stepReconnect, endpoint.Up},
			{refused, stepRetry, endpoint.Up},
			{refused, stepPublish, endpoint.Down},
		}},
		{"a kept connection that hangs counts, and a new one decides", 2, []seen{
			{upKept, stepPublish, endpoint.Up},
			{hungKept, stepRetry, endpoint.Up},
			{timeout, stepPublish, endpoint.Down},
		}},
		{"a kept connection never decides even where one failure does", 1, []seen{
			{upKept, stepPublish, endpoint.Up},
			{hungKept, stepReconnect, endpoint.Up},
			{timeout, stepPublish, endpoint.Down},
		}},
		{"a server that is down is up at its first answer", 2, []seen{
			{wrongCertificate, stepPublish, endpoint.Down},
			{refused, stepPublish, endpoint.Down},
			{up, stepPublish, endpoint.Up},
		}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			j := healthTracker{fall: tt.fall}
			for i, s := range tt.seen {
				if got := j.observe(s.outcome); got != s.step || j.health != s.health {
					t.Fatalf("outcome %d (%+v): got step %d, health %s; want %d, %s", i, s.outcome, got, j.health, s.step, s.health)
				}
			}
		})
	}
}

// A target's loop is played with arbitrary outcomes: a probe is kept only where
// the probe before it was answered, as in the real loop.
func TestJudgeNeedsEvidenceForEveryVerdict(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		j := healthTracker{fall: rapid.IntRange(1, 4).Draw(t, "fall")}
		canKeep := false
		unanswered, inRound := 0, 0
		for range rapid.IntRange(1, 60).Draw(t, "probes") {
			o := outcome{
				kind: rapid.SampledFrom([]outcomeKind{answered, notReady, wrongServer, silent}).Draw(t, "kind"),
				kept: canKeep && rapid.Bool().Draw(t, "kept"),
			}
			o.timedOut = o.kind == silent && rapid.Bool().Draw(t, "timed out")
			canKeep = o.kind == answered
			if o.kind == answered {
				unanswered = 0
			} else {
				unanswered++
			}
			was := j.health
			next := j.observe(o)
			inRound++

			if next == stepReconnect && !o.kept {
				t.Fatal("a new connection was called stale")
			}
			if j.health != was {
				switch {
				case next != stepPublish:
					t.Fatalf("health went from %s to %s while in doubt", was, j.health)
				case j.health.IsOutOfRotation() && o.kept:
					t.Fatal("a kept connection made the server down")
				case j.health == endpoint.Down && o.kind == silent && unanswered < j.fall:
					t.Fatalf("%d unanswered probes made the server down; want %d", unanswered, j.fall)
				case j.health == endpoint.Down && o.kind == answered:
					t.Fatal("an answer made the server down")
				case j.health == endpoint.Draining && o.kind != notReady:
					t.Fatalf("outcome %d made the server draining", o.kind)
				case j.health == endpoint.Up && o.kind != answered:
					t.Fatalf("outcome %d made the server up", o.kind)
				}
			}
			if next != stepPublish {
				// At most one kept probe and fall new ones make a round.
				if inRound > j.fall {
					t.Fatalf("still no verdict after %d probes with fall %d", inRound, j.fall)
				}
				continue
			}
			inRound = 0
			if o.kind != answered && !j.health.IsOutOfRotation() {
				t.Fatalf("settled at %s after a failed probe", j.health)
			}
		}
	})
}

// The verdict of a probe that was under way when its target went must not bring
// the target back, nor speak for a new target at the same address.
func TestLateVerdictOfARemovedTargetIsDropped(t *testing.T) {
	c, err := New(Config{ServerName: "api", Roots: x509.NewCertPool()})
	if err != nil {
		t.Fatal(err)
	}
	addr := netip.MustParseAddrPort("10.0.0.1:443")
	c.SetTargets([]netip.AddrPort{addr})
	removed := c.targets[addr]
	c.SetTargets(nil)
	c.publishVerdict(removed, verdict{health: endpoint.Down, reason: "late"})
	if got := c.Results(); len(got) != 0 {
		t.Errorf("after it went: got %v", got)
	}
	c.SetTargets([]netip.AddrPort{addr})
	c.publishVerdict(removed, verdict{health: endpoint.Down, reason: "late"})
	if got := c.Results()[addr].Health; got != endpoint.Unknown {
		t.Errorf("after it came back: got %s, want unknown", got)
	}
}

func TestOnlyTheDecidingProbeHasTheFullTimeout(t *testing.T) {
	tests := []struct {
		name  string
		judge healthTracker
		kept  bool
		want  time.Duration
	}{
		{"the first probe of a round is given little", healthTracker{fall: 2, health: endpoint.Up}, false, 400 * time.Millisecond},
		{"a kept connection is given little", healthTracker{fall: 1, health: endpoint.Up}, true, 400 * time.Millisecond},
		{"the last probe of a round is given all", healthTracker{fall: 2, fails: 1, health: endpoint.Up}, false, time.Second},
		{"a probe that decides alone is given all", healthTracker{fall: 1, health: endpoint.Up}, false, time.Second},
		{"a server that is down is given all to come back", healthTracker{fall: 3, health: endpoint.Down}, false, time.Second},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := tt.judge.probeTimeout(tt.kept, time.Second); got != tt.want {
				t.Errorf("got %s, want %s", got, tt.want)
			}
		})
	}
}
