package remedy

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
)

func changeOf(name string) drift.Change {
	return drift.Change{Resource: preview.Resource{Action: preview.Modify, Type: "Task", Name: name}, Text: "open a port"}
}

// A cluster has a blocker for each name. A fix ends the blocker whose name it begins with, unless its suffix says otherwise.
type cluster struct {
	blockers []*Blocker
	trials   int
}

// newCluster takes the candidates of each blocker, separated by spaces.
func newCluster(candidates ...string) *cluster {
	c := new(cluster)
	for i, suffixes := range candidates {
		b := &Blocker{Change: changeOf(fmt.Sprint(i))}
		for suffix := range strings.FieldsSeq(suffixes) {
			b.Candidates = append(b.Candidates, Fix{LeaveAlone: b.Resource.Name + "-" + suffix})
		}
		c.blockers = append(c.blockers, b)
	}
	return c
}

func (c *cluster) trial(_ context.Context, fixes []Fix) iter.Seq2[[]drift.Change, error] {
	c.trials++
	has := func(suffix string) bool {
		return slices.ContainsFunc(fixes, func(f Fix) bool { return strings.HasSuffix(f.LeaveAlone, suffix) })
	}
	return func(yield func([]drift.Change, error) bool) {
		var baseline []drift.Change
		for _, b := range c.blockers {
			if !slices.ContainsFunc(fixes, func(f Fix) bool {
				return strings.HasPrefix(f.LeaveAlone, b.Resource.Name+"-") && !strings.HasSuffix(f.LeaveAlone, "idle")
			}) {
				baseline = append(baseline, b.Change)
			}
		}
		switch {
		case has("refused"):
			yield(nil, errors.New("kops refuses the spec"))
		case yield(baseline, nil) && has("harmful"): // which only the second preview shows
			yield(append(baseline, changeOf("new")), nil)
		}
	}
}

func TestOnlyAFixThatHasPassedIsChosen(t *testing.T) {
	c := newCluster("good", "idle good", "harmful good", "refused", "", "harmful idle")
	if err := Find(t.Context(), c.blockers, c.trial); err != nil {
		t.Fatal(err)
	}
	const idle, harmful = "would not prevent the change", "would cause another change, to Task/new: an update would open a port"
	for i, want := range []struct {
		passes   bool
		failures []string
	}{{true, nil}, {true, []string{idle}}, {true, []string{harmful}}, {false, []string{"fails (kops refuses the spec)"}}, {}, {false, []string{harmful, idle}}} {
		if b := c.blockers[i]; (b.Fix != nil) != want.passes || b.Fix != nil && !strings.HasSuffix(b.Fix.LeaveAlone, "good") || !slices.Equal(b.Failures, want.failures) {
			t.Errorf("blocker %d has the fix %v after %q, want %+v", i, b.Fix, b.Failures, want)
		}
	}
}

func TestTheNumberOfTrials(t *testing.T) {
	for candidates, want := range map[string]int{"": 0, "good": 1, "harmful": maxTrials} {
		c := newCluster(slices.Repeat([]string{candidates}, 100)...)
		if err := Find(t.Context(), c.blockers, c.trial); err != nil || c.trials != want {
			t.Errorf("%q: %d trials, want %d; %v", candidates, c.trials, want, err)
		}
		if last := c.blockers[99]; candidates == "harmful" && (last.Fix != nil || !strings.Contains(last.Failures[0], "was not tried")) {
			t.Errorf("the last blocker is %+v", last)
		}
	}
}

func TestASearchEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	c := newCluster("good")
	err := Find(ctx, c.blockers, func(ctx context.Context, fixes []Fix) iter.Seq2[[]drift.Change, error] {
		cancel()
		return c.trial(ctx, fixes)
	})
	if !errors.Is(err, context.Canceled) || c.blockers[0].Fix != nil {
		t.Errorf("got %v and %+v", err, c.blockers[0])
	}
}
