package kopsexec_test

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/report"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// apiOutage is a period in which the API does not answer.
type apiOutage struct {
	length time.Duration
	began  atomic.Pointer[time.Time]
}

func (o *apiOutage) begin() { o.began.Store(new(time.Now())) }

func (o *apiOutage) active() bool { return o.activeOrEndedWithin(0) }

func (o *apiOutage) activeOrEndedWithin(d time.Duration) bool {
	began := o.began.Load()
	return began != nil && time.Since(*began) < o.length+d
}

// fakeProber is a probe source with one path.
type fakeProber struct {
	name  string
	fails func() bool
	// unreadable reports whether samples cannot be read now, like a worker's while the API is down. They are delivered
	// later.
	unreadable func() bool
}

func (p fakeProber) Name() string { return p.name }

func (p fakeProber) Watch(ctx context.Context, sink func(probe.Path, probe.Sample)) error {
	var undelivered []probe.Sample
	for {
		s, pause := probe.Sample{Path: "kubeconfig", Began: time.Now()}, 500*time.Millisecond
		if p.fails() {
			s.Err, pause = "i/o timeout", 2*time.Second
		}
		if undelivered = append(undelivered, s); p.unreadable == nil || !p.unreadable() {
			for _, s := range undelivered {
				sink(s.Path, s)
			}
			undelivered = nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(pause):
		}
	}
}

// outageSetup is a cluster whose API is down for 4 minutes whenever a control-plane node is terminated.
type outageSetup struct {
	*setup
	step.Machines
	outage       apiOutage
	onTerminated func()
}

func newOutageSetup(t *testing.T, controlPlaneNodes int) *outageSetup {
	base, _ := controlPlaneSetup(t, controlPlaneNodes)
	s := &outageSetup{setup: base, Machines: base.operator, outage: apiOutage{length: 4 * time.Minute}, onTerminated: func() {}}
	s.booter.Refuse(func(cloud.Group, cloud.Instance) bool { return s.outage.active() })
	return s
}

func (s *outageSetup) Terminate(ctx context.Context, id string) error {
	return s.ending(id, func() error { return s.Machines.Terminate(ctx, id) })
}

func (s *outageSetup) Retire(ctx context.Context, group, id string) error {
	return s.ending(id, func() error { return s.Machines.Retire(ctx, group, id) })
}

func (s *outageSetup) ending(id string, end func() error) error {
	controlPlane := slices.Contains(running(s.group("control-plane-a")), id)
	err := end()
	if controlPlane {
		s.outage.begin()
		s.onTerminated()
	}
	return err
}

func (s *outageSetup) RoundTrip(r *http.Request) (*http.Response, error) {
	if s.outage.active() {
		return nil, errors.New("connection refused")
	}
	return s.kube.RoundTrip(r)
}

// reconcile is one `muster reconcile --yes`, measured from the operator's machine and from workers.
func (s *outageSetup) reconcile(ctx context.Context, f plan.File, c reconcile.Config) (reconcile.Result, *trace, error) {
	progress := &trace{t: s.t}
	c.Plan, c.Store, c.Owner, c.Progress = f, s.store, "test", progress
	c.Executor = s.executor(f, func(c *kopsexec.Config) { c.Machines, c.Kube = s, kubetest.ClientBy(s.t, "", s) })
	c.ProbeSources = []probe.ProbeSource{
		fakeProber{name: probe.OperatorProbeSource, fails: s.outage.active},
		fakeProber{name: "workers", fails: s.outage.active, unreadable: func() bool { return s.outage.activeOrEndedWithin(time.Minute) }},
	}
	r, err := reconcile.Run(ctx, c)
	return r, progress, err
}

func (s *outageSetup) mustEnd(f plan.File, c reconcile.Config, want string) reconcile.Result {
	s.t.Helper()
	r, progress, err := s.reconcile(s.t.Context(), f, c)
	if err != nil || r.Ended != want {
		s.t.Fatalf("%+v, %v; want %s\n%s", r, err, want, progress)
	}
	return r
}

// checkReportedDowntime checks that the report lists the outage from both probe sources, in each of the given
// directions.
func (s *outageSetup) checkReportedDowntime(directions ...journal.Direction) {
	s.t.Helper()
	record, err := runstate.Current(s.t.Context(), s.store, s.name)
	if err != nil {
		s.t.Fatal(err)
	}
	m, err := report.FromJournal(record.Plan, record.Entries)
	if err != nil || len(m.Downtime) != len(directions) {
		s.t.Fatalf("the report has downtime %+v, %v; want it in %v", m.Downtime, err, directions)
	}
	for i, d := range m.Downtime {
		if d.Direction != directions[i] || d.Cause != plan.SingleControlPlaneNode || len(d.Measured) != 2 {
			s.t.Errorf("downtime %+v", d)
		}
		for _, a := range d.Measured {
			if gap := time.Duration(a.Longest) * time.Millisecond; (gap - s.outage.length).Abs() > 3*time.Second {
				s.t.Errorf("%s measured %v, want %v", a.ProbeSource, gap, s.outage.length)
			}
		}
	}
	for format, text := range map[string]string{"text": m.Text(), "HTML": m.HTML()} {
		if !strings.Contains(text, "measured from operator: longest gap 4 min") {
			s.t.Errorf("the report as %s does not show the downtime:\n%s", format, text)
		}
	}
}

