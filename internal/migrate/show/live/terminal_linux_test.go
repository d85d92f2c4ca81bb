package live

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/show/keyboard"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/testing/ptytest"
)

func TestKeysAreHandledAndTheTerminalIsRestored(t *testing.T) {
	for name, end := range map[string]error{"the run is over": nil, "it is interrupted": context.Canceled} {
		t.Run(name, func(t *testing.T) {
			user, tty := ptytest.Open(t, 60)
			before, err := unix.IoctlGetTermios(int(tty.Fd()), unix.TCGETS)
			if err != nil {
				t.Fatal(err)
			}
			var mu sync.Mutex
			var shown strings.Builder
			go func() { // ends when the terminal is closed
				var b [4096]byte
				for {
					n, err := user.Read(b[:])
					mu.Lock()
					shown.Write(b[:n])
					mu.Unlock()
					if err != nil {
						return
					}
				}
			}()
			pressed := make(chan rune, 10)
			key := func(r rune, does string) Key {
				return Key{Rune: r, Label: does, Do: func(context.Context) (string, error) {
					pressed <- r
					return does + "d", nil
				}}
			}
			v := New(Config{Out: tty, In: tty, Plan: planned(), Keys: []Key{key('p', "pause"), key('h', "release")}})
			ctx, cancel := context.WithCancelCause(t.Context())
			done := make(chan error, 1)
			go func() { done <- v.Run(ctx) }()
			tell(v, "draining i-2")
			await := func(want string) {
				showed := func() bool {
					mu.Lock()
					defer mu.Unlock()
					return strings.Contains(shown.String(), want)
				}
				for deadline := time.Now().Add(20 * time.Second); !showed(); time.Sleep(time.Millisecond) {
					if time.Now().After(deadline) {
						t.Fatalf("it did not show %q", want)
					}
				}
			}
			await("\x1b[?2004h") // from now on, keys count
			for _, want := range []rune{'p', 'h'} {
				if _, err := io.WriteString(user, string(want)); err != nil {
					t.Fatal(err)
				}
				select {
				case got := <-pressed:
					if got != want {
						t.Errorf("key %c; want %c", got, want)
					}
				case <-time.After(20 * time.Second):
					t.Fatalf("key %c is not handed on", want)
				}
			}
			cancel(end)
			if err := <-done; err != nil {
				t.Errorf("error %v", err)
			}
			after, err := unix.IoctlGetTermios(int(tty.Fd()), unix.TCGETS)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(before, after); diff != "" {
				t.Errorf("the terminal is not as it was (-before +after):\n%s", diff)
			}
			await("Step 1 of 2: replace the workers")
			await("h release")
			await(keyboard.StopMarkingPastes)
		})
	}
}

// show runs a view in a terminal of 80x24 until the test ends.
func show(t *testing.T, configure func(*Config)) (*View, *ptytest.Session) {
	t.Setenv("TERM", "xterm")
	term, tty := ptytest.Attach(t)
	cfg := fourStages(tty)
	cfg.In = tty
	configure(&cfg)
	v := New(cfg)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = v.Run(ctx) })
	t.Cleanup(func() { cancel(); running.Wait() })
	term.AwaitPasteMode()
	return v, term
}

func TestABlockedDrainInATerminal(t *testing.T) {
	v, term := show(t, func(*Config) {})
	startAt(v, 3)
	v.Acting(replacement(1))
	v.Outcome(replacement(1), "")
	v.Acting(replacement(2))
	const blocked = "node i-0123456789abcdef2 still has 1 pod to evict"
	v.Awaiting(roll.Wait{Subject: "drain", What: blocked, Budget: "shop/web", Since: time.Now().Add(-4 * time.Minute), Until: time.Now().Add(11 * time.Minute)})
	v.Output(blocked)
	v.Measured([]probe.Availability{{Path: probe.LoadBalancer, Sent: 265}})
	term.WantScreen(`atlas.k8s.local   gossip -> None   5 steps, 2 done   times in UTC
step  3/5  {{\d\d:\d\d}}  replace the workers
            {{\d\d:\d\d}}  done: replace i-0123456789abcdef1 of nodes-us-east-1a
{{─+}}
 atlas.k8s.local   gossip -> None   started {{\d+}} s ago
 Prepare: done   > Workers: 1 of 3   Control plane: 0 of 3   Clean up
 About 47 min left. The next approval is due in about 15 min.

 Step 3 of 5: replace the workers
   replace i-0123456789abcdef2 of nodes-us-east-1a
 ! Blocked for 4 min by PodDisruptionBudget shop/web. Stops in 11 min.

 The API has answered every probe (265 so far).
 p pause   q interrupt`)
}

