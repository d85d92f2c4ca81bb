package drift

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
)

// Unexpected returns those changes of a migration's own preview that open, remove or reduce something, and that not every migration makes.
// It is all that can be told without a baseline. It also finds the settings that a launch template loses, which kOps lists only if it
// writes a new version for another reason.
func (c Cluster) Unexpected(migration preview.Result) (unexpected []Change) {
	newBalancer := slices.ContainsFunc(migration.Resources, func(r preview.Resource) bool {
		return r.Action == preview.Create && r.Type == kops.NetworkBalancerTask
	})

	all := c.Changes(migration)
	for _, change := range all {
		r, f := change.Resource, change.Field
		switch {
		case f.Unreadable, change.AddonEdit != nil:
		case !change.Blocks(), change.Effect == Unclassified, f.Text != nil, slices.Contains(balancerTasks, r.Type):
			continue
		case closesGossipPorts(change), c.isOnlyLeasesRule(change.MayDelete(all)):
			continue
		case r.Action == preview.Create:
			if !admitsNewClients(r, newBalancer) && !change.WritesKey() && !change.CreatesVolume() {
				continue
			}
		case newBalancer && f.Name == "LoadBalancers" && !c.detachesOtherBalancer(f):
			continue
		case newBalancer && len(c.groupsOfBalancerIn(change)) > 0:
			change.Text = c.describeGroupsOfBalancer(change)
			change.OfMigration = true
			if change.Text == "" {
				continue
			}
		}
		unexpected = append(unexpected, change)
	}

	return unexpected
}

// admitsNewClients reports whether a created resource is a rule that opens an existing security group to addresses that it does not
// admit today.
func admitsNewClients(created preview.Resource, newBalancer bool) bool {
	rule := ruleOf(created)
	if created.Type != ruleTask || rule.source == "" || rule.egress || rule.groupID == "" {
		return false
	}

	// An NLB keeps the clients' addresses, so the control plane has to admit them.
	isForNewBalancer := newBalancer && rule.ports != "22" && !strings.HasPrefix(rule.group, "api-elb.")
	return !isForNewBalancer
}

// Beside returns the unexpected changes of a migration that its baseline lacks. Those are the migration's own, except for what was
// changed by hand and what no preview lists by itself: a setting that was added, or an edit of an add-on.
func Beside(baseline, unexpected []Change) (rest []Change) {
	for _, c := range unexpected {
		if !slices.ContainsFunc(baseline, c.HasSameSubject) {
			c.OfMigration = c.Field.New != preview.Unset && c.AddonEdit == nil
			rest = append(rest, c)
		}
	}
	return rest
}

// balancerTasks are the resources to which a migration adds kops-controller's port, or which it replaces.
var balancerTasks = []string{kops.ClassicBalancerTask, kops.NetworkBalancerTask, "NetworkLoadBalancerListener", "TargetGroup"}

// detachesOtherBalancer reports whether an Auto Scaling group loses a Classic Load Balancer that is not the API's.
func (c Cluster) detachesOtherBalancer(f preview.Field) bool {
	lost, _ := f.Diff()
	return slices.ContainsFunc(lost, func(i preview.Item) bool { return !strings.HasPrefix(i.String(), "api") })
}

// gossipPorts matches ports of gossip as GCE's firewall rules list them, and as OpenStack's rules begin.
var gossipPorts = func() *regexp.Regexp {
	port := fmt.Sprintf("(%d|%d|%d|%d)", kops.DNSControllerMemberlistPort, kops.DNSControllerWeavePort, kops.ProtokubeWeavePort, kops.ProtokubeMemberlistPort)
	return regexp.MustCompile(`^(tcp:|udp:|port=)` + port + `(-` + port + `)?( |$)`)
}()

// closesGossipPorts reports whether a change only closes ports of gossip, which is a purpose of the migration.
func closesGossipPorts(c Change) bool {
	if c.Resource.Action == preview.Delete {
		return c.Resource.Type == ruleTask && gossipPorts.MatchString(c.Resource.Name)
	}

	lost, gained := c.Field.Diff()
	if c.Resource.Type != "FirewallRule" || len(gained) > 0 {
		return false
	}

	for _, ports := range lost {
		if !gossipPorts.MatchString(ports.Value) {
			return false
		}
	}
	return true
}

// Needed returns the types of resources of which a migration changes some for its own sake, so that no lifecycle override may leave them
// alone. overridden are the types that the previews have left alone. On AWS, only the creation of a load balancer needs kOps for more than
// what nodes boot from; Muster adds a port to an existing one itself.
func (c Cluster) Needed(migration, baseline preview.Result, createsBalancer bool, overridden []string) (types []string) {
	onAWS := c.provider() == "aws"
	if onAWS && !createsBalancer {
		return nil
	}

	listed := func(p preview.Result) []Change {
		p.Resources = slices.Concat(p.Resources, p.Withheld)
		return c.Changes(p)
	}

	earlier := listed(baseline)
	for _, change := range listed(migration) {
		r := change.Resource
		isEarlier := slices.ContainsFunc(earlier, func(e Change) bool { return e.HasSameSubject(change) && e.Field.Equal(change.Field) })
		isOfMigration := !isEarlier && change.Effect != Neutral && change.AddonEdit == nil
		isForNewBalancer := r.AffectsControlPlaneAccess() && r.Type != kops.ClassicBalancerTask
		if isOfMigration && kops.CanLeaveAlone(r.Type) && (!onAWS || isForNewBalancer) {
			types = lists.Union(types, []string{r.Type})
		}
	}

	if migration.Uncreated > baseline.Uncreated { // kOps does not say of which type
		ofNewBalancer := []string{kops.NetworkBalancerTask, "NetworkLoadBalancerListener", "TargetGroup", ruleTask}
		for _, task := range overridden {
			if !onAWS || slices.Contains(ofNewBalancer, task) {
				types = lists.Union(types, []string{task})
			}
		}
	}

	return types
}
