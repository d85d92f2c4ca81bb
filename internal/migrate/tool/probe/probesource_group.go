package probe

import "sync"

// ProbeSourceGroup merges the samples of several probers, such as the workers of a group, into one probe source. A path
// works only while it fails for none of them, so that one failure is not hidden by the others. It is safe for
// concurrent use.
type ProbeSourceGroup struct {
	// Sink receives the merged samples. Required. It is called under a lock, so
	// never concurrently, and must not call back.
	Sink func(Path, Sample)

	mu      sync.Mutex               // guards what follows
	failing map[Path]map[string]bool // probers for which a path fails now
}

// Add passes a prober's sample to Sink: a failure always, a success only while the path fails for no other prober.
func (t *ProbeSourceGroup) Add(prober string, s Sample) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.failing == nil {
		t.failing = make(map[Path]map[string]bool)
	}
	fails := t.failing[s.Path]
	if fails == nil {
		fails = make(map[string]bool)
		t.failing[s.Path] = fails
	}
	if s.OK() {
		delete(fails, prober)
		if len(fails) > 0 {
			return
		}
	} else {
		fails[prober] = true
		s.Err = prober + ": " + s.Err
	}
	t.Sink(s.Path, s)
}

// Remove forgets a prober and its last state.
func (t *ProbeSourceGroup) Remove(prober string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, fails := range t.failing {
		delete(fails, prober)
	}
}
