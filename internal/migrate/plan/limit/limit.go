// Package limit computes how many workers may be replaced at once. Plans, runs and fleets all take the number from
// here.
//
// A worker is away from the moment that it is detached from its instance group or drained until it is terminated and
// its replacement is available.
package limit

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// Amount is a number of nodes, or a percentage of some number. The zero value is "not set".
type Amount struct {
	N       int
	Percent bool
}

// maxNodes keeps arithmetic on amounts from overflowing. Kubernetes supports 5,000 nodes.
const maxNodes = 1_000_000

// ParseMaxAway parses a value of --max-away, such as "3" or "10%".
func ParseMaxAway(text string) (Amount, error) {
	a, err := parseNumberOrPercent(strings.TrimSpace(text))
	if err != nil || a.N < 1 || a.Percent && a.N > 100 {
		return Amount{}, errors.New("want a number of 1 or more, or a percentage from 1% to 100%")
	}
	return a, nil
}

func parseNumberOrPercent(text string) (Amount, error) {
	number, percent := strings.CutSuffix(text, "%")
	n, err := strconv.Atoi(number)
	if err != nil || n < 0 || n > maxNodes {
		return Amount{}, fmt.Errorf("%.20q is neither a number of nodes nor a percentage", text)
	}
	return Amount{N: n, Percent: percent}, nil
}

// IsZero reports whether the amount is not set.
func (a Amount) IsZero() bool { return a == Amount{} }

// String returns the amount as [ParseMaxAway] reads it.
func (a Amount) String() string {
	if a.Percent {
		return strconv.Itoa(a.N) + "%"
	}
	return strconv.Itoa(a.N)
}

// roundUp resolves an amount, which may be a percentage of total, as kOps resolves maxSurge
// (v1.36.2:pkg/instancegroups/settings.go).
func (a Amount) roundUp(total int) int {
	if !a.Percent {
		return a.N
	}
	return (a.N*total + 99) / 100
}

// roundDown resolves an amount as kOps resolves maxUnavailable: a percentage of total is rounded down, to at least 1.
func (a Amount) roundDown(total int) int {
	if !a.Percent {
		return a.N
	}
	return max(a.N*total/100, 1)
}

// Budget is how many nodes of one instance group may be away, and in which way.
type Budget struct {
	// Surge is how many may be replaced by launching the new instance first.
	Surge int `json:"surge,omitempty"`
	// Unavailable is how far the group may fall below its desired size.
	Unavailable int `json:"unavailable,omitempty"`
	// Together is true if the spec sets no limit, and the group can surge. The other fields then have kOps's default, while Muster launches
	// all successors together.
	Together bool `json:"together,omitempty"`
}

// Total returns how many nodes of the group may be in replacement at once: surge plus unavailable.
func (b Budget) Total() int { return b.Surge + b.Unavailable }

// withTotal resizes the budget to n nodes at once. It surges only if b does, and then keeps Unavailable at most b's.
func (b Budget) withTotal(n int) Budget {
	if b.Surge == 0 {
		return Budget{Unavailable: n}
	}
	unavailable := min(b.Unavailable, n-1)
	return Budget{Surge: n - unavailable, Unavailable: unavailable}
}

// WithRoom returns the budget for a group that may have only some extra instances at once. With 0, no such limit is known.
func (b Budget) WithRoom(instances int) Budget {
	if instances > 0 {
		b.Surge = min(b.Surge, instances)
	}
	return b
}

// Group is an instance group of workers.
type Group struct {
	Name string
	Size int    // its desired size
	Spec Budget // by its spec; see [Policy.Budget]
}

// Limits are the limits of a rolling replacement.
type Limits struct {
	// Total is how many workers may be away in all groups that have a limit; at least 1.
	Total int
	// Groups are the budgets by group.
	Groups map[string]Budget
}

// MostAway returns how many workers may be away at once in all groups, with or without a limit; at least 1.
func (l Limits) MostAway() int {
	together, limited := 0, 0
	for _, b := range l.Groups {
		if b.Together {
			together += b.Surge
		} else {
			limited = l.Total
		}
	}

	return max(together+limited, l.Total)
}

// Resolve returns how many workers may be replaced at once, in total and per group, for a value of --max-away, whose
// percentage is one of all workers. Without a value each group keeps the budget of its spec, and the total is the
// largest of these: kOps replaces one group at a time, so it never replaces more at once. A group whose spec sets no limit is outside
// that total; see [Budget.Together].
func Resolve(maxAway Amount, groups []Group) Limits {
	l := Limits{Total: 1, Groups: make(map[string]Budget, len(groups))}
	if maxAway.IsZero() {
		for _, g := range groups {
			if g.Spec.Together {
				l.Groups[g.Name] = Budget{Surge: max(g.Size, 1), Together: true}
				continue
			}

			l.Groups[g.Name] = g.Spec
			l.Total = max(l.Total, min(g.Spec.Total(), g.Size))
		}
		return l
	}

	workers := 0
	for _, g := range groups {
		workers += g.Size
	}
	l.Total = maxAway.roundDown(workers)
	for _, g := range groups {
		l.Groups[g.Name] = g.Spec.withTotal(l.Total)
	}
	return l
}
