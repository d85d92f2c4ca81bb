package plan

import (
	"fmt"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/migrate/plan/limit"
)

// MaxSoak is the highest value of --soak.
const MaxSoak = 24 * time.Hour

// FormatSoak returns a value of --soak as an operator types it: 0, 90s as 1m30s, and ten minutes as 10m.
func FormatSoak(soak time.Duration) string {
	text := soak.String()
	switch {
	case soak == 0:
		return "0"
	case soak%time.Hour == 0:
		return strings.TrimSuffix(text, "0m0s")
	case soak%time.Minute == 0:
		return strings.TrimSuffix(text, "0s")
	}

	return text
}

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

func (p Problem) checkSoak() error {
	if soak := p.SoakSeconds; soak != nil && (*soak < 0 || *soak > int(MaxSoak.Seconds())) {
		return fmt.Errorf("--soak of %d seconds; want 0 to %s", *soak, FormatSoak(MaxSoak))
	}
	return nil
}

func (p Problem) chosenSoak() *time.Duration {
	if p.SoakSeconds == nil {
		return nil
	}
	return new(time.Duration(*p.SoakSeconds) * time.Second)
}
