package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/migrate/tool/awake"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/testing/ptytest"
)

// A wait is something slow that Muster does between two questions.
type wait string

const (
	openingTheStore wait = "open the state store"
	readingTheCloud wait = "read the cloud"
	previewing      wait = "preview an update"
	editingADraft   wait = "edit a copy of the spec"
	updating        wait = "update the cluster" // which only a run does
)

// A desk is a terminal in front of the simulated cluster. Another process runs the commands there, and holds each wait until the test
// has had its turn.
type desk struct {
	*ptytest.Session
	t *testing.T
	// orders takes a command, or an empty line that ends a wait.
	orders io.Writer

	mu     sync.Mutex // guards during
	during map[wait]func(goOn func())
}

// caffeinateVariable names the fake caffeinate of a desk.
const caffeinateVariable = "MUSTER_DEMO_CAFFEINATE"

func init() { roles["desk"] = serveDesk }

func newDesk(t *testing.T, env ...string) *desk {
	t.Helper()

	readOrders, orders := newPipe(t)
	waits, writeWaits := newPipe(t)
	cmd := demo(t, "desk")
	cmd.Env, cmd.ExtraFiles = append(cmd.Env, env...), []*os.File{readOrders, writeWaits}
	d := &desk{Session: ptytest.Start(t, cmd), t: t, orders: orders, during: map[wait]func(func()){}}

	var watching sync.WaitGroup
	watching.Go(func() {
		for lines := bufio.NewScanner(waits); lines.Scan(); {
			d.hold(wait(lines.Text()))
		}
	})
	t.Cleanup(func() {
		waits.Close()
		watching.Wait()
	})

	return d
}

func newPipe(t *testing.T) (r, w *os.File) {
	t.Helper()

	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close(); w.Close() })

	return r, w
}

func (d *desk) hold(w wait) {
	d.mu.Lock()
	do := d.during[w]
	delete(d.during, w)
	d.mu.Unlock()

	goOn := sync.OnceFunc(func() { fmt.Fprintln(d.orders) })
	defer goOn()
	if do != nil {
		do(goOn)
	}
}

// duringNext calls do when each of some waits next begins. The wait goes on when do calls goOn, or returns.
func (d *desk) duringNext(waits []wait, do func(goOn func())) {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, w := range waits {
		d.during[w] = do
	}
}

// wantWaitsPassed checks that all waits of [desk.duringNext] have happened.
func (d *desk) wantWaitsPassed() {
	d.t.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()

	for w := range d.during {
		d.t.Fatalf("Muster did not %s:\n%s", w, d)
	}
}

// run starts a command line of muster or kops.
func (d *desk) run(line string) { fmt.Fprintln(d.orders, line) }

// wantCode waits for the end of the command, after which the terminal has to be as it was.
func (d *desk) wantCode(code int) {
	d.t.Helper()

	if got := d.Expect(`exit code \d+$`); !strings.HasSuffix(got, fmt.Sprint("exit code ", code)) {
		d.t.Fatalf("%s, want %d:\n%s", got, code, d)
	}
	d.WantDefaultModes()
}

// fixTheBlocker spares the question about the size of the workers' group.
func (d *desk) fixTheBlocker() {
	d.t.Helper()

	d.run(fmt.Sprintf("kops edit instancegroup %s --name %s --set spec.maxSize=%d", workerGroup, clusterName, workers))
	d.wantCode(0)
}

// serveDesk is the process of a desk.
func serveDesk() {
	caffeinate := awake.Caffeinate(os.Getenv(caffeinateVariable))
	home, err := isolate()
	if err != nil {
		log.Fatal(err)
	}
	exit := func(code int) {
		os.RemoveAll(home)
		os.Exit(code)
	}

	orders, waits := bufio.NewScanner(os.NewFile(3, "orders")), os.NewFile(4, "waits")
	var holding sync.Mutex // previews run at once
	hold := func(w wait) {
		holding.Lock()
		defer holding.Unlock()
		fmt.Fprintln(waits, w)
		orders.Scan()
	}

	simulate(0, exit, func(t *testing.T, c *clock) error {
		sim, err := newSimulation(t.Context(), t)
		if err != nil {
			return err
		}
		backends := withHeldWaits(sim.backends(), hold)
		backends.Awake = caffeinate
		ctx := runner.WithBackends(t.Context(), backends)

		s := story{streams: console.Streams{In: os.Stdin, Out: os.Stdout, Err: os.Stderr}, clock: c}
		for orders.Scan() {
			words, code := strings.Fields(orders.Text()), 0
			if words[0] == "muster" {
				code = s.musterWith(ctx, words[1:])
			} else if err := sim.kops(oldVersion).Run(ctx, words[1:], os.Stdout); err != nil {
				return err
			}
			fmt.Println("exit code", code)
		}

		return nil
	})
}

// withHeldWaits returns backends that call hold at the beginning of each wait.
func withHeldWaits(b runner.Backends, hold func(wait)) runner.Backends {
	held := b
	held.Store = func(ctx context.Context, url string, notice func(string)) (store.Store, error) {
		hold(openingTheStore)
		return b.Store(ctx, url, notice)
	}
	held.Cloud = func(ctx context.Context, spec *cluster.Cluster, timeout time.Duration) (cloud.Provider, error) {
		hold(readingTheCloud)
		return b.Cloud(ctx, spec, timeout)
	}

	held.Kops = func(ctx context.Context, name, state string) (*kopsbin.Kops, kops.Release, error) {
		k, release, err := b.Kops(ctx, name, state)
		if err != nil {
			return nil, 0, err
		}

		start := k.Start
		k.Start = func(ctx context.Context, args []string, out io.Writer) error {
			switch {
			case slices.Contains(args, "edit"):
				hold(editingADraft)
			case slices.Contains(args, "--yes"):
				hold(updating)
			default:
				hold(previewing)
			}
			return start(ctx, args, out)
		}

		return k, release, nil
	}

	return held
}
