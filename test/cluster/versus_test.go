//go:build kops && full

package cluster

import (
	"cmp"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// Wherever kops rolling-update stops, muster reconcile stops too, has drained and terminated no more nodes, and names the
// cause. Both replace the workers of the same cluster, which is reset before each run.
func TestVersusKopsMusterStopsNoLater(t *testing.T) {
	fixture.UseRealKops(t)
	v := newVersus(t, 3, 1)
	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			var byKops, byMuster damage
			ran := t.Run("kops", func(t *testing.T) { byKops = v.in(t).stopKops(f) })
			ran = t.Run("muster", func(t *testing.T) { byMuster = v.in(t).stopMuster(f) }) && ran
			t.Logf("kOps: %+v; Muster: %+v", byKops, byMuster)
			if ran && (byMuster.drained > byKops.drained || byMuster.terminated > byKops.terminated) {
				t.Error("Muster stopped later than kOps")
			}
		})
	}
	t.Run("healthy", func(t *testing.T) {
		v := v.in(t)
		v.reset(&machines{})
		v.startKops(v.proxyAWS(), quickKops...).wantExit(t, 0)
		v.wantAllWorkersReplacedOnce()

		v.reset(&machines{})
		v.replaceWorkers(v.proxyAWS(), quickMuster(ampleTime)...)
		v.wantAllWorkersReplacedOnce()
	})
}

// quickKops shortens what kOps's flags can shorten. The validation timeout is less than the 30 s between two attempts, so the
// first failed validation is final. --fail-on-drain-error keeps its default, which is true: the flag's definition overrides
// InitDefaults (v1.36.2:cmd/kops/rolling-update_cluster.go).
var quickKops = []string{"--validation-timeout=25s", "--validate-count=1", "--node-interval=0s", "--drain-timeout=" + drainTimeout, "--post-drain-delay=0s"}

func quickMuster(joinTimeout time.Duration) []string {
	return []string{
		"reconcile", "cluster", "--yes", "--join-timeout=" + joinTimeout.String(), "--drain-timeout=" + drainTimeout,
		"--interval=1s", "--probe-interval=200ms", "--min-ready=1s", "--post-drain-delay=0s",
	}
}

// stopKops runs kOps into a fault, and checks that the fault is what stops it.
func (v *versus) stopKops(f fault) damage {
	v.inject(f)
	k := v.startKops(v.proxyAWS(), quickKops...)
	select {
	case <-k.ended:
		k.wantExit(v.T, 1)
	case <-k.failedValidation:
		// kOps now sleeps past its deadline, and then exits without another request. The next runs need not wait for that.
		v.root.Cleanup(func() { k.wantExit(v.root, 1) })
	}
	v.wantCause(k.output(), f.kops)
	return v.damage()
}

// stopMuster runs Muster into a fault, and checks that its error message names the cause.
func (v *versus) stopMuster(f fault) damage {
	v.inject(f)
	c := v.muster(v.proxyAWS(), quickMuster(cmp.Or(f.joinTimeout, shortTime))...)
	if v.finishesRoll(c) {
		v.Fatal("Muster replaced all workers")
	}
	if code := c.cmd.ProcessState.ExitCode(); code != 1 {
		v.Fatalf("muster exits %d; want 1", code)
	}
	_, message, _ := strings.Cut(c.output(), "muster: stopped in step")
	v.wantCause(message, f.muster)
	return v.damage()
}

// wantCause checks a message against a pattern, in which INSTANCE stands for the instance that has the fault.
func (v *versus) wantCause(message, pattern string) {
	v.Helper()
	pattern = strings.ReplaceAll(pattern, "INSTANCE", cmp.Or(v.machines.faultyInstance(), "(none was launched)"))
	if !regexp.MustCompile(pattern).MatchString(message) {
		v.Errorf("the message does not match %q:\n%s", pattern, message)
	}
}
