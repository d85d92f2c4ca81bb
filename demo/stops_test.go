package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/runner"
)

// A pipeline runs Muster without a terminal on the demo's cluster, whose blocker is fixed.
type pipeline struct {
	*simulation
	t        *testing.T
	backends runner.Backends
	// withoutEtcd makes the API server answer as one does whose etcd is down.
	withoutEtcd atomic.Bool
	// isRestricted denies /readyz/etcd, as the role in the manual does.
	isRestricted bool
}

func inPipeline(t *testing.T, play func(*pipeline)) {
	if _, err := isolate(); err != nil {
		t.Fatal(err)
	}

	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(start))
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()

		sim, err := newSimulation(ctx, t)
		if err != nil {
			t.Fatal(err)
		}

		fix := fmt.Sprintf("edit instancegroup %s --name %s --set spec.maxSize=%d", workerGroup, clusterName, workers)
		if err := sim.kops(oldVersion).Run(ctx, strings.Fields(fix), new(strings.Builder)); err != nil {
			t.Fatal(err)
		}

		p := &pipeline{simulation: sim, t: t, backends: sim.backends()}
		p.backends.API = p
		play(p)
	})
}

// RoundTrip answers without etcd as kube-apiserver 1.34.3 does; see TestAnAPIServerWithoutEtcdIsNotStable.
func (p *pipeline) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	switch {
	case p.isRestricted && r.URL.Path == "/readyz/etcd":
		w.WriteHeader(http.StatusForbidden)
	case !p.withoutEtcd.Load(), r.URL.Path == "/version":
		return p.api.RoundTrip(r)
	case r.URL.Path == "/readyz":
		http.Error(w, "[+]ping ok\n[-]etcd failed: reason withheld\nreadyz check failed", http.StatusInternalServerError)
	default:
		http.Error(w, "etcdserver: request timed out", http.StatusInternalServerError)
	}

	return w.Result(), nil
}

// A trigger is output that calls a function when it first has a text.
type trigger struct {
	strings.Builder
	text string
	fire func()
}

func (w *trigger) Write(p []byte) (int, error) {
	n, err := w.Builder.Write(p)
	if w.fire != nil && strings.Contains(w.String(), w.text) {
		w.fire()
		w.fire = nil
	}

	return n, err
}

// WriteString hides that of the builder, which would not fire.
func (w *trigger) WriteString(s string) (int, error) { return w.Write([]byte(s)) }

// migrateUntil runs the migration, and calls do when the output has a text. do gets the function that presses Ctrl-C.
func (p *pipeline) migrateUntil(text string, do func(pressCtrlC func())) string {
	return p.runUntil("migrate "+clusterName+" --yes", text, do)
}

func (p *pipeline) runUntil(command, text string, do func(pressCtrlC func())) string {
	ctx, pressCtrlC := context.WithCancel(runner.WithBackends(p.t.Context(), p.backends))
	defer pressCtrlC()

	out := &trigger{text: text, fire: func() { do(pressCtrlC) }}
	cli.Run(ctx, console.Streams{In: strings.NewReader(""), Out: out, Err: out}, strings.Fields(command))
	if out.fire != nil {
		p.t.Fatalf("the migration has not printed %q:\n%s", text, out)
	}

	return out.String()
}

// muster runs a command that has to succeed, and returns its standard output and its standard error.
func (p *pipeline) muster(command string) (stdout, stderr string) {
	p.t.Helper()

	var out, errs strings.Builder
	ctx := runner.WithBackends(p.t.Context(), p.backends)
	if code := cli.Run(ctx, console.Streams{In: strings.NewReader(""), Out: &out, Err: &errs}, strings.Fields(command)); code != cli.ExitOK {
		p.t.Fatalf("muster %s has exited with %d:\n%s%s", command, code, &out, &errs)
	}

	return out.String(), errs.String()
}

func (p *pipeline) decode(command string, into any) {
	p.t.Helper()

	out, _ := p.muster(command + " -o json")
	if err := json.Unmarshal([]byte(out), into); err != nil {
		p.t.Fatalf("muster %s: %v", command, err)
	}
}

func (p *pipeline) wantOutput(command string, texts ...string) {
	p.t.Helper()

	out, _ := p.muster(command)
	for _, text := range texts {
		if !strings.Contains(out, text) {
			p.t.Errorf("muster %s does not print %q:\n%s", command, text, out)
		}
	}
}

func interrupt(pressCtrlC func()) { pressCtrlC() }

