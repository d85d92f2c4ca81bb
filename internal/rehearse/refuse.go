package rehearse

import (
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
)

// RefusalReason returns why the plan cannot be rehearsed, or "". The planner decides whether the cluster can migrate.
func (c Config) RefusalReason() string {
	switch pl := c.Plan; {
	case pl.Refused != nil:
		return strings.Join(append([]string{"no plan: " + pl.Refused.Why}, c.nodesAtRisk()...), "; ")
	case pl.Problem.From == cluster.None && pl.Problem.To == cluster.Hybrid:
		return "the cluster already uses None, and a rollback to hybrid cannot be rehearsed"
	}
	return ""
}
