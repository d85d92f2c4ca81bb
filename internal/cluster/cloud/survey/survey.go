// Package survey assembles the providers' observations: it reads the parts of a cluster concurrently, turns failures into
// gaps, and groups tagged machines on clouds without instance groups.
//
// It calls no cloud; the providers do. Invariants: a failure is always a gap, never an empty result; of user-data only the
// hash and the boot configuration are kept.
package survey

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/rest"
)

// Deadline is the timeout of an observation if the caller's context has no deadline.
const Deadline = 2 * time.Minute

// maxParallel bounds concurrent calls of [Each]: fast enough for a thousand machines, below every vendor's rate limit.
const maxParallel = 8

// Survey is an observation in progress. Its methods are safe for concurrent use.
type Survey struct {
	cluster string
	cloud   cluster.Cloud
	log     *rest.Log

	mu   sync.Mutex
	gaps []cloud.Gap // under mu
}

// Begin starts an observation of the named cluster's cloud resources. It returns the collector of failed reads, and the
// context for API calls, which records them and has a deadline. The caller cancels it when done.
func Begin(ctx context.Context, name string, c cluster.Cloud) (*Survey, context.Context, context.CancelFunc) {
	ctx, log := rest.WithLog(ctx)
	ctx, cancel := WithDeadline(ctx)
	return &Survey{cluster: name, cloud: c, log: log}, ctx, cancel
}

// WithDeadline returns ctx with a timeout of [Deadline], unless it has a deadline.
func WithDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, Deadline)
}

// Part is one part of an observation. Observe stores its result in a variable of the caller, which may be read after
// [Survey.Observe].
type Part struct {
	What    string
	Observe func(context.Context) error
}

// Into returns a task for [Survey.Observe] that stores read's value in result, even on error; what names the data read.
func Into[T any](result *T, what string, read func(context.Context) (T, error)) Part {
	return Part{What: what, Observe: func(ctx context.Context) (err error) {
		*result, err = read(ctx)
		return err
	}}
}

// Observe runs the cloud reads in parts concurrently, waits, and records each failure in s. It returns an error only if
// all fail: that of the first.
func (s *Survey) Observe(ctx context.Context, parts ...Part) error {
	errs := make([]error, len(parts))
	var wg sync.WaitGroup
	for i, p := range parts {
		wg.Go(func() { errs[i] = p.Observe(ctx) })
	}
	wg.Wait()
	if len(parts) > 0 && !slices.Contains(errs, nil) {
		return errs[0] // the first part matters most
	}
	for i, err := range errs {
		if err != nil {
			s.Gap(parts[i].What, "", err.Error())
		}
	}
	return nil
}

// Gap records what could not be observed and why.
func (s *Survey) Gap(what, subject, why string) {
	s.addGap(cloud.Gap{What: what, Subject: subject, Why: why})
}

// addGap records a part of the cluster that could not be observed.
func (s *Survey) addGap(g cloud.Gap) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gaps = append(s.gaps, g)
}

// Missing reports whether reading the kind of resource named by what failed as a whole, not just for one resource.
func (s *Survey) Missing(what string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.gaps, func(g cloud.Gap) bool { return g.What == what && g.Subject == "" })
}

// Finish adds the cluster's name, the API calls, the failed reads and implied network rules to o, and sorts it.
func (s *Survey) Finish(o cloud.Observation) *cloud.Observation {
	s.mu.Lock()
	defer s.mu.Unlock()
	o.Cluster, o.Cloud, o.Calls = s.cluster, s.cloud, s.log.Calls()
	for _, lb := range o.LoadBalancers {
		if len(Addrs(lb.Addresses)) == 0 {
			s.gaps = append(s.gaps, cloud.Gap{What: cloud.GapAddresses, Subject: lb.Name, Why: "the load balancer has no IP address yet"})
		}
	}
	addRulesForContainedParties(&o)
	o.Gaps = slices.Clone(s.gaps)
	slices.SortFunc(o.Gaps, func(a, b cloud.Gap) int {
		return cmp.Or(strings.Compare(a.What, b.What), strings.Compare(a.Subject, b.Subject), strings.Compare(a.Why, b.Why))
	})
	slices.SortStableFunc(o.Groups, func(a, b cloud.Group) int { return strings.Compare(a.Name, b.Name) })
	slices.SortStableFunc(o.Roles, func(a, b cloud.Role) int { return strings.Compare(a.Name, b.Name) })
	slices.SortStableFunc(o.LoadBalancers, func(a, b cloud.LoadBalancer) int { return strings.Compare(a.Name, b.Name) })
	for i := range o.LoadBalancers {
		lb := &o.LoadBalancers[i]
		lb.Addresses = Addrs(lb.Addresses)
		slices.SortFunc(lb.Listeners, func(a, b cloud.Listener) int { return cmp.Compare(a.Port, b.Port) })
		for _, l := range lb.Listeners {
			slices.SortFunc(l.Targets, func(a, b cloud.Target) int {
				return cmp.Or(strings.Compare(a.ID, b.ID), cmp.Compare(a.Port, b.Port))
			})
		}
	}
	return &o
}

// Each calls do for every item, maxParallel at a time, and waits. The first error cancels the others; do must handle errors
// that should not.
func Each[T any](ctx context.Context, items []T, do func(ctx context.Context, i int, item T) error) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(maxParallel)
	for i, item := range items {
		g.Go(func() error { return do(ctx, i, item) })
	}
	return g.Wait()
}

// Addrs returns the valid addresses of as, sorted and without duplicates.
func Addrs(as []netip.Addr) []netip.Addr {
	out := make([]netip.Addr, 0, len(as))
	for _, a := range as {
		if a.IsValid() {
			out = append(out, a.Unmap())
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return slices.Compact(out)
}

// Addr parses an address; it returns the zero Addr for an invalid one.
func Addr(text string) netip.Addr {
	a, _ := netip.ParseAddr(text)
	return a.Unmap()
}
