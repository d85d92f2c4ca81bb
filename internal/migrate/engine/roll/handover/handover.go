// Package handover replaces a control-plane node by a successor that is launched first. The successor boots while the old instance serves.
// It cannot become a Node, because the old instance has the etcd volumes.
//
// A [Handover] replaces the only node. The sign that the successor waits for nothing but the volumes is that its API server starts. Only
// then is the old instance terminated. [Early] replaces one of several. The others serve meanwhile, so the old instance goes as soon as
// it is drained, and its volumes are free before the successor looks for them.
//
// # Invariants
//
//   - The old instance is terminated only in Complete, and only while exactly one successor runs, which has no etcd volume: any that it
//     could get meanwhile is not the one in use. The successor of the only node has also shown that sign.
//   - The load balancer sends nothing to a successor whose API server accepts connections and answers none. Where a health check ensures
//     that, the successor stays registered, since registering it again would take minutes.
//   - A handover can be killed at any time. Settle then leaves one instance, in a group of its original size.
package handover

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan/outage"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
	"github.com/muster-dev/muster/internal/timing"
)

// Group is the instance group of one control-plane node.
type Group struct {
	Name string
	// Enlarged is true from [Cloud.Enlarge] until [Cloud.Shrink].
	Enlarged bool
	// Instances include those that are shutting down.
	Instances []Instance
}

// Instance is an instance of the group.
type Instance struct {
	ID       string
	Addr     netip.Addr // zero until it has one
	Launched time.Time  // zero if unknown
	// Running is also true while it starts.
	Running, Outdated bool
	// Serving is true if the load balancer finds its API server healthy.
	Serving bool
}

// Cloud observes and changes the group. Its methods are idempotent, and have deadlines of their own.
type Cloud interface {
	Observe(ctx context.Context) (Group, error)
	// EtcdVolumes returns the IDs of the etcd volumes that are attached to an instance.
	EtcdVolumes(ctx context.Context, id string) ([]string, error)
	// Enlarge makes the group launch one instance more, and Shrink restores its size.
	Enlarge(ctx context.Context) error
	Shrink(ctx context.Context) error
	// Retire terminates an instance, for which the group launches no other.
	Retire(ctx context.Context, id string) error
	// LaunchFailure returns why the group's latest launch has failed; empty if it has not. Each failure has another text.
	LaunchFailure(ctx context.Context) (string, error)
	// TightenHealthCheck makes an API server without etcd fail the load balancer's health check, until RestoreHealthCheck.
	TightenHealthCheck(ctx context.Context) error
	RestoreHealthCheck(ctx context.Context) error
	// Withhold keeps requests from an instance. It reports whether it has had to deregister it from a target group of the API.
	Withhold(ctx context.Context, id string) (deregistered bool, _ error)
	// Register undoes that.
	Register(ctx context.Context, id string) error
}

// Stage is how far an instance has booted.
type Stage int

// The stages.
const (
	NodeupRuns Stage = iota
	KubeletRuns
	APIServerStarted
)

// Prober watches an instance boot.
type Prober interface {
	// Stage returns the furthest stage that a node has seen of the instance with an address.
	Stage(ctx context.Context, node string, addr netip.Addr) (Stage, error)
	// Stop removes what Stage has left in the cluster.
	Stop(ctx context.Context) error
}

// ErrCannotWatch is the error of a [Prober] for which waiting does not help.
var ErrCannotWatch = errors.New("the successor cannot be watched")

// Config configures a handover. All fields are required.
type Config struct {
	// CheckLock fails unless this process may change the cluster. It is called before each termination.
	CheckLock func(context.Context) error
	// Discarding records that a successor which has never served is about to be terminated. Only Settle calls it.
	Discarding func(id, reason string) error
	Log        func(line string)
	// Interval is the time between two observations of the cloud.
	Interval time.Duration
	// BootTimeout bounds the wait for a successor.
	BootTimeout time.Duration
}

// Handover is the replacement of the only node. It is not safe for concurrent use.
type Handover struct {
	succession
	prober Prober
	// started is when the successor's API server was first seen; zero until then.
	started time.Time
	// deregistered is true once the successor has been taken out of a target group of the API.
	deregistered bool
}

// New returns a handover. It makes no API calls.
func New(cloud Cloud, prober Prober, c Config) *Handover {
	return &Handover{Config: c, cloud: cloud, prober: prober}
}

// probeInterval is short, because the successor's back-off grows from the first start of its API server.
const probeInterval = time.Second

// slowBoot is the time after which a boot is worth a look. Muster removes an instance that does not boot, and its logs with it.
const slowBoot = 4 * time.Minute