func TestEveryScreenOffersToRemoveTheListener(t *testing.T) {
	inPipeline(t, func(p *pipeline) {
		p.migrateUntil("step  2/13", interrupt)

		p.wantOutput("status "+clusterName, "replaces no node, without API downtime", "steps: unexpose", "dry run: muster rollback")
		p.wantOutput("report cluster "+clusterName, "A rollback takes about 1 min and replaces no node, without API downtime.", "remove port 3988 from the NLB")
		p.wantOutput("rollback --dry-run "+clusterName, "1 step, about 1 min, 0 nodes replaced, no API downtime", "remove port 3988 from the NLB")

		type rollback struct{ Steps []string }
		var status struct{ Rollback rollback }
		var report struct {
			RollbackNow rollback
			Rollback    []rollback
		}
		p.decode("status "+clusterName, &status)
		p.decode("report cluster "+clusterName, &report)

		for _, r := range append(report.Rollback, report.RollbackNow, status.Rollback) {
			if !slices.Equal(r.Steps, []string{"unexpose"}) {
				t.Errorf("the JSON has the steps %q; status: %+v; report: %+v", r.Steps, status, report)
			}
		}

		p.muster("rollback --yes " + clusterName)
	})
}

// withoutDeletions is AWS with a policy from before rollbacks deleted listeners.
type withoutDeletions struct{ runner.AWSOperator }

func (withoutDeletions) Unexpose(context.Context, cloud.Exposure, cloud.APIAccess) error {
	return fmt.Errorf("delete the listener: elasticloadbalancing:DeleteListener: %w", cloud.ErrDenied)
}

func TestARollbackNamesThePolicyThatAllowsADeniedDeletion(t *testing.T) {
	inPipeline(t, func(p *pipeline) {
		p.migrateUntil("step  2/13", interrupt)

		open := p.backends.AWS
		p.backends.AWS = func(ctx context.Context, spec *cluster.Cluster) (runner.AWSOperator, error) {
			operator, err := open(ctx, spec)
			return withoutDeletions{operator}, err
		}
		out, errs := p.muster("rollback --yes -v " + clusterName)

		_, advice, found := strings.Cut(out+errs, "run: muster ")
		if !found {
			t.Fatalf("the rollback has printed no command:\n%s%s", out, errs)
		}
		command, _, _ := strings.Cut(advice, "\n")
		p.wantOutput(command, "elasticloadbalancing:DeleteListener")
	})
}

func TestAStopWithoutEtcdIsUrgent(t *testing.T) {
	for _, isRestricted := range []bool{false, true} {
		inPipeline(t, func(p *pipeline) {
			p.isRestricted = isRestricted
			out := p.migrateUntil("step  3/13", func(func()) { p.withoutEtcd.Store(true) })

			const urgent = "THIS IS URGENT: the API server could not reach etcd"
			if !strings.Contains(out, urgent) {
				t.Errorf("restricted: %t; the stop is not urgent:\n%s", isRestricted, out)
			}
			p.wantOutput("status "+clusterName, urgent)

			p.withoutEtcd.Store(false)
			if out := p.migrateUntil("step  4/13", interrupt); !strings.Contains(out, "This is not urgent") {
				t.Errorf("etcd is back, but the stop is urgent:\n%s", out)
			}
		})
	}
}

// refused runs a command that has to be refused without any change, and returns the command that it prints as the way on.
func (p *pipeline) refused(command string) (wayOn string) {
	p.t.Helper()
	before, _ := p.muster("journal " + clusterName)

	var out strings.Builder
	ctx := runner.WithBackends(p.t.Context(), p.backends)
	code := cli.Run(ctx, console.Streams{In: strings.NewReader(""), Out: &out, Err: &out}, strings.Fields(command))
	if after, _ := p.muster("journal " + clusterName); code != cli.ExitRefused || after != before {
		p.t.Fatalf("muster %s has exited with %d; the journal is unchanged: %t\n%s", command, code, after == before, &out)
	}

	_, wayOn, _ = strings.Cut(strings.Join(strings.Fields(out.String()), " "), "To migrate again: muster ")
	return wayOn
}

func TestAPipelinesRetryDoesNotUndoARollback(t *testing.T) {
	const retry = "migrate " + clusterName + " --yes"
	for _, tt := range []struct{ after, undo string }{
		{"step  2/", "rollback"}, // which leaves the cluster exactly as it was
		{"step  6/", "rollback"},
		{"step  6/", "rollback --to 2"},
		{"step  2/", "reconcile abort"},
	} {
		t.Run(tt.undo, func(t *testing.T) {
			inPipeline(t, func(p *pipeline) {
				p.migrateUntil(tt.after, interrupt)
				p.muster(tt.undo + " --yes " + clusterName)

				p.runUntil(p.refused(retry), tt.after, interrupt)
				p.migrateUntil(tt.after, interrupt) // the same line continues the new run

				var status struct{ Run string }
				p.decode("status "+clusterName, &status)
				p.muster(tt.undo + " --yes " + clusterName)
				p.refused(retry + " --run " + status.Run)
			})
		})
	}
}
