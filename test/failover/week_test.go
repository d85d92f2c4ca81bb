//go:build binaries && full

package failover

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

const (
	faultEvery   = time.Second
	faultsAtOnce = 8
	// patience bounds each wait for a node to come right. It is no promise of speed: the machine may be busy.
	patience = 3 * time.Minute
)

// TestABadWeek has three control-plane nodes and ten workers, as muster init makes them, live through random faults for
// WEEKTIME, and through a change of the CA in the middle. The API servers work all the time. So every worker must have its
// way to them unless its network is away, no connection may be cut, and no daemon may grow. It prints
//
//	week NAME VALUE
//
// TEST_SEED repeats the faults of an earlier run, apart from timing.
func TestABadWeek(t *testing.T) {
	if binariesDir(t); !hasOwnMounts(t) {
		return
	}
	length, seed := lengthOf(t, "WEEKTIME"), fixture.Seed()
	fmt.Println("week seed", seed)
	w := newWeek(t, 3, 10, length)
	ctx, stop := context.WithCancel(t.Context())
	var users sync.WaitGroup
	defer users.Wait()
	defer stop()
	began := time.Now()
	w.use(ctx, &users)

	w.must(w.awaitWell(ctx))
	before := w.usage()
	dice, half := rand.New(rand.NewPCG(seed, 0)), length/2
	w.must(w.deal(ctx, dice, half))
	w.must(w.awaitWell(ctx))
	middle := w.usage()
	var second errgroup.Group
	second.Go(func() error { return w.changeCA(ctx) })
	second.Go(func() error { return w.deal(ctx, dice, half) })
	w.must(second.Wait())
	w.must(w.awaitWell(ctx))
	w.judgeUsage(ctx, before, middle)
	stop()
	users.Wait()
	w.diary.judge(t, began)
}

// hasOwnMounts reports whether this process has a mount namespace of its own. If not, it runs the test in one that has.
func hasOwnMounts(t *testing.T) bool {
	const variable = "MUSTER_TEST_OWN_MOUNTS"
	if os.Getenv(variable) != "" {
		return true
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v") // which prints failures as they come
	cmd.Env = append(os.Environ(), variable+"=yes")
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	if err := cmd.Run(); err != nil {
		t.Error(err)
	}
	return false
}

// deal plays faults for a while, every kind at least once, and returns when all are over. A node has one at a time.
func (w *week) deal(ctx context.Context, dice *rand.Rand, length time.Duration) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(faultsAtOnce)
	deck, end := w.mishaps(), time.Now().Add(length)
	for i := 0; (i < len(deck) || time.Now().Before(end)) && ctx.Err() == nil; i++ {
		if i%len(deck) == 0 {
			dice.Shuffle(len(deck), func(a, b int) { deck[a], deck[b] = deck[b], deck[a] })
		}
		card := deck[i%len(deck)]
		m, size := card.among[dice.IntN(len(card.among))], dice.Float64()
		g.Go(func() error {
			err := m.alone(func() error { return card.play(ctx, m, size) })
			if errors.Is(err, errNotNow) {
				return nil
			}
			if err != nil {
				return fmt.Errorf("%s on %s: %w", card.name, m.Name, err)
			}
			w.diary.count(card.name)
			return nil
		})
		pause(ctx, faultEvery)
	}
	return g.Wait()
}

// usage is what a daemon holds.
type usage struct {
	descriptors int
	resident    float64 // MiB
}

// usage returns that of each node.
func (w *week) usage() (all []usage) {
	for _, m := range w.nodes {
		u, err := m.daemon.Usage()
		w.must(err)
		open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", m.daemon.PID()))
		w.must(err)
		all = append(all, usage{len(open), float64(u.RSS) / (1 << 20)})
	}
	return all
}

// judgeUsage compares descriptors with those before the first fault, and memory with the most that a daemon of the same
// program had in the middle: what a first crowd allocates is no leak.
func (w *week) judgeUsage(ctx context.Context, before, middle []usage) {
	const underWay = 10 // descriptors of checks and requests
	var after []usage
	w.must(until(ctx, func() error {
		after = w.usage()
		for i, m := range w.nodes {
			if after[i].descriptors > before[i].descriptors+underWay {
				return fmt.Errorf("%s has %d descriptors, and had %d", m.Name, after[i].descriptors, before[i].descriptors)
			}
		}
		return nil
	}))
	for _, binaryPath := range []string{"muster-agent", "muster-peer"} {
		most := func(all []usage) (u usage) {
			for i, m := range w.nodes {
				if m.binary == binaryPath {
					u = usage{max(u.descriptors, all[i].descriptors), max(u.resident, all[i].resident)}
				}
			}
			return u
		}
		b, m, a := most(before), most(middle), most(after)
		fmt.Printf("week %s_descriptors %d,%d,%d\n", binaryPath, b.descriptors, m.descriptors, a.descriptors)
		fmt.Printf("week %s_resident_MiB %.1f,%.1f,%.1f\n", binaryPath, b.resident, m.resident, a.resident)
		if a.resident > m.resident*1.25+8 {
			w.t.Errorf("a %s has %.1f MiB, and none had more than %.1f in the middle", binaryPath, a.resident, m.resident)
		}
	}
}

// until waits for check to find nothing wrong, and otherwise returns what it found last.
func until(ctx context.Context, check func() error) error {
	for end := time.Now().Add(patience); ; pause(ctx, 250*time.Millisecond) {
		if err := check(); err == nil || ctx.Err() != nil || time.Now().After(end) {
			return err
		}
	}
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