func TestAnUpdateOfKopsShowsNoLogAndAsksBeforeItIsInterrupted(t *testing.T) {
	var interrupts atomic.Int32
	v, term := show(t, func(c *Config) {
		c.Keys = []Key{{Rune: 'q', Label: "interrupt", AskDuringUpdate: "Interrupt?", Do: func(context.Context) (string, error) {
			return fmt.Sprint("interrupt number ", interrupts.Add(1)), nil
		}}}
	})
	startAt(v, 2)
	v.Output(kopsbin.LogPrefix + "I0102 10:03:54.017419 16933 executor.go:113] Tasks: 91 done / 110 total; 3 can run")
	v.Output(kopsbin.LogPrefix + "Changes may require instances to restart: kops rolling-update cluster")
	const update = ` Step 2 of 5: update the workers' launch templates
   kOps has done 91 of 110 tasks.

 The API has not been probed yet.
`
	const question = update + " ! Interrupt? Press y for yes, or any other key for no."
	for _, turn := range [][2]string{{"q", question}, {"q", update + " q interrupt"}, {"q", question}, {"y", update + " q interrupt\n interrupt number 1"}} {
		term.Type(turn[0])
		term.WantScreen(turn[1])
	}
	if strings.Contains(term.String(), "rolling-update") {
		t.Errorf("kOps's log is shown:\n%s", term)
	}
	v.Step(v.cfg.Plan.Steps[2])
	term.Type("q")
	term.WantScreen(" interrupt number 2")
}

func TestTheKeyThatEndsTheSoakActsOnlyDuringItAndAfterAnAnswer(t *testing.T) {
	var ends atomic.Int32
	v, term := show(t, func(c *Config) {
		c.Keys = []Key{{Rune: 's', Label: "end the soak", SoakOnly: true, Ask: "End it?", Do: func(context.Context) (string, error) {
			return fmt.Sprint("end number ", ends.Add(1)), nil
		}}}
	})
	startAt(v, 3)
	v.handleKey(t.Context(), 's')
	v.handleKey(t.Context(), 'y')

	v.Awaiting(roll.Wait{Subject: "roll", What: "2 workloads soak", Since: time.Now().Add(-time.Minute), Until: time.Now().Add(5 * time.Minute), IsSoak: true})
	const soak = "   Waiting for 5 min more: 2 workloads soak.\n\n The API has not been probed yet.\n"
	term.WantScreen(soak + " s end the soak")

	term.Type("s")
	term.WantScreen(soak + " ! End it? Press y for yes, or any other key for no.")
	term.Type("y")
	term.WantScreen(" end number 1")
}

func TestTheCommandsThatTheOperatorHasToRunStayOnTheScreen(t *testing.T) {
	v, term := show(t, func(c *Config) { c.OperatorApplies = true })
	startAt(v, 2)
	v.Output("  terraform apply")
	v.Output("waited 5 min")
	term.Expect(`^ +terraform apply$`)
}

func TestColorIsOnlyForThoseWhoWantIt(t *testing.T) {
	for noColor, want := range map[string]bool{"": true, "1": false} {
		t.Setenv("NO_COLOR", noColor)
		var out strings.Builder
		v := New(fourStages(&out))
		v.interactive = true
		startAt(v, 3)
		v.Outcome(replacement(1), "it failed")
		if got := regexp.MustCompile(`\x1b\[\d+m`).MatchString(out.String()); got != want || want && !strings.Contains(out.String(), string(green)+"Prepare: done") {
			t.Errorf("NO_COLOR=%s: %q", noColor, &out)
		}
	}
}

func TestNoPasteIsAKey(t *testing.T) {
	for name, paste := range map[string]func(*ptytest.Session){
		"one letter":           func(s *ptytest.Session) { s.Paste("h") },
		"a paste that stalls":  func(s *ptytest.Session) { s.PasteSlowly(1200*time.Millisecond, "kops -", "h", "\n") },
		"pieces without marks": func(s *ptytest.Session) { s.TypeSlowly(20*time.Millisecond, "h", "elm list -", "h") },
	} {
		t.Run(name, func(t *testing.T) {
			var approvals atomic.Int32
			v, term := show(t, func(c *Config) {
				c.Keys = []Key{{Rune: 'h', Label: "approve", Do: func(context.Context) (string, error) {
					return fmt.Sprint("approval number ", approvals.Add(1)), nil
				}}}
			})
			startAt(v, 3)

			paste(term)
			term.WantScreen(" " + ignoredPaste)

			term.Type("h")
			term.WantScreen(" approval number 1")
		})
	}
}
