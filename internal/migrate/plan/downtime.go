package plan

import (
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan/outage"
)

// Downtime is API downtime that a step causes and that no order of steps avoids. The zero value means none.
type Downtime struct {
	Cause DowntimeCause `json:"cause"`
	// Minutes estimates how long it lasts, for each control-plane node that causes it.
	Minutes int `json:"minutes"`
	// SchedulingMinutes estimates how long no pod is scheduled, counted from the same moment. It is 0 if scheduling goes on.
	SchedulingMinutes int `json:"schedulingMinutes,omitempty"`
	// ExternalOnly means that only external clients lose the API, and nodes keep it.
	ExternalOnly bool `json:"externalOnly,omitempty"`
	// Description says who loses the API, why and for how long.
	Description string `json:"description"`
}

// DowntimeCause identifies the cause of a [Downtime].
type DowntimeCause string

// The causes of downtime. Plan files and journals store their text.
const (
	// SingleControlPlaneNode: the only API server and etcd member is replaced.
	SingleControlPlaneNode DowntimeCause = "single-control-plane-node"
	// ClassicLoadBalancer: kOps empties the Classic Load Balancer before the NLB has targets. Only stored plans have it.
	ClassicLoadBalancer DowntimeCause = "classic-load-balancer"
	// NoDeregistration: a control-plane node is deleted while the load balancer or workers still send connections to it.
	NoDeregistration DowntimeCause = "no-deregistration"
	// NoLoadBalancer: a kubeconfig names the address of one control-plane node, and that node is replaced.
	NoLoadBalancer DowntimeCause = "no-load-balancer"
)

// IsZero reports whether there is no downtime.
func (d Downtime) IsZero() bool { return d == Downtime{} }

// controlPlaneBootMinutes estimates the time from terminating a control-plane node until its replacement serves the API.
const controlPlaneBootMinutes = 5

// Downtime returns the API downtime of a step, in a migration or in a rollback. It follows from the problem alone, so it also
// applies to plans of releases that did not store [Planned.Downtime].
func (p Problem) Downtime(stepID StepID) Downtime {
	switch {
	case stepID.CreatesLoadBalancer() && p.emptiesClassic:
		return emptiedClassicDowntime
	case stepID.Replaces() == cluster.RoleControlPlane:
		return p.controlPlaneReplacementDowntime()
	}
	return Downtime{}
}

func (p *Problem) controlPlaneReplacementDowntime() Downtime {
	hasLoadBalancer := func(s Start) bool { return s.State.NLBExists || s.State.ClassicLBExists }
	switch {
	case p.LaunchesSuccessorFirst():
		return p.handoverDowntime()
	case p.controlPlaneNodeCount() == 1:
		return p.bootDowntime()
	case p.Via == Lab:
		return Downtime{}
	case p.ClientsUseNodes, p.Endpoints == Addresses && !slices.ContainsFunc(p.Starts, hasLoadBalancer):
		return Downtime{Cause: NoLoadBalancer, Minutes: controlPlaneBootMinutes, ExternalOnly: true, Description: fmt.Sprintf(
			"about %d min for kubectl and CI, while the control-plane node that their kubeconfig names is replaced; nodes are not affected", controlPlaneBootMinutes)}
	case p.Cloud == cluster.AWS || p.Cloud == "":
		return Downtime{} // each node is deregistered first
	case kops.On(p.Cloud).DirectConfigServer:
		return Downtime{Cause: NoDeregistration, Minutes: controlPlaneBootMinutes, Description: fmt.Sprintf(
			"some requests fail or are slow for about %d min after each control-plane node is deleted, because workers keep trying its address until its successor is ready",
			controlPlaneBootMinutes)}
	}
	// Health checks fail after 3 × 60 s on DigitalOcean (v1.36.2:upup/pkg/fi/cloudup/dotasks/loadbalancer.go:151) and 4 × 15 s on
	// Azure (pkg/model/azuremodel/api_loadbalancer.go:69).
	minutes := 1
	if p.Cloud == cluster.DigitalOcean {
		minutes = 3
	}
	return Downtime{Cause: NoDeregistration, Minutes: minutes, Description: fmt.Sprintf(
		"some requests fail for about %d min after each control-plane node is deleted, because the load balancer keeps sending to it until its health checks fail", minutes)}
}

