package limit

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/util/intstr"
)

func TestParseMaxAway(t *testing.T) {
	for text, want := range map[string]Amount{"1": {N: 1}, " 30 ": {N: 30}, "1%": {1, true}, "100%": {100, true}} {
		got, err := ParseMaxAway(text)
		if err != nil || got != want {
			t.Errorf("%q: got %v, %v; want %v", text, got, err, want)
		}
		if again, err := ParseMaxAway(got.String()); err != nil || again != got {
			t.Errorf("%v is read back as %v, %v", got, again, err)
		}
	}
	for _, text := range []string{"", "0", "0%", "-1", "101%", "2.5%", "%", "10%%", "many", "99999999999999999999"} {
		if got, err := ParseMaxAway(text); err == nil {
			t.Errorf("%q is taken for %v", text, got)
		}
	}
}

// kOps resolves percentages with intstr.
func TestPercentagesAreRoundedAsByKops(t *testing.T) {
	for percent := range 201 {
		for size := range 350 {
			a := Amount{N: percent, Percent: true}
			value := intstr.FromString(a.String())
			up, errUp := intstr.GetScaledValueFromIntOrPercent(&value, size, true)
			down, errDown := intstr.GetScaledValueFromIntOrPercent(&value, size, false)
			if errUp != nil || errDown != nil {
				t.Fatal(errUp, errDown)
			}
			if a.roundUp(size) != up || a.roundDown(size) != max(down, 1) {
				t.Fatalf("%v of %d: got %d and %d, want %d and %d", a, size, a.roundUp(size), a.roundDown(size), up, max(down, 1))
			}
		}
	}
}

func TestResolve(t *testing.T) {
	groups := []Group{
		{Name: "surges", Size: 200, Spec: Budget{Surge: 1}},
		{Name: "both", Size: 97, Spec: Budget{Surge: 5, Unavailable: 2}},
		{Name: "small", Size: 3, Spec: Budget{Unavailable: 50}},
	}
	limits := func(total int, surges, both, small Budget) Limits {
		return Limits{Total: total, Groups: map[string]Budget{"surges": surges, "both": both, "small": small}}
	}
	for name, test := range map[string]struct {
		maxAway Amount
		want    Limits
	}{
		"the spec's is the most that one group can have away": {Amount{}, limits(7, Budget{Surge: 1}, Budget{Surge: 5, Unavailable: 2}, Budget{Unavailable: 50})},
		"a number takes no more capacity from surging groups": {Amount{N: 10}, limits(10, Budget{Surge: 10}, Budget{Surge: 8, Unavailable: 2}, Budget{Unavailable: 10})},
		"a single node surges":                                {Amount{N: 1}, limits(1, Budget{Surge: 1}, Budget{Surge: 1}, Budget{Unavailable: 1})},
		"a percentage is one of all workers":                  {Amount{10, true}, limits(30, Budget{Surge: 30}, Budget{Surge: 28, Unavailable: 2}, Budget{Unavailable: 30})},
	} {
		if diff := cmp.Diff(test.want, Resolve(test.maxAway, groups)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
	for _, maxAway := range []Amount{{}, {1, true}} {
		if got := Resolve(maxAway, []Group{{Name: "empty"}}).Total; got != 1 {
			t.Errorf("%v of no workers: a total of %d, want 1", maxAway, got)
		}
	}
}

func TestOnlyTheSpecOrTheFlagLimitsAGroupThatCanSurge(t *testing.T) {
	free := Budget{Surge: 1, Together: true}
	groups := []Group{{"a", 30, free}, {"b", 10, free}, {"stated", 9, Budget{Surge: 2}}}

	for name, test := range map[string]struct {
		maxAway Amount
		groups  []Group
		want    int
	}{
		"all workers":                 {Amount{}, groups[:2], 40},
		"beside a group with a limit": {Amount{}, groups, 42},
		"the flag limits all groups":  {Amount{N: 5}, groups, 5},
	} {
		if got := Resolve(test.maxAway, test.groups).MostAway(); got != test.want {
			t.Errorf("%s: %d workers at once, want %d", name, got, test.want)
		}
	}
}

func TestTheDefaultSoakGrowsWithTheWorkers(t *testing.T) {
	for workers, want := range map[int]time.Duration{1: 5 * time.Minute, 9: 9 * time.Minute, 200: 15 * time.Minute} {
		if got := DefaultSoak(workers); got != want {
			t.Errorf("%d workers soak for %s, want %s", workers, got, want)
		}
	}
}
