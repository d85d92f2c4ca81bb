package runstate

import (
	"encoding/json"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// An event changes the position of a run.
type event func(*testing.T, *Position)

// noted is the journal's note that a state has begun or ended in the step canary.
func noted(state ClusterState, ended bool) event {
	return func(t *testing.T, p *Position) {
		detail, err := json.Marshal(StateNote{State: state, Ended: ended})
		if err != nil {
			t.Fatal(err)
		}

		note := journal.Entry{Kind: journal.Note, Step: "canary", Result: ResultClusterState, Detail: detail}
		if err := p.trackStates(plan.File{}, note); err != nil {
			t.Fatal(err)
		}
	}
}

func begins(state ClusterState) event { return noted(state, false) }

func ends(state ClusterState) event { return noted(state, true) }

func finishes(step string) event {
	return func(_ *testing.T, p *Position) {
		p.Pass.Done++
		p.endStatesOfStep(step)
	}
}

func apiGoesDown(_ *testing.T, p *Position) { p.Outage = new(journal.Outage) }

func TestTheWorstStateDecidesWhetherAStopIsUrgent(t *testing.T) {
	rollback := []plan.Planned{{ID: "unset-none"}, {ID: "restore-workers"}, {ID: "roll-workers"}}

	for _, tt := range []struct {
		name     string
		events   []event
		want     ClusterState
		isUrgent bool
	}{
		{"nothing has happened", nil, Stable, false},
		{"a manual step can wait", []event{begins(ManualStep)}, ManualStep, false},
		{"a manual step ends with its step", []event{begins(ManualStep), finishes("unset-none")}, Stable, false},
		{"an update is incomplete", []event{begins(ManualStep), begins(UpdateIncomplete)}, UpdateIncomplete, true},

		{"workers cannot join", []event{begins(WorkersCannotJoin)}, WorkersCannotJoin, true},
		{"that says more than an incomplete update", []event{begins(UpdateIncomplete), begins(WorkersCannotJoin)}, WorkersCannotJoin, true},
		{"a worker has joined after all", []event{begins(WorkersCannotJoin), ends(WorkersCannotJoin)}, Stable, false},
		{"the step of that worker has finished", []event{begins(WorkersCannotJoin), finishes("canary")}, Stable, false},
		{"a rollback has not restored the launch templates yet", []event{begins(WorkersCannotJoin), finishes("unset-none")}, WorkersCannotJoin, true},
		{"a rollback has restored them", []event{begins(WorkersCannotJoin), finishes("unset-none"), finishes("restore-workers")}, Stable, false},

		{"a workload is down", []event{begins(WorkloadDown)}, WorkloadDown, true},
		{"the workload is back", []event{begins(WorkloadDown), ends(WorkloadDown)}, Stable, false},
		{"workers that cannot join are its likely cause", []event{begins(WorkloadDown), begins(WorkersCannotJoin)}, WorkersCannotJoin, true},
		{"it stays down when they can", []event{begins(WorkloadDown), begins(WorkersCannotJoin), ends(WorkersCannotJoin)}, WorkloadDown, true},

		{"the control plane comes before the workers", []event{begins(WorkersCannotJoin), begins(ControlPlaneDegraded)}, ControlPlaneDegraded, true},
		{"the API does not answer", []event{begins(ControlPlaneDegraded), begins(APIUnreachable)}, APIUnreachable, true},
		{"the API is known to be down", []event{begins(APIUnreachable), apiGoesDown}, APIDown, true},
		{"nothing is worse than lost data", []event{apiGoesDown, begins(EtcdDataLost)}, EtcdDataLost, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := &Position{States: map[ClusterState]Origin{}, RecordsStates: true}
			p.Pass.Steps = rollback
			for _, happen := range tt.events {
				happen(t, p)
			}

			got := p.worstState()
			if got != tt.want || got.IsUrgent() != tt.isUrgent {
				t.Errorf("got %s (urgent: %t), want %s (%t)", string(got), got.IsUrgent(), string(tt.want), tt.isUrgent)
			}
		})
	}
}
