package labexec

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/rehearse/labctl"
	"github.com/muster-dev/muster/internal/timing"
)

// Workers is the probe source of all of a lab's workers. Each probes every path that
// it has for as long as it runs, and a path counts as working only while it works on
// every worker that has it; see [probe.ProbeSourceGroup].
type Workers struct{ Lab labctl.Client }

var _ probe.ProbeSource = Workers{}

// Name returns "the lab's workers", the name of this source of API probes in messages.
func (w Workers) Name() string { return "the lab's workers" }

// pollInterval is the interval between reads of the probers' files.
const pollInterval = 200 * time.Millisecond

// Watch passes the results of the workers' API probes to sink until ctx ends, skipping those from before the call. If
// the lab does not answer for a while none are lost: its probers keep writing.
func (w Workers) Watch(ctx context.Context, sink func(probe.Path, probe.Sample)) error {
	all := &probe.ProbeSourceGroup{Sink: sink}
	offsets := make(map[string]int64)
	for first := true; ; {
		files, err := w.Lab.Samples(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, labctl.ErrNoLab):
			return fmt.Errorf("watch the lab's workers: %w", err)
		case err == nil:
			if err := readSamples(all, offsets, files, first); err != nil {
				return err
			}
			first = false
		}
		if timing.Sleep(ctx, pollInterval) != nil {
			return nil
		}
	}
}

// readSamples adds the new samples of each worker's file. On the first call it only
// skips those that are there.
func readSamples(all *probe.ProbeSourceGroup, offsets map[string]int64, files map[string]string, first bool) error {
	for name, path := range files {
		take := func(s probe.Sample) { all.Add(name, s) }
		if first {
			take = func(probe.Sample) {}
		}
		offset, err := lab.ReadSamples(path, offsets[name], take)
		if err != nil {
			return fmt.Errorf("watch %s: %w", name, err)
		}
		offsets[name] = offset
	}
	for name := range offsets {
		if _, there := files[name]; !there {
			delete(offsets, name)
			all.Remove(name)
		}
	}
	return nil
}