// Launch launches the successor of an instance that runs a Node, and returns when its API server has started. The caller has called
// [Handover.Settle].
func (h *Handover) Launch(ctx context.Context, old, node string) error {
	if err := h.enlargeGroup(ctx); err != nil {
		return err
	}
	if err := h.cloud.TightenHealthCheck(ctx); err != nil { // the successor is then deregistered
		h.Log(humanize.Line(err.Error()))
	}
	defer h.stopProbing(ctx)
	var observed time.Time
	began, pending, logged := time.Now(), "no instance has been launched", ""
	for time.Since(began) < h.BootTimeout {
		var err error
		if time.Since(observed) >= h.Interval {
			err, observed = h.followLaunch(ctx, old), time.Now()
		}
		if err == nil && h.successor.Addr.IsValid() {
			var stage Stage
			if stage, err = h.prober.Stage(ctx, node, h.successor.Addr); stage == APIServerStarted {
				h.started = time.Now()
				h.Log(fmt.Sprintf("%s has booted in %s, and waits only for the etcd volumes", h.successor.ID, humanize.Duration(time.Since(began).Round(time.Second))))
				return nil
			}
			pending = fmt.Sprintf(stageProblems[stage], h.successor.ID)
		}
		if _, final := errors.AsType[*BootError](err); final || retry.IsPermanent(err) {
			return err
		}
		if errors.Is(err, ErrCannotWatch) {
			return &BootError{why: err.Error()}
		}
		if err != nil {
			pending = humanize.Line(err.Error())
		}
		if pending != logged && time.Since(began) >= min(slowBoot, h.BootTimeout/2) {
			h.Log("waiting: " + pending)
			logged = pending
		}
		if err := timing.Sleep(ctx, probeInterval); err != nil {
			return err
		}
	}
	return &BootError{why: fmt.Sprintf("the successor of %s did not boot within %s: %s", old, humanize.Duration(h.BootTimeout), pending)}
}

// stageProblems describe an instance that stays at a stage.
var stageProblems = map[Stage]string{
	NodeupRuns:  "nodeup has not finished on %s (while it runs, see journalctl -u kops-configuration)",
	KubeletRuns: "the kubelet of %s has not started the API server (while it runs, see journalctl -u kubelet)",
}

// followLaunch finds the successor and keeps requests from it. Its group registers it with the load balancers at some time after the launch.
// It returns a [*BootError] if waiting cannot help.
func (h *Handover) followLaunch(ctx context.Context, old string) error {
	if err := h.findSuccessor(ctx, old); err != nil || h.successor.ID == "" {
		return err
	}

	deregistered, err := h.cloud.Withhold(ctx, h.successor.ID)
	if deregistered && !h.deregistered {
		h.deregistered = true
		h.Log(fmt.Sprintf("warning: no health check keeps requests from %s, so it is deregistered while it boots; registering it again can take up to %s, "+
			"and the API is down meanwhile", h.successor.ID, humanize.Duration(outage.MaxRegistration)))
	}
	return err
}

func (h *Handover) stopProbing(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	if err := h.prober.Stop(ctx); err != nil {
		h.Log("could not remove the probe of the successor: " + humanize.Line(err.Error()))
	}
}

// Complete terminates the old instance. From its second change on, the API returns even if this process dies.
func (h *Handover) Complete(ctx context.Context, old string) error {
	if h.started.IsZero() {
		return &BootError{why: "the successor of " + old + " no longer runs"}
	}
	if err := h.checkSuccessor(ctx, old); err != nil {
		return err
	}
	if err := h.cloud.Register(ctx, h.successor.ID); err != nil {
		return err
	}
	if err := h.retire(ctx, old); err != nil {
		return err
	}
	return h.restoreGroup(ctx)
}

// restoreGroup restores the health check first, since only an enlarged group shows a later process that something is left to undo.
func (h *Handover) restoreGroup(ctx context.Context) error {
	if err := h.cloud.RestoreHealthCheck(ctx); err != nil {
		return err
	}
	return h.cloud.Shrink(ctx)
}

// Settle ends a handover that has failed or was interrupted, and otherwise does nothing. It does not need the API. While the old
// instance runs, it has the volumes, and the successor is removed. Afterwards the handover is completed.
func (h *Handover) Settle(ctx context.Context) error {
	booted, started := h.successor.ID, h.started
	*h = *New(h.cloud, h.prober, h.Config)

	g, err := h.cloud.Observe(ctx)
	if err != nil || !g.Enlarged {
		return err
	}
	if kept, found := g.InstanceToKeep(); found {
		if err := h.cloud.Register(ctx, kept.ID); err != nil {
			return err
		}
	}

	remarks := map[string]string{}
	if waited := time.Since(started); !started.IsZero() && waited > outage.MaxWait-outage.AddonDrain {
		remarks[booted] = "; its back-off has grown for " + humanize.Duration(waited.Round(time.Second)) + ", and would prolong the outage"
	}
	if err := h.removeSurplus(ctx, g, remarks); err != nil {
		return err
	}

	return h.restoreGroup(ctx)
}
