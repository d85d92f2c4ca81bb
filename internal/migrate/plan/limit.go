package plan

import "github.com/muster-dev/muster/internal/migrate/roll/limit"

// Limit returns the plan's --max-away, for [limit.Resolve]; zero means the spec's rollingUpdate.
//
// Releases 4a151cb and 6817821 stored their default as maxAway: 1. Such a plan says "1 at a time" and its fleet counted on that,
// so 1 is its limit.
func (p Problem) Limit() limit.Amount {
	switch {
	case p.MaxAwayBySpec:
		return limit.Amount{}
	case p.MaxAwayPercent > 0:
		return limit.Amount{N: p.MaxAwayPercent, Percent: true}
	}
	return limit.Amount{N: p.MaxAway}
}
