//go:build binaries && full

// Package failover measures what happens to a worker's connections when API
// servers fail, with the real muster-agent, network namespaces and a thousand
// long-lived connections. It prints one line per fault:
//
//	failover ROW RECOVERY_MS FAILED_NEW ok|late
//
// and, where HAProxy can take part, how it came through the same fault beside muster-agent, with clients of its own:
//
//	compare ROW BALANCER RECOVERY_MS FAILED_NEW CUT LOST [better|equal|worse]
//
// RECOVERY_MS is the time until every long-lived connection works again, from the fault or, in rows that begin with "total",
// in which all servers are down for a while, from the return of the first. A connection that its client finds closed between
// two requests and replaces in no time never failed, as for any HTTP client; one that ended under a request did.
// FAILED_NEW counts new connections after the fault that failed. CUT counts requests that were ended though their server would
// have answered; LOST those that were with a server which answers nothing any more, ended or not. The last word says how
// muster-agent did beside that balancer.
//
// Where servers fall silent, a time depends on when that happens between two health checks or retransmissions, by up to a second.
// Such a row is played seven times, at points spread evenly over that second, and every row as often as ROUNDS says. Times and LOST
// are then medians, the others sums, and each round's time is printed, too:
//
//	rounds ROW BALANCER RECOVERY_MS...
//
// A row fails the test if connections do not recover, if a new one fails while a server is up, or if a request is cut; "late"
// and "worse" are printed, not asserted, because a busy machine makes everything late.
package failover

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/testca"
)

const (
	lasting     = 333             // connections through each balancer: a thousand together
	target      = 3 * time.Second // for all connections to be usable again
	targetTotal = time.Second     // after the first server's return
	// stableFor is how long connections must stay usable after recovery, to detect flapping.
	stableFor = 3 * time.Second
)

const (
	// totalOutage is the length of a total outage.
	totalOutage = 10 * time.Second
	// restart is the same for rows without an agent, in which clients wait in its
	// socket's backlog. It is less than newTimeout: otherwise all clients would
	// reconnect when recovery is measured.
	restart = 5 * time.Second
	// orderly is how long a server goes on that shuts down in order: longer than the longest request.
	orderly = 10 * time.Second
)

// TestFailover plays all faults, or those that ROWS names.
func TestFailover(t *testing.T) {
	wanted := strings.FieldsFunc(os.Getenv("ROWS"), func(r rune) bool { return r == ',' })
	rounds, err := strconv.Atoi(cmp.Or(os.Getenv("ROUNDS"), "0"))
	if err != nil || rounds < 0 {
		t.Fatalf("ROUNDS is %q, want a number from 1", os.Getenv("ROUNDS"))
	}
	w := newTestbed(t, 6, lasting)
	w.crowd()
	w.addRivals()
	for _, r := range rows() {
		if len(wanted) > 0 && !slices.Contains(wanted, r.name) {
			continue
		}
		t.Run(r.name, func(t *testing.T) {
			w.t = t
			var played [][]report
			for _, phase := range phases(cmp.Or(rounds, r.rounds())) {
				played = append(played, r.run(w, phase))
			}
			all := summarize(played)
			printResult(r.name, all[0], r.back != nil, r.lasts)
			w.compare(r.name, all)
			w.printRounds(r.name, played)
		})
	}
	if len(wanted) > 0 {
		return
	}
	t.Run("k3s-11349-alternating-outages", func(t *testing.T) {
		w.t = t
		alternatingOutages(w)
	})
}

// crowd prints how long all clients take to reconnect directly to one server, a lower bound for rows in which all have to.
func (w *testbed) crowd() {
	w.t.Helper()
	w.stopClients()
	defer w.startClients()
	argv := w.worker.Wrap([]string{w.self, "crowd", w.servers[0].addr().String(), w.path(testca.CA), strconv.Itoa(w.lasting)})
	out, err := exec.CommandContext(w.t.Context(), argv[0], argv[1:]...).Output()
	if err != nil {
		w.t.Fatal(err)
	}
	fmt.Printf("direct %d-connections-to-one-server %s\n", w.lasting, bytes.TrimSpace(out))
}

// beat is the time between two health checks of muster-agent and of the tuned HAProxy.
const beat = time.Second

// phases returns n points of a beat, evenly spread from a random one.
func phases(n int) []time.Duration {
	step := beat / time.Duration(n)
	all := []time.Duration{time.Duration(fixture.Rand().Int64N(int64(step)))}
	for len(all) < n {
		all = append(all, all[len(all)-1]+step)
	}
	return all
}

