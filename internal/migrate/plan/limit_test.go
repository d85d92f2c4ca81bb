package plan

import "testing"

func TestTheLastFewWorkersStillTakeABatch(t *testing.T) {
	p := Gossiping(3, 3)
	p.MaxAway, p.SoakSeconds, p.Groups[3].Live["none"] = 30, new(0), 297
	got := p.stepCost(p.rollWorkersStep(), State{RunningWorkers: ClassSet(Gossip, None), WorkerTemplates: ClassSet(None)})
	if got.Replaced != 3 || got.Minutes != 5 {
		t.Errorf("got %+v, want 3 workers in 5 min", got)
	}
}
