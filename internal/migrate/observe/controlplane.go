package observe

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan/outage"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
)

// Diagnostics is what a cloud tells about instances that do not work.
type Diagnostics interface {
	// Console returns the end of an instance's console output.
	Console(ctx context.Context, id string) (string, error)
	// LaunchFailure returns why a group's latest launch has failed; empty if it has not.
	LaunchFailure(ctx context.Context, group string) (string, error)
}

// The part of a console's output that a description has.
const (
	consoleLines = 6
	consoleWidth = 200
)

// DescribeControlPlane describes each running instance of the control plane, and each group that has none. It does not need the API.
// d may be nil.
func (c *Cluster) DescribeControlPlane(ctx context.Context, d Diagnostics) (all []journal.Successor) {
	lb, balanced := c.Cloud.APIBalancer()
	listener, _ := lb.Listener(kops.APIPort)
	volumes, _ := c.EtcdVolumes(ctx) // without them, only the plan says how long to wait
	for _, g := range c.Cloud.Groups {
		if g.Role != cluster.RoleControlPlane {
			continue
		}
		if len(g.Living()) == 0 {
			all = append(all, journal.Successor{Group: g.Name, Why: launchFailure(ctx, d, g.ID)})
		}
		for _, i := range g.Living() {
			s := journal.Successor{Group: g.Name, ID: i.ID, State: i.State, Console: console(ctx, d, i.ID)}
			if t, ok := lists.Find(listener.Targets, func(t cloud.Target) bool { return t.ID == i.ID || t.ID == i.Name }); ok {
				s.Health = string(t.Health)
			} else if balanced {
				s.Health = "not registered"
			}
			if s.Awaits, s.Due = c.waitForVolumes(i, volumes); s.Health == string(cloud.TargetInitial) {
				s.Awaits = cmp.Or(s.Awaits, "the load balancer to register it")
			}
			all = append(all, s)
		}
	}
	return all
}

// waitForVolumes returns the [journal.Successor.Awaits] and [journal.Successor.Due] that follow from the etcd volumes in an instance's zone.
func (c *Cluster) waitForVolumes(i cloud.Instance, volumes []cloud.EtcdVolume) (awaits string, due time.Time) {
	var attached time.Time
	for _, v := range volumes {
		switch {
		case v.Zone != i.Zone:
		case v.Instance == "":
			return "", time.Time{}
		case v.Instance != i.ID && !c.isLiving(v.Instance):
			return v.Instance + " to shut down and release the etcd volumes", time.Time{}
		case v.Instance == i.ID && v.Attached.After(attached):
			attached = v.Attached
		}
	}
	if time.Since(attached) > time.Hour || i.Launched.IsZero() { // it has none, or is no successor
		return "", time.Time{}
	}
	return "", outage.Due(i.Launched, attached).UTC().Truncate(time.Second)
}

func (c *Cluster) isLiving(id string) bool {
	return slices.ContainsFunc(c.Cloud.Groups, func(g cloud.Group) bool {
		return slices.ContainsFunc(g.Living(), func(i cloud.Instance) bool { return i.ID == id })
	})
}

// ControlPlaneWorks reports whether the cloud shows that the API works. That an API server accepts connections does not, so the sign
// is an instance that also has a healthy kops-controller, or a floating IP.
func (c *Cluster) ControlPlaneWorks() bool {
	lb, _ := c.Cloud.APIBalancer()
	isHealthy := func(i cloud.Instance, port int) bool {
		l, _ := lb.Listener(port)
		return slices.ContainsFunc(l.Targets, func(t cloud.Target) bool { return t.ID == i.ID && t.Health == cloud.TargetHealthy })
	}
	working := 0
	for _, g := range c.Cloud.Groups {
		if g.Role == cluster.RoleControlPlane && slices.ContainsFunc(g.Living(), func(i cloud.Instance) bool {
			return isHealthy(i, kops.APIPort) && isHealthy(i, kops.ControllerPort) || len(i.FloatingIPs) > 0
		}) {
			working++
		}
	}
	return working > len(c.Spec.GroupsOf(cluster.RoleControlPlane))/2
}

func launchFailure(ctx context.Context, d Diagnostics, group string) string {
	if d == nil {
		return ""
	}
	why, err := d.LaunchFailure(ctx, group)
	if err != nil {
		why = err.Error()
	}
	return humanize.Line(why)
}

// console returns the last lines of an instance's console output, without secrets.
func console(ctx context.Context, d Diagnostics, id string) (lines []string) {
	if d == nil {
		return nil
	}
	text, err := d.Console(ctx, id)
	if err != nil {
		text = err.Error()
	}
	for line := range strings.Lines(redact.Text(text)) {
		if line = humanize.Clip(humanize.Line(line), consoleWidth); line != "" {
			lines = append(lines, line)
		}
	}
	return lines[max(0, len(lines)-consoleLines):]
}
