package plan

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
)

// Limit returns the plan's --max-away, for [limit.Resolve]; zero means the spec's rollingUpdate.
//
// A plan without maxAwayBySpec has maxAway: 1 if no limit was given. Such a plan says "1 at a time" and its fleet counted on that,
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

// SetLimit records --max-away and the rollingUpdate of the problem's worker groups.
func (p *Problem) SetLimit(c *cluster.Cluster, o Options) {
	policies := make(map[string]limit.Policy, len(c.Groups))
	for _, g := range c.GroupsOf(cluster.RoleNode) {
		var err error
		if policies[g.Name], err = limit.PolicyOf(g); err != nil {
			p.Blocked = append(p.Blocked, err.Error()+"; use a value such as 3 or 10%")
		}
	}
	for i, g := range p.Groups {
		if g.Role == cluster.RoleNode {
			p.Groups[i].RollingUpdate = policies[g.Name].Budget(g.Size(), p.Cloud == cluster.AWS)
			p.Groups[i].RollingUpdate.Together = p.Groups[i].RollingUpdate.Together && !o.KeepsKopsLimit
		}
	}

	p.setMaxAway(o.MaxAway)
}

func (p *Problem) setMaxAway(maxAway limit.Amount) {
	p.MaxAway, p.MaxAwayBySpec = limit.Resolve(maxAway, p.workerGroupSizesAndBudgets()).MostAway(), maxAway.IsZero()

	p.MaxAwayPercent = 0
	if maxAway.Percent {
		p.MaxAwayPercent = maxAway.N
	}
}

// LaunchesTogether reports whether the plan has said that a group's successors are launched together, unless --max-away sets a limit.
func (p Problem) LaunchesTogether(group string) bool {
	return slices.ContainsFunc(p.Groups, func(g Group) bool { return g.Name == group && g.RollingUpdate.Together })
}

func (p *Problem) workerGroupSizesAndBudgets() (groups []limit.Group) {
	for _, g := range p.GroupsWithRole(cluster.RoleNode) {
		groups = append(groups, limit.Group{Name: g.Name, Size: g.Size(), Spec: g.RollingUpdate})
	}
	return groups
}

// roller identifies what replaces a plan's workers. Only Muster honors --max-away.
type roller int

const (
	byMuster        roller = iota
	byRollingUpdate        // the operator runs kops rolling-update
	byOperator             // with the plan's commands, one machine after the other
	byLab
)

func (p *Problem) whoReplacesWorkers() roller {
	switch {
	case p.Via == Lab:
		return byLab
	case p.Via == Terraform && kops.On(p.Cloud).Applied == kops.Kept:
		return byRollingUpdate
	case p.Via == Terraform || p.WhyManual() != "":
		return byOperator
	}
	return byMuster
}

// MusterReplacesWorkers reports whether Muster itself replaces the workers, and so checks each new one.
func (p *Problem) MusterReplacesWorkers() bool { return p.whoReplacesWorkers() == byMuster }

// limits returns how many workers may be replaced at once when the plan runs, if the groups keep their sizes.
func (p *Problem) limits() limit.Limits {
	maxAway, groups := limit.Amount{N: 1}, p.workerGroupSizesAndBudgets()
	switch p.whoReplacesWorkers() {
	case byMuster:
		maxAway = p.Limit()
	case byRollingUpdate:
		maxAway = limit.Amount{}
		for n := range groups {
			groups[n].Spec.Together = false
		}
	case byOperator, byLab:
	}

	limits := limit.Resolve(maxAway, groups)
	if p.MusterReplacesWorkers() {
		for _, g := range p.GroupsWithRole(cluster.RoleNode) {
			limits.Groups[g.Name] = limits.Groups[g.Name].WithRoom(g.Room)
		}
	}

	return limits
}

// MaxWorkersAway returns how many workers are replaced at once at most, if the groups keep their sizes.
func (p Problem) MaxWorkersAway() int {
	most := p.limits().MostAway()
	if p.LaunchesAnyTogether() {
		return min(most, p.workerCount()) // an empty group has a budget too
	}
	return most
}

// describePace says how many workers are replaced at once, for a step's title: "up to 3 at a time".
func (p *Problem) describePace() string {
	if n := p.MaxWorkersAway(); n > 1 {
		return "up to " + humanize.Thousands(n) + " at a time"
	}
	return "1 at a time"
}

// DescribeLimit says how many workers are replaced at once, and where that number comes from.
func (p *Problem) DescribeLimit() string {
	maxAway, most := p.Limit(), humanize.Count(p.MaxWorkersAway(), "worker")+" at a time"
	var text string
	switch p.whoReplacesWorkers() {
	case byLab:
		text = "a lab replaces " + most
	case byOperator:
		text = "the plan's commands replace " + most
	case byRollingUpdate:
		return "kops rolling-update replaces " + most + " at most, one instance group after the other, by the spec's rollingUpdate; " + p.describeLimitWithTerraform()
	case byMuster:
		most = "Muster replaces " + most + " across all instance groups, "
		switch {
		case p.LaunchesAnyTogether():
			return p.describeLaunchingTogether()
		case maxAway.IsZero():
			return most + "by the spec's rollingUpdate; --max-away overrides it"
		case maxAway.Percent:
			return most + fmt.Sprintf("by --max-away %s of %s", maxAway, humanize.Count(p.workerCount(), "worker"))
		}
		return most + "by --max-away"
	}
	if !maxAway.IsZero() {
		text += "; --max-away does not apply"
	}
	return text
}

