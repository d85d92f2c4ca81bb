package probe

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

var epoch = time.Date(2026, 11, 1, 12, 0, 0, 0, time.UTC)

// Whenever the figures are taken, they add up to what package probe makes of the
// same samples, and so do their courses.
func TestMeterFiguresMatchTheTally(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var (
			meter Meter
			tally Tally
			taken = map[Path]Availability{}
			now   = epoch
		)
		take := func() {
			for _, a := range meter.Take() {
				sum := taken[a.Path]
				sum.Path, sum.ProbeSource = a.Path, a.ProbeSource
				sum.Add(a)
				taken[a.Path] = sum
			}
		}
		for range rapid.IntRange(1, 60).Draw(t, "samples") {
			now = now.Add(time.Duration(rapid.IntRange(1, 450).Draw(t, "pause")) * time.Millisecond)
			s := Sample{Path: rapid.SampledFrom([]Path{ByName, LoadBalancer}).Draw(t, "path"), Began: now}
			if rapid.Bool().Draw(t, "fails") {
				s.Err = "refused"
			}
			tally.Add(s)
			meter.Add("operator", s.Path, s)
			if rapid.IntRange(0, 9).Draw(t, "take") == 0 {
				take()
			}
		}
		take()
		var want, sums, total []Availability
		for _, f := range tally.Figures() {
			want = append(want, Availability{Path: f.Path, ProbeSource: "operator", Sent: f.Sent, Failed: f.Failed, Longest: f.LongestM, LastErr: f.LastErr})
			sum := taken[f.Path]
			var cells Cell
			for i, c := range sum.Timeline {
				cells.Sent += c.Sent
				cells.Failed += c.Failed
				if i > 0 && c.At <= sum.Timeline[i-1].At {
					t.Fatalf("cells out of order: %v", sum.Timeline)
				}
			}
			if cells.Sent != f.Sent || cells.Failed != f.Failed {
				t.Fatalf("course of %s holds %+v; want %d sent, %d failed", f.Path, cells, f.Sent, f.Failed)
			}
			sum.Timeline = nil
			sums = append(sums, sum)
		}
		total = meter.Total()
		if diff := cmp.Diff(want, sums); diff != "" {
			t.Fatalf("what was taken (-want +got):\n%s", diff)
		}
		if diff := cmp.Diff(want, total); diff != "" {
			t.Fatalf("total (-want +got):\n%s", diff)
		}
	})
}

func TestTimeWithoutMeasurementIsNotAGap(t *testing.T) {
	var m Meter
	for _, s := range []Sample{
		{Began: epoch},
		{Began: epoch.Add(time.Second)},
		{Began: epoch.Add(time.Hour), Err: "refused"}, // the laptop slept
		{Began: epoch.Add(time.Hour + time.Second)},
		{Began: epoch.Add(time.Hour + 2*time.Second), Err: "refused"},
		{Began: epoch.Add(time.Hour + 3*time.Second)},
	} {
		m.Add("operator", ByName, s)
	}
	want := []Availability{{Path: ByName, ProbeSource: "operator", Sent: 6, Failed: 2, Longest: 2000, LastErr: "refused"}}
	if diff := cmp.Diff(want, m.Total()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestMeterReportsPathsThatFailNow(t *testing.T) {
	var m Meter
	for i, fails := range []bool{false, true, true} {
		s := Sample{Path: ByName, Began: epoch.Add(time.Duration(i) * time.Second)}
		if fails {
			s.Err = "refused"
		}
		m.Add("operator", ByName, s)
	}
	m.Add("worker a", ByName, Sample{Path: ByName, Began: epoch})
	want := []Availability{{Path: ByName, ProbeSource: "operator", Sent: 3, Failed: 2, Longest: 2000, LastErr: "refused"}}
	if diff := cmp.Diff(want, m.Failing()); diff != "" {
		t.Errorf("failing (-want +got):\n%s", diff)
	}
	if got := m.Take(); len(got) != 2 {
		t.Errorf("took %d routes; want 2", len(got))
	}
	if got := m.Take(); got != nil {
		t.Errorf("took %v although nothing was measured since", got)
	}
}

func TestNoGapReachesBackIntoAnnouncedDowntime(t *testing.T) {
	var m Meter
	add := func(path Path, second int64, err string) {
		m.Add("workers", path, Sample{Path: path, Began: time.Unix(1000+second, 0), Err: err})
	}
	add(ByName, 0, "")
	add(LoadBalancer, 0, "")
	add(ByName, 10, "refused")
	add(ByName, 20, "")
	add(LoadBalancer, 20, "refused")
	m.EndDowntime("workers")
	m.Take()

	add(ByName, 1, "") // a second worker's log is read late
	add(ByName, 11, "refused")
	add(ByName, 21, "")
	add(LoadBalancer, 21, "")
	want := map[Path]float64{ByName: 0, LoadBalancer: 1000}
	for _, a := range m.Take() {
		if a.Longest != want[a.Path] {
			t.Errorf("%s has a gap of %v ms, want %v", a.Path, a.Longest, want[a.Path])
		}
	}
}
