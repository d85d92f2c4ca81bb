package fleet

import (
	"context"
	"fmt"

	"github.com/muster-dev/muster/internal/fleet/wave"
)

// Progress receives a fleet's progress reports, never concurrently.
type Progress interface {
	// Changed is called when a cluster reaches another step or phase.
	Changed(ClusterStatus)
	// Note is called with any other line worth showing.
	Note(string)
}

// Follower reports a fleet's progress from wave to wave, whichever process runs it.
type Follower struct {
	fleet    Fleet
	progress Progress
	current  *waveWatcher
	shown    map[string]string // by cluster
}

// Follow returns a Follower, each of whose Observe calls reports to p the clusters whose migration status has changed.
func (f Fleet) Follow(p Progress) *Follower {
	return &Follower{fleet: f, progress: p, shown: map[string]string{}}
}

// Observe reads the current wave and reports what has changed.
func (f *Follower) Observe(ctx context.Context) error {
	c, err := f.fleet.loadControl(ctx)
	if err != nil {
		return err
	}
	if f.current != nil && f.current.index < c.Passed {
		f.observeWave(ctx, c, f.current.index) // report how the previous wave ended
	}
	if c.Passed < len(f.fleet.Waves) {
		f.observeWave(ctx, c, c.Passed)
	}
	return nil
}

// observeWave reads and reports the statuses of a wave's clusters, and returns them with those that are due.
func (f *Follower) observeWave(ctx context.Context, c Control, index int) ([]ClusterStatus, wave.Turn) {
	if f.current == nil || f.current.index != index {
		f.current = f.fleet.newWaveWatcher(index)
		f.progress.Note(fmt.Sprintf("wave %d of %d", index+1, len(f.fleet.Waves)))
	}
	all, turn := f.current.readStatusesAndSchedule(ctx, c)
	for _, s := range all {
		if now := string(s.Phase) + string(s.State) + s.Why; f.shown[s.Name] != now && (s.Begun || s.Phase != wave.Waiting) && ctx.Err() == nil {
			f.shown[s.Name] = now
			f.progress.Changed(s)
		}
	}
	return all, turn
}