// describeLimitWithTerraform says what applies if Muster runs Terraform, and replaces the workers itself.
func (p *Problem) describeLimitWithTerraform() string {
	if p.Cloud != cluster.AWS {
		return "--max-away does not apply"
	}

	byMuster := p.ReplacedByMuster()
	if byMuster.LaunchesAnyTogether() {
		return "with reconcile --terraform, " + byMuster.describeLaunchingTogether()
	}
	return fmt.Sprintf("with reconcile --terraform, Muster replaces %d at a time across all instance groups", byMuster.MaxWorkersAway())
}

// minutesPerControlPlaneNode is the planning figure for draining, replacing and verifying one control-plane node.
func (p *Problem) minutesPerControlPlaneNode() int {
	if p.LaunchesSuccessorsEarly() {
		return 4 // the drain passes while the successor boots, and both while the load balancer registers that
	}

	minutes := 10 + p.healthCheckMinutes()
	if p.controlPlaneNodeCount() > 1 && p.Via != Lab && p.HasServingClassic() {
		minutes += 5 // kOps has it drain connections for 300 s (v1.36.2:pkg/model/awsmodel/api_loadbalancer.go:281)
	}
	return minutes
}

func (p *Problem) healthCheckMinutes() int {
	return int(kops.On(p.Cloud).HealthCheckDelay / time.Minute)
}

// rollMinutes estimates the time to replace the workers of some classes: the canaries, and the rest.
func (p *Problem) rollMinutes(old Classes) (canaries, rest int) {
	perBatch := limit.PerWorker
	if p.MusterReplacesWorkers() {
		perBatch += limit.Successors
	}

	first, others := p.countBatches(old)
	firstWaits, otherWaits := p.splitTrafficWaits(first, others)
	minutes := func(batches, waits int) int {
		return wholeMinutes(time.Duration(batches)*perBatch + time.Duration(waits)*limit.TrafficWait)
	}

	if !p.MusterReplacesWorkers() || first+others == 0 {
		return minutes(first, firstWaits), minutes(others, otherWaits)
	}

	soak := wholeMinutes(p.timeForSoak())
	if !p.launchesAllTogether() {
		return minutes(first, firstWaits), minutes(others, otherWaits) + soak
	}

	// The canaries' old nodes are drained with the others.
	return first * wholeMinutes(limit.Boot), minutes(max(others, 1), otherWaits) + soak + p.workerCount()/limit.WorkersPerMinute
}

func wholeMinutes(d time.Duration) int { return int(d.Round(time.Minute) / time.Minute) }

func (p *Problem) launchesAllTogether() bool {
	hasLimit := func(b limit.Budget) bool { return !b.Together }
	return !slices.ContainsFunc(slices.Collect(maps.Values(p.limits().Groups)), hasLimit)
}

// timeForSoak returns what the soak adds to the replacement of the workers.
func (p *Problem) timeForSoak() time.Duration {
	switch soak := p.Soak(); {
	case soak == 0:
		return 0
	case !p.launchesAllTogether():
		return soak / 2 // the rest passes while workers are replaced
	case p.workerCount() <= limit.PilotsFitOnCanary:
		return max(soak-limit.Boot, 0) + limit.SecondHalf // it begins while the other successors boot
	default:
		return soak + limit.SecondHalf
	}
}

// splitTrafficWaits returns how many of the canaries' batches, and of the others, wait for a load balancer. The last target moves late.
func (p *Problem) splitTrafficWaits(first, others int) (firstWaits, otherWaits int) {
	if !p.MusterReplacesWorkers() {
		return 0, 0
	}

	otherWaits = min(p.TrafficWaits, others)
	return min(p.TrafficWaits-otherWaits, first), otherWaits
}

// describeTrafficWaits continues the reason of a step whose estimate includes some waits for load balancers.
func describeTrafficWaits(waits int) string {
	if waits == 0 {
		return ""
	}
	return "; its estimate includes " + humanize.Minutes(waits*int(limit.TrafficWait/time.Minute)) + " for the load balancers of applications to use new workers"
}

// countBatches returns in how many batches the workers of some classes are replaced: the canaries, and the rest.
func (p *Problem) countBatches(old Classes) (canaries, rest int) {
	var groups []limit.Progress
	for _, g := range p.GroupsWithRole(cluster.RoleNode) {
		n := 0
		for c := range old.Each {
			n += g.Live[p.NameOf(c)]
		}
		groups = append(groups, limit.Progress{Name: g.Name, Old: n, New: g.Size() - n})
	}
	together := max(len(groups), 1)
	if p.whoReplacesWorkers() == byRollingUpdate {
		together = 1
	}
	limits := p.limits()
	for some := range slices.Chunk(groups, together) {
		first, others := limit.Estimate(limits, some, limit.PerWorker)
		canaries, rest = canaries+int(first/limit.PerWorker), rest+int(others/limit.PerWorker)
	}
	return canaries, rest
}
