// Package recovery brings the API back in a rollback, once the control plane's launch templates are restored. It terminates the
// instances that the run has launched and that never worked, so that their groups launch restored ones. It needs only the cloud.
//
// An API that does not answer the operator may be working, so that alone is never a reason to terminate anything; see
// [history.victims].
package recovery

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/timing"
)

// API is what asking the API server for etcd's readiness has shown.
type API int

// The answers.
const (
	Unreachable API = iota
	EtcdDown        // an API server answers, and says that it has no etcd
	Ready
)

// Instance is a running instance of the control plane.
type Instance struct {
	ID string
	// Outdated is true if its launch template version differs from the restored one.
	Outdated bool
	// Unproven is true if the run has launched it, and has never seen it work.
	Unproven bool
	// MayServe is false only if the cloud shows that its API server does not accept connections.
	MayServe bool
	// MayYetAnswer is true while it waits for something that ends by itself, such as its registration with the load balancer.
	MayYetAnswer bool
}

// Cluster observes and changes a control plane. Its methods have deadlines of their own.
type Cluster interface {
	API(ctx context.Context) API
	// Instances returns the running instances, while the API is down.
	Instances(ctx context.Context) ([]Instance, error)
	// Terminate records why an instance is terminated, and terminates it. Its group launches another.
	Terminate(ctx context.Context, id, reason string) error
}

// Config configures a recovery. All fields are required.
type Config struct {
	Cluster Cluster
	// Interval is the time between two observations.
	Interval time.Duration
	// Timeout bounds the wait for the API, from the start or from the last termination.
	Timeout time.Duration
}

// minOutage is how long the API must have been down before anything is terminated. It covers an election of etcd's.
const minOutage = 20 * time.Second

// Run returns when the API works, which may be at once. If it does not come back, the error is a [*StuckError].
func Run(ctx context.Context, c Config) error {
	h := history{began: time.Now(), failed: map[string]bool{}, terminated: map[string]bool{}}
	for deadline := h.began.Add(c.Timeout); ; {
		api := c.Cluster.API(ctx)
		if api == Ready {
			return nil
		}
		instances, err := c.Cluster.Instances(ctx)
		if err == nil {
			h.observe(instances)
			for _, i := range h.victims(api, instances) {
				if err := c.Cluster.Terminate(ctx, i.ID, "it was launched during this run, has never worked, and the API is down"); err != nil {
					return err
				}
				h.terminated[i.ID], deadline = true, time.Now().Add(c.Timeout)
			}
		}
		switch {
		case time.Now().Before(deadline):
		case err != nil:
			return fmt.Errorf("the API is down, and the control plane cannot be observed: %w", err)
		default:
			return h.stuck(api, instances, c.Timeout)
		}
		if err := timing.Sleep(ctx, c.Interval); err != nil {
			return err
		}
	}
}

// history is what has been seen since the API was found down.
type history struct {
	began time.Time
	// failed holds the instances that did not serve at least once. An API server without etcd accepts connections for 20 s at a
	// time, so one healthy observation means nothing.
	failed     map[string]bool
	terminated map[string]bool
}

func (h history) observe(instances []Instance) {
	for _, i := range instances {
		h.failed[i.ID] = h.failed[i.ID] || !i.MayServe
	}
}

// serving returns the instances that may have served all the time.
func (h history) serving(instances []Instance) []Instance {
	return slices.DeleteFunc(slices.Clone(instances), func(i Instance) bool { return h.failed[i.ID] })
}

// isDown reports whether the API is known to be down for everybody. Then no instance holds a quorum that anything uses. It is if no
// instance serves, or if only one does, which must be the one that has answered that it has no etcd.
func (h history) isDown(api API, instances []Instance) bool {
	n := len(h.serving(instances))
	return n == 0 || n == 1 && api == EtcdDown
}

// victims returns the instances to terminate. The data of etcd is on volumes that outlive them.
func (h history) victims(api API, instances []Instance) []Instance {
	if time.Since(h.began) < minOutage || !h.isDown(api, instances) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(instances), func(i Instance) bool {
		return !i.Outdated || !i.Unproven || i.MayYetAnswer || !h.failed[i.ID] || h.terminated[i.ID]
	})
}

// StuckError reports that the API did not come back.
type StuckError struct {
	after time.Duration
	// Serving are the instances that may serve, if it is not known that the API is down for everybody.
	Serving []string
	// Outdated are the instances that still have the migration's configuration, and were not terminated since they may have worked.
	Outdated []string
	// Restored are the instances that have the previous configuration, and do not work with it either.
	Restored []string
}

func (h history) stuck(api API, instances []Instance, after time.Duration) *StuckError {
	if !h.isDown(api, instances) {
		return &StuckError{after: after, Serving: lists.Map(h.serving(instances), func(i Instance) string { return i.ID })}
	}
	e := &StuckError{after: after}
	for _, i := range instances {
		switch {
		case h.terminated[i.ID]:
		case i.Outdated:
			e.Outdated = append(e.Outdated, i.ID)
		case i.Unproven:
			e.Restored = append(e.Restored, i.ID)
		}
	}
	return e
}

func (e *StuckError) Error() string {
	what := "the API did not come back within " + humanize.Duration(e.after)
	switch {
	case len(e.Serving) > 0:
		return what + ", although the cloud shows no failure of " + strings.Join(e.Serving, ", ") + ", so nothing was terminated; check this machine's VPN and proxy"
	case len(e.Outdated) > 0:
		return what + ", and Muster terminates no instance that may have worked; " + strings.Join(e.Outdated, ", ") + " still has the migration's configuration"
	}
	return what + ", although the control plane has its previous configuration, so no rollback can help"
}
