package probe

import (
	"slices"
	"time"
)

// Availability is what one probe source measured on one path to the API.
type Availability struct {
	Path        Path   `json:"path"`
	ProbeSource string `json:"vantage"`
	Sent        int    `json:"sent"`
	Failed      int    `json:"failed"`
	// Longest is the longest time without a response, in milliseconds.
	Longest float64 `json:"longestGapMs"`
	LastErr string  `json:"lastError,omitempty"`
	// Timeline is the measurement over time, in cells of [CellTime].
	Timeline []Cell `json:"course,omitempty"`
}

// CellTime is the duration of a cell.
const CellTime = 10 * time.Second

// Cell counts the probes that began within one [CellTime]. Without probes there is no cell: nothing was measured.
type Cell struct {
	At     int64 `json:"at"` // start, in Unix seconds
	Sent   int   `json:"sent"`
	Failed int   `json:"failed,omitempty"`
}

// Count adds a sample; samples come roughly in order of time. gap is how long the path had been without a response by
// then; 0 if it had not.
func (a *Availability) Count(s Sample, gap time.Duration) {
	a.Sent++
	a.Longest = max(a.Longest, float64(gap.Microseconds())/1000)
	cell := Cell{At: s.Began.Truncate(CellTime).Unix(), Sent: 1}
	if !s.OK() {
		a.Failed++
		a.LastErr = s.Err
		cell.Failed = 1
	}
	a.Timeline = withCell(a.Timeline, cell)
}

// Add adds what the same probe source measured on the same path at another time.
func (a *Availability) Add(b Availability) {
	a.Sent += b.Sent
	a.Failed += b.Failed
	a.Longest = max(a.Longest, b.Longest)
	if b.LastErr != "" {
		a.LastErr = b.LastErr
	}
	for _, c := range b.Timeline {
		a.Timeline = withCell(a.Timeline, c)
	}
}

// BestPath returns the path of a probe source whose longest time without an API response is the shortest.
func BestPath(all []Availability, source string) (best Availability, ok bool) {
	for _, a := range all {
		worse := a.Failed == a.Sent && best.Failed < best.Sent
		if a.ProbeSource == source && (!ok || !worse && (a.Longest < best.Longest || best.Failed == best.Sent)) {
			best, ok = a, true
		}
	}
	return best, ok
}

// withCell adds the probe counts of one time slot to a sorted timeline. Their place is nearly always the end.
func withCell(timeline []Cell, c Cell) []Cell {
	i := len(timeline)
	for i > 0 && timeline[i-1].At > c.At {
		i--
	}
	if i > 0 && timeline[i-1].At == c.At {
		timeline[i-1].Sent += c.Sent
		timeline[i-1].Failed += c.Failed
		return timeline
	}
	return slices.Insert(timeline, i, c)
}
