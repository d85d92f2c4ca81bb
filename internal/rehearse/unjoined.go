package rehearse

import (
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

// An unjoinedPeriod is the time in which a worker that has never joined cannot reach the API. No probe shows it,
// because a worker's prober starts when the worker has joined.
type unjoinedPeriod struct {
	began, ended time.Time
	until        int // the step in which it ended; 0 while it lasts
}

func (s *unjoinedPeriod) asAPIOutage() probe.Loss {
	lasts := time.Since(s.began)
	if s.until > 0 {
		lasts = s.ended.Sub(s.began)
	}
	return probe.Loss{Began: s.began, Lasts: lasts, Err: "it had never joined"}
}

// recordUnjoinedWorkers records the workers that have not joined when the rehearsal begins.
func (r *rehearsal) recordUnjoinedWorkers() error {
	r.unjoined = map[string]*unjoinedPeriod{}
	for _, n := range r.lab.Layout().Workers() {
		o, err := r.lab.Observe(n.Name)
		if err != nil {
			return err
		}
		if len(o.Figures) == 0 {
			r.unjoined[n.Name] = &unjoinedPeriod{began: time.Now()}
		}
	}
	return nil
}

// recordLateJoins records which of the unjoined workers can reach the API by now.
func (r *rehearsal) recordLateJoins(step int) {
	for name, s := range r.unjoined {
		if o, err := r.measurementOf(name, nil); s.until == 0 && err == nil && len(o.Working) > 0 {
			s.ended, s.until = time.Now(), step
		}
	}
}

// describeLastJoinStep names the step in which the last unjoined worker joined.
func (r *rehearsal) describeLastJoinStep() string {
	last := 0
	for _, s := range r.unjoined {
		if s.until == 0 {
			return "the end"
		}
		last = max(last, s.until)
	}
	return fmt.Sprintf("step %d", last)
}
