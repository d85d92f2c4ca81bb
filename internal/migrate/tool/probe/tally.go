package probe

import (
	"maps"
	"slices"
	"time"
)

// Figures are the statistics of one path.
type Figures struct {
	Path     Path          `json:"path"`
	Sent     int           `json:"sent"`
	Failed   int           `json:"failed"`
	Longest  time.Duration `json:"-"`
	LongestM float64       `json:"longestGapMs"` // Longest in milliseconds
	LastErr  string        `json:"lastError,omitempty"`
}

// Loss is a period in which no path of a node worked.
type Loss struct {
	Began time.Time     `json:"began"`
	Lasts time.Duration `json:"lastsNs"`
	Err   string        `json:"error"`
}

// Tally collects the samples of one node. The zero value is empty and ready to use. Not safe for concurrent use.
//
// A path works until a probe of it fails without [Sample.RetrySucceeded], and again from the start of the next probe
// that gets through. A gap is measured from the start of the last good probe before a failure to the start of the first
// good one after it, so it never understates an outage.
type Tally struct {
	paths    map[Path]*pathTally
	works    map[Path]bool // has the paths that were probed since the last restart
	losses   []Loss
	failures []Sample
	open     bool // the last loss has not ended yet
}

type pathTally struct {
	Figures
	lastGood time.Time // start of the last good probe; zero after a restart
	last     time.Time // start of the last probe
	failing  bool
	streak   int // good probes since the last failure or restart
}

// Add adds one sample.
func (t *Tally) Add(s Sample) {
	if t.paths == nil {
		t.paths, t.works = make(map[Path]*pathTally), make(map[Path]bool)
	}
	p := t.paths[s.Path]
	if p == nil {
		p = &pathTally{Path: s.Path}
		t.paths[s.Path] = p
	}
	p.Sent++
	p.last = s.Began
	if t.works[s.Path] = s.OK() || s.RetrySucceeded; t.works[s.Path] {
		t.closeLoss(s)
	} else {
		t.openLoss(s)
	}
	if !s.OK() {
		p.Failed++
		p.LastErr = s.Err
		p.failing = true
		p.streak = 0
		if len(t.failures) < maxFailures {
			t.failures = append(t.failures, s)
		}
		return
	}
	p.Longest = p.gap()
	p.failing = false
	p.lastGood = s.Began
	p.streak++
}

// gap returns the longest time without an API response on the path, including the current one.
func (p *pathTally) gap() time.Duration {
	if p.failing && !p.lastGood.IsZero() {
		return max(p.Longest, p.last.Sub(p.lastGood))
	}
	return p.Longest
}

// openLoss records that an API outage begins with the failed sample s, if no path to the API works any more.
func (t *Tally) openLoss(s Sample) {
	if _, probed := t.works[ByName]; !probed {
		return // the node has just joined by name, and a refusal elsewhere is quicker than the first answer there
	}
	if !t.open && len(t.Working()) == 0 {
		t.losses = append(t.losses, Loss{Began: s.Began, Err: s.Err})
		t.open = true
	}
}

// closeLoss ends the current API outage, if any, with the successful sample s. Samples arrive when their probes end: if
// s began before the outage, its path was back before the last other one went, and the outage is dropped.
func (t *Tally) closeLoss(s Sample) {
	if !t.open {
		return
	}
	t.open = false
	last := len(t.losses) - 1
	if t.losses[last].Lasts = s.Began.Sub(t.losses[last].Began); t.losses[last].Lasts <= 0 {
		t.losses = t.losses[:last]
	}
}

// Restart records that the node was rebooted: the time in between is not a gap, and paths start without a history.
func (t *Tally) Restart() {
	for _, p := range t.paths {
		p.lastGood = time.Time{}
		p.failing = false
		p.streak = 0
	}
	clear(t.works)
	t.open = false
}

// Streak returns how many probes of a path have succeeded in a row.
func (t *Tally) Streak(path Path) int {
	if p := t.paths[path]; p != nil {
		return p.streak
	}
	return 0
}

// Working returns the paths that work, sorted.
func (t *Tally) Working() []Path {
	var working []Path
	for name, works := range t.works {
		if works {
			working = append(working, name)
		}
	}
	slices.Sort(working)
	return working
}

// maxFailures bounds the failed samples that are kept. Later ones count in the figures only.
const maxFailures = 10000

// Failures returns the failed samples in the order of their arrival.
func (t *Tally) Failures() []Sample { return slices.Clone(t.failures) }

// Losses returns every period without a working path; one that has not ended has a duration of 0.
func (t *Tally) Losses() []Loss { return slices.Clone(t.losses) }

// Figures returns the figures of every path, sorted by path.
func (t *Tally) Figures() []Figures {
	var all []Figures
	for _, name := range slices.Sorted(maps.Keys(t.paths)) {
		f := t.paths[name].Figures
		f.Longest = t.paths[name].gap()
		f.LongestM = float64(f.Longest.Microseconds()) / 1000
		all = append(all, f)
	}
	return all
}