// run plays the fault once, at a point of the beat that begins with the rivals' start, and returns the report of muster-agent's
// clients and then of each rival's. A total outage is longer by as much, or it would always end at the same point of TCP's beat.
func (r row) run(w *testbed, phase time.Duration) []report {
	// Connections do not move back: after the last fault the victim has none.
	w.restartClients()
	time.Sleep((beat + phase - time.Since(w.rivalsStarted)%beat) % beat)
	moment := time.Now()
	s := since{Begun: moment, Moment: moment, Died: moment}
	for _, m := range w.servers[:r.dead] {
		s.Dead = append(s.Dead, m.life)
	}
	r.fault(w)
	s.After = time.Now()
	if r.answers {
		s.After, s.Faults = moment, []fault{{moment, moment.Add(100 * time.Millisecond)}}
	}
	switch {
	case r.back != nil:
		time.Sleep(time.Until(moment.Add(cmp.Or(r.totalOutage, totalOutage) + phase)))
		// A server is back when it listens, not when its process starts.
		r.back(w)
		s.Moment, s.After = time.Now(), time.Now()
	case r.ends != nil:
		time.Sleep(time.Until(moment.Add(orderly)))
		s.Moment, s.Died = time.Now(), time.Now()
		r.ends(w)
		s.Faults = append(s.Faults, fault{s.Moment, time.Now()})
	}
	all := []report{w.recovery(s)}
	if !r.alone {
		for _, rival := range w.rivals {
			all = append(all, rival.recovery(s))
		}
	}
	got := all[0]
	if got.Cut > 0 && !r.killsAgent {
		w.t.Errorf("%d requests were cut that their server would have answered\n%s", got.Cut, w.running.Tail(15))
	}
	if got.FailedNew > 0 {
		w.t.Errorf("%d of %d new connections failed, such as: %s", got.FailedNew, got.New, got.Fault)
	}
	r.undo(w)
	return all
}

// recovery waits until all connections have worked for stableFor.
func (w *testbed) recovery(s since) report {
	w.t.Helper()
	began := time.Now()
	good := time.Time{}
	for {
		r, err := w.report(s)
		if err != nil {
			w.t.Fatal(err)
		}
		switch {
		case r.Unusable > 0 || r.New == 0:
			good = time.Time{}
		case good.IsZero():
			good = time.Now()
		case time.Since(good) > stableFor:
			r.Recovery = max(r.Recovery, 0)
			return r
		}
		if time.Since(began) > recoveryTimeout {
			w.t.Fatalf("%d of %d connections do not work after %s: %+v\n%s", r.Unusable, w.lasting, recoveryTimeout, r, w.running.Tail(15))
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func printResult(name string, r report, total bool, lasts time.Duration) {
	verdict, limit := "ok", target
	if total {
		limit = targetTotal
	}
	if r.Recovery > (limit+lasts).Milliseconds() || r.FailedNew > 0 && !total {
		verdict = "late"
	}
	fmt.Printf("failover %s %d %d %s\n", name, r.Recovery, r.FailedNew, verdict)
}

// alternatingOutages takes each server down in turn for 16 s, the next one before the previous one is back: k3s's agents got stuck if that
// took longer than 15 s.
func alternatingOutages(w *testbed) {
	const away, overlap = 16 * time.Second, 2 * time.Second
	w.restartClients()
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute+recoveryTimeout)
	defer cancel()
	began := time.Now()
	var worst report
	var faults []fault
	for i := range 3 {
		moment := time.Now()
		w.cut(w.servers[i].Name)
		faults = append(faults, fault{moment, time.Now()})
		if i > 0 {
			time.Sleep(overlap)
			w.restore(w.servers[i-1].Name)
		}
		got := w.recovery(since{Moment: moment, After: time.Now()})
		worst.Recovery = max(worst.Recovery, got.Recovery)
		for time.Since(moment) < away && ctx.Err() == nil {
			time.Sleep(100 * time.Millisecond)
		}
	}
	w.restore(w.servers[2].Name)
	all := w.recovery(since{Moment: began, After: began, Faults: faults})
	worst.FailedNew = all.FailedNew
	printResult("k3s-11349-alternating-outages", worst, false, 0)
	if worst.FailedNew > 0 {
		w.t.Errorf("%d of %d new connections failed, such as: %s", all.FailedNew, all.New, all.Fault)
	}
}