// LaunchesSuccessorFirst reports whether Muster launches the successor of the only control-plane node while that still serves.
func (p *Problem) LaunchesSuccessorFirst() bool {
	return p.Via != Lab && p.Cloud == cluster.AWS && p.controlPlaneNodeCount() == 1 && len(p.GroupsWithRole(cluster.RoleControlPlane)) == 1
}

// LaunchesSuccessorsEarly reports whether Muster tries to launch the successor of each of several control-plane nodes before its drain. That
// needs a group for each node, and a Network Load Balancer alone in front of them.
func (p *Problem) LaunchesSuccessorsEarly() bool {
	nodes := p.controlPlaneNodeCount()
	hasGroupEach := nodes > 1 && len(p.GroupsWithRole(cluster.RoleControlPlane)) == nodes

	return p.Via != Lab && p.Cloud == cluster.AWS && hasGroupEach && p.Endpoints != Addresses && !p.HasServingClassic()
}

// The estimates of a handover, with each limit of the kubelet's back-off.
var (
	defaultHandover = sync.OnceValue(func() outage.Estimate { return outage.Expected(outage.DefaultMaxBackOff) })
	shortHandover   = sync.OnceValue(func() outage.Estimate { return outage.Expected(outage.ShortMaxBackOff) })
)

func (p *Problem) handoverDowntime() Downtime {
	expected := defaultHandover()
	if p.ShortBackOff {
		expected = shortHandover()
	}

	d := Downtime{
		Cause:   SingleControlPlaneNode,
		Minutes: int(math.Round(expected.LongestAPI.Minutes())), SchedulingMinutes: int(math.Ceil(expected.Scheduling.Minutes())),
	}
	d.Description = fmt.Sprintf("about %.0f to %d min, more if the only control-plane node is slow to shut down. "+
		"Pods on workers keep running, but no pod is scheduled for up to %d min%s",
		expected.ShortestAPI.Minutes(), d.Minutes, d.SchedulingMinutes, p.describeControlPlaneAddons())
	if p.Via == Terraform {
		d.Description += fmt.Sprintf(". The API is down for about %d min if you replace the node yourself, and %s", controlPlaneBootMinutes, describeUnreadyWorkers())
	}

	return d
}

// bootDowntime is that of the only control-plane node, if its successor is launched after it is gone. Its scheduler then starts with its
// API server, and has no back-off to wait for.
func (p *Problem) bootDowntime() Downtime {
	d := Downtime{Cause: SingleControlPlaneNode, Minutes: controlPlaneBootMinutes + p.healthCheckMinutes()}
	d.Description = fmt.Sprintf("about %d min, while the only control-plane node is replaced; pods on workers keep running", d.Minutes)
	if p.Via == Lab {
		return d
	}

	d.SchedulingMinutes = d.Minutes
	d.Description += ", but " + describeUnreadyWorkers() + ". No pod is scheduled without the API" + p.describeControlPlaneAddons()

	return d
}

// describeControlPlaneAddons continues a sentence about the time without scheduling. It has to fit on the screen of an approval.
func (p *Problem) describeControlPlaneAddons() string {
	const mostCharacters = 130

	names := p.ControlPlaneAddons
	if len(names) == 0 {
		return ""
	}

	list := names[0]
	for n, name := range names[1:] {
		if len(list)+len(name) > mostCharacters {
			list += ", and " + humanize.Thousands(len(names)-1-n) + " more"
			break
		}
		list += ", " + name
	}

	return ". Until then, these have no node: " + list
}

func describeUnreadyWorkers() string {
	return fmt.Sprintf("workers can be NotReady and Services fail until %.0f min after the API is back", outage.WorkersRecover.Minutes())
}

// announceDowntime returns a line for each step that causes downtime.
func (p *Problem) announceDowntime(steps []Step) (lines []string) {
	for i, t := range steps {
		if d := p.Downtime(t.ID); !d.IsZero() {
			lines = append(lines, fmt.Sprintf("step %d: %s", i+1, d.Description))
		}
	}
	return lines
}
