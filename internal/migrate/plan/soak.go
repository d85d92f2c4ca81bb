package plan

import (
	"time"

	"github.com/muster-dev/muster/internal/migrate/plan/limit"
)

// Soak returns how long the first pod of each workload runs on a new worker before more than half of its pods follow.
func (p Problem) Soak() time.Duration {
	if soak := p.chosenSoak(); soak != nil {
		return *soak
	}
	return limit.DefaultSoak(p.workerCount())
}

// SetSoak records --soak, which is nil if there was none.
func (p *Problem) SetSoak(soak *time.Duration) {
	if soak != nil {
		p.SoakSeconds = new(int(soak.Seconds()))
	}
}

func (p Problem) chosenSoak() *time.Duration {
	if p.SoakSeconds == nil {
		return nil
	}
	return new(time.Duration(*p.SoakSeconds) * time.Second)
}