func TestSingleControlPlaneNodeIsReplacedAndRolledBackWithoutStopping(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newOutageSetup(t, 1)
		f := s.plan(cluster.None)
		if r := s.mustEnd(f, reconcile.Config{}, runstate.EndedWaiting); !strings.Contains(r.Why, "API downtime: about 2 to 4 min") {
			t.Errorf("the approval does not announce the downtime: %s", r.Why)
		}
		s.release(f)
		if r := s.mustEnd(f, reconcile.Config{Gates: s.until(f, numberOf(f, plan.StepRollControlPlane))}, runstate.EndedStopped); !strings.Contains(r.Why, "the test stops here") {
			t.Fatal(r.Why)
		}
		s.mustEnd(f, reconcile.Config{Direction: journal.Back}, runstate.EndedRolledBack)
		s.checkReportedDowntime(journal.Forward, journal.Back)
	})
}

func TestPlanWithoutAnnouncementDoesNotStopOnUnavoidableDowntime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newOutageSetup(t, 1)
		f := s.plan(cluster.None)
		f.Certificate.Outages = nil
		for i := range f.Steps {
			f.Steps[i].Downtime = plan.Downtime{}
		}
		f = plan.NewFile(f.Plan, f.Observed)
		s.release(f)
		s.mustEnd(f, reconcile.Config{}, runstate.EndedDone)
		s.checkReportedDowntime(journal.Forward)
	})
}

func TestRunResumesDuringAnnouncedDowntime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newOutageSetup(t, 1)
		f := s.plan(cluster.None)
		s.release(f)
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		s.onTerminated = interrupt
		if r, progress, _ := s.reconcile(ctx, f, reconcile.Config{}); r.Ended != runstate.EndedInterrupted || !s.outage.active() {
			t.Fatalf("%+v\n%s", r, progress)
		}
		s.mustEnd(f, reconcile.Config{}, runstate.EndedDone)
	})
}

func TestRunStopsIfAnnouncedDowntimeDoesNotEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newOutageSetup(t, 1)
		s.outage.length = time.Hour
		f := s.plan(cluster.None)
		s.release(f)
		if r := s.mustEnd(f, reconcile.Config{}, runstate.EndedStopped); !strings.Contains(r.Step, "replace the only control-plane node") {
			t.Errorf("stopped at step %s: %s", r.Step, r.Why)
		}
	})
}

func TestUnannouncedDowntimeStopsTheRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newOutageSetup(t, 3)
		f := s.plan(cluster.None)
		s.release(f)
		r := s.mustEnd(f, reconcile.Config{}, runstate.EndedStopped)
		if !strings.Contains(r.Why, "the API stayed available from the operator's machine") {
			t.Error(r.Why)
		}
	})
}

// Until its health checks have failed, the load balancer sends every third connection to the deleted machine.
func TestControlPlaneIsReplacedInOneRunWhereNodesAreNotDeregistered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := setupOn(t, gossipOn(t, cluster.DigitalOcean, "3"), "1.35.2")
		f := s.plan(cluster.None)
		s.runPlan(f, reconcile.Config{Gates: s.until(f, numberOf(f, plan.StepRollControlPlane)-1)}, runstate.EndedStopped)
		outage, probes := apiOutage{length: 3 * time.Minute}, 0
		s.deleting = func() bool { outage.begin(); return true }
		operator := fakeProber{name: probe.OperatorProbeSource, fails: func() bool { probes++; return outage.active() && probes%3 == 0 }}
		s.runPlan(f, reconcile.Config{ProbeSources: []probe.ProbeSource{operator}}, runstate.EndedDone)
	})
}

func TestDowntimeOfExternalClientsDoesNotExcuseWorkers(t *testing.T) {
	for source, want := range map[string]string{probe.OperatorProbeSource: runstate.EndedDone, "workers": runstate.EndedStopped} {
		synctest.Test(t, func(t *testing.T) {
			s, _ := listSetup(t)
			f := s.alongTo(plan.StepRemoveDNSController)
			outage := apiOutage{length: time.Minute}
			time.AfterFunc(12*time.Second, outage.begin) // after the baseline
			r, progress := s.runPass(f, reconcile.Config{ProbeSources: []probe.ProbeSource{fakeProber{name: source, fails: outage.active}}}, nil)
			if r.Ended != want || want == runstate.EndedStopped && !strings.Contains(r.Step, "replace 3 control-plane nodes") {
				t.Errorf("with downtime for %s: %+v, want %s\n%s", source, r, want, progress)
			}
		})
	}
}
