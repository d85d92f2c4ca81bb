package protokube

import (
	"bytes"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/node/endpoint"
)

// An error is a problem only while it lasts, and is logged again if it comes back.
func TestAnErrorOfTheZoneMarkerIsShownWhileItLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f fabric
		m := newTestNode(t)
		o := f.join("n1")
		o.refuse(errors.New("the version is at its limit"))
		var logged bytes.Buffer // read once the daemon has stopped
		d, stop := m.bootLogging(t, "n1", o, slog.NewTextHandler(&logged, nil))
		synctest.Wait()
		problem := func() bool {
			return slices.ContainsFunc(d.report().Problems, func(p string) bool {
				return strings.HasPrefix(p, "cannot publish the zone marker, ") && strings.HasSuffix(p, ": the version is at its limit")
			})
		}
		if !problem() {
			t.Errorf("not among the problems: %q", d.report().Problems)
		}
		o.refuse(nil)
		synctest.Sleep(2 * refreshInterval)
		if problem() {
			t.Errorf("still a problem once it was published: %q", d.report().Problems)
		}
		// Somebody overwrites the marker, and it cannot be put right.
		if err := o.Publish("dns/local/NS/local", "nonsense"); err != nil {
			t.Fatal(err)
		}
		o.refuse(errors.New("the version is at its limit"))
		synctest.Sleep(2 * refreshInterval)
		if !problem() {
			t.Errorf("not among the problems when it came back: %q", d.report().Problems)
		}
		stop()
		if n, ends := strings.Count(logged.String(), "publish the zone marker"), strings.Count(logged.String(), "published the zone marker"); n != 2 || ends != 1 {
			t.Errorf("logged %d faults and %d ends; want both times, and the end of the first:\n%s", n, ends, logged.String())
		}
	})
}

func TestEachPublisherHasItsOwnErrorUntilItRecovers(t *testing.T) {
	var f fabric
	o := f.join("n1")
	p := newTestPublisher(t, t.TempDir(), o, servers{address(1): endpoint.Up}, 1)
	var logged bytes.Buffer
	p.log = slog.New(slog.NewTextHandler(&logged, nil))
	problems := []string{p.lastErr.problem("at first")}
	o.refuse(errors.New("the record is full"))
	now := time.Now()
	for range 3 {
		now = now.Add(time.Second)
		p.reconcile(now)
	}
	problems = append(problems, p.lastErr.problem("refused"))
	o.refuse(nil)
	p.reconcile(now.Add(time.Second))
	problems = append(problems, p.lastErr.problem("written"))
	if diff := cmp.Diff([]string{"", "refused: the record is full", ""}, problems); diff != "" {
		t.Errorf("problems (-want +got):\n%s", diff)
	}
	if log := logged.String(); strings.Count(log, "level=ERROR") != 1 || strings.Count(log, "msg=published") != 1 {
		t.Errorf("want one line when it began and one when it ended:\n%s", log)
	}
}

func TestTheLastErrorMayBeReadWhileItChanges(t *testing.T) {
	var f lastError
	var setting sync.WaitGroup
	setting.Go(func() {
		for i := range 100 {
			f.set([]error{nil, errors.New("a"), errors.New("b")}[i%3])
		}
	})
	for range 100 {
		if p := f.problem("x"); p != "" && p != "x: a" && p != "x: b" {
			t.Errorf("%q", p)
		}
	}
	setting.Wait()
}

func TestStatusTellsWhatPeersDisagreeOn(t *testing.T) {
	tie := func(name string) legacy.Tie {
		key := "dns/local/A/" + name
		return legacy.Tie{Local: legacy.Entry{Key: key, Record: legacy.Record{Value: "10.0.0.1"}}, Remote: legacy.Entry{Key: key, Record: legacy.Record{Value: "10.0.0.2"}}}
	}
	got := conflictProblems(State{Ties: []legacy.Tie{tie(testName), tie("shop.t.k8s.local")}, Differ: []string{testKey.String(), "nonsense"}}, []string{testName})
	if len(got) != 2 || !strings.Contains(got[0], `this node has "10.0.0.1", and another has "10.0.0.2"`) || !strings.Contains(got[1], "different or missing in the secondary gossip mesh") {
		t.Errorf("%q", got)
	}
}
