package manualexec

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// fakePin is in the applied spec until the operator applies one without it.
type fakePin struct {
	inSpec    bool
	nextApply time.Time
	refusal   error // of every update
}

func (p *fakePin) CheckUpdate(context.Context) error { return p.refusal }

func (p *fakePin) Unpin(context.Context, func(string)) error {
	p.inSpec = false
	return nil
}

func (p *fakePin) IsPinApplied(context.Context) (bool, error) {
	return p.inSpec || time.Now().Before(p.nextApply), nil
}

func TestTheLastStepWaitsUntilKopsHasNothingLeft(t *testing.T) {
	const (
		unpin   = "apply the spec without the pin"
		replace = "replace the nodes that kOps still lists"
		never   = 24 * time.Hour
	)
	pl := found(t)
	for name, tt := range map[string]struct {
		hybrid, rollback         bool
		applied, replaced, ready time.Duration // when the operator is done with each
		listErr                  error
		wantTasks                []string
		wantTime                 time.Duration
		wantText                 string
	}{
		"nothing is left": {},
		"pin and marks": {
			applied: time.Minute, replaced: 9 * time.Minute, ready: 12 * time.Minute,
			wantTasks: []string{unpin, replace}, wantTime: 12 * time.Minute, wantText: "kops rolling-update cluster",
		},
		"the pin stays applied": {applied: never, wantTasks: []string{unpin}, wantTime: 2 * time.Hour, wantText: "version of etcd was not applied within"},
		"a node stays marked":   {replaced: never, wantTasks: []string{replace}, wantTime: 2 * time.Hour, wantText: "still missing: the replacement of 1 node"},
		"the nodes are unknown": {listErr: errors.New("forbidden"), wantTasks: []string{replace}, wantTime: 2 * time.Hour, wantText: "the last attempt failed: forbidden"},
		"rollback":              {rollback: true, applied: time.Minute, replaced: never, wantTasks: []string{unpin}, wantTime: time.Minute, wantText: "--step restore-control-plane"},
		"hybrid":                {hybrid: true, applied: never, replaced: never},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				pin := &fakePin{inSpec: true, nextApply: began.Add(tt.applied)}
				cfg := Config{Problem: pl.Problem, Steps: plan.IDs(pl.Steps), Observe: new(fakeCluster).observe, Confirmed: []plan.StepID{"prove"}, Etcd: pin}
				cfg.NeedUpdate = func(context.Context) (ids []string, _ error) {
					if time.Since(began) < tt.replaced {
						ids = []string{"i-1"}
					}
					return ids, tt.listErr
				}
				cfg.NodesReady = func(context.Context) string {
					if time.Since(began) < tt.ready {
						return "i-2 has not joined"
					}
					return ""
				}
				if tt.hybrid {
					cfg.Problem.To = cluster.Hybrid
				}
				e, last := New(cfg), plan.Planned{ID: "prove", Last: true, Reverts: tt.rollback}

				var out script
				_, _, _, err := perform(t.Context(), e, last, out.log)

				var tasks []string
				for _, line := range out.lines {
					if title, ok := strings.CutPrefix(line, "to do: "); ok {
						tasks = append(tasks, title)
					}
				}
				if diff := cmp.Diff(tt.wantTasks, tasks); diff != "" {
					t.Errorf("tasks (-want +got):\n%s", diff)
				}
				if text := fmt.Sprintln(out.text(), err); time.Since(began) != tt.wantTime || !strings.Contains(text, tt.wantText) {
					t.Errorf("ended after %s; want %s, and %q in:\n%s", time.Since(began), tt.wantTime, tt.wantText, text)
				}
				if pin.inSpec != tt.hybrid {
					t.Errorf("the spec has the pin: %t; want it only where a rollback can follow", pin.inSpec)
				}
				if left, _ := e.Actions(t.Context(), last); (len(left) > 0) != (err != nil) {
					t.Errorf("%d actions are left after the error %v", len(left), err)
				}
			})
		})
	}
}

func TestNoCommandIsPrintedThatWouldEmptyEtcd(t *testing.T) {
	pl, refusal := found(t), errors.New("the marker is missing")
	for _, s := range []plan.Planned{{ID: plan.StepUpdateWorkers}, {ID: "prove", Last: true, Reverts: true}} {
		synctest.Test(t, func(t *testing.T) {
			etcd := &fakePin{nextApply: time.Now().Add(time.Hour), refusal: refusal}
			e := New(Config{Problem: pl.Problem, Steps: plan.IDs(pl.Steps), Observe: new(fakeCluster).observe, Confirmed: []plan.StepID{"prove"}, Etcd: etcd})
			var out script
			if _, _, _, err := perform(t.Context(), e, s, out.log); !errors.Is(err, refusal) || strings.Contains(strings.Join(out.lines, "\n"), "to do:") {
				t.Errorf("%s: got %v, after %q", s.ID, err, out.lines)
			}
		})
	}
}
