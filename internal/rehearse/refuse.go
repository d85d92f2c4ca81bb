package rehearse

import (
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
)

// Refusal returns why the plan is not rehearsed; empty if it is. Whether a cluster can move is
// for the plan to say.
func (c Config) Refusal() string {
	switch pl := c.Plan; {
	case pl.Refused != nil:
		return strings.Join(append([]string{"no plan: " + pl.Refused.Why}, c.atRisk()...), "; ")
	case pl.Problem.From == cluster.None && pl.Problem.To == cluster.Hybrid:
		return "the cluster already uses None, and a rollback to hybrid cannot be rehearsed"
	}
	return ""
}
