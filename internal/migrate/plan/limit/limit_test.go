package limit

import (
	"testing"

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
		"the spec's is the most that one group can have away": {Amount{}, limits(7, Budget{1, 0}, Budget{5, 2}, Budget{0, 50})},
		"a number takes no more capacity from surging groups": {Amount{N: 10}, limits(10, Budget{10, 0}, Budget{8, 2}, Budget{0, 10})},
		"a single node surges":                                {Amount{N: 1}, limits(1, Budget{1, 0}, Budget{1, 0}, Budget{0, 1})},
		"a percentage is one of all workers":                  {Amount{10, true}, limits(30, Budget{30, 0}, Budget{28, 2}, Budget{0, 30})},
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
