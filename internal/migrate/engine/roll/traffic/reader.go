package traffic

import (
	"context"
	"errors"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube"
)

const (
	// servicesLifetime and targetsLifetime are how long an answer is used.
	servicesLifetime = 30 * time.Second
	targetsLifetime  = 10 * time.Second
	// listTimeout bounds the listing of all Services.
	listTimeout = time.Minute
)

// A reader reads Services and targets for all waits of a guard, so that its requests do not grow with their number.
type reader struct {
	Config
	// busy is held during a request, and guards what follows.
	busy chan struct{}

	services []service
	listed   time.Time
	answers  map[string]answer // by the name of the source
	// reported has the lines that were logged.
	reported map[string]bool
}

// An answer has the targets of a source, unless its load balancers cannot be asked.
type answer struct {
	source
	groups  []cloud.TargetGroup
	isKnown bool
	read    time.Time
}

func newReader(c Config) *reader {
	return &reader{Config: c, busy: make(chan struct{}, 1), answers: map[string]answer{}, reported: map[string]bool{}}
}

func (r *reader) lock(ctx context.Context) error {
	select {
	case r.busy <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (r *reader) unlock() { <-r.busy }

func (r *reader) listServices(ctx context.Context) ([]service, error) {
	if err := r.lock(ctx); err != nil {
		return nil, err
	}
	defer r.unlock()

	if time.Since(r.listed) < servicesLifetime {
		return r.services, nil
	}

	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()

	services, err := listServices(ctx, r.API, func() {
		r.reportOnce("Muster is not allowed to list TargetGroupBindings, so it does not wait for the load balancers of Ingresses and Gateways")
	})
	switch {
	case kube.IsDenied(err):
		r.reportOnce("Muster is not allowed to list Services, so it does not wait for their load balancers")
	case err != nil:
		return nil, err
	}

	r.services, r.listed = services, time.Now()
	return services, nil
}

func (r *reader) readTargets(ctx context.Context, from source) (answer, error) {
	if r.Cloud == nil {
		return answer{source: from}, nil
	}

	if err := r.lock(ctx); err != nil {
		return answer{}, err
	}
	defer r.unlock()

	last := r.answers[from.name]
	if time.Since(last.read) < targetsLifetime {
		return last, nil
	}

	a := answer{source: from}
	var err error
	if from.service == nil {
		a.groups, err = r.Cloud.TargetsOfGroup(ctx, from.group)
	} else {
		a.groups, err = r.Cloud.TargetsBehind(ctx, from.service.address)
	}

	switch {
	case err == nil:
		a.isKnown = true
	case errors.Is(err, cloud.ErrDenied):
		r.reportOnce("Muster is not allowed to read the targets of load balancers, so it allows " + humanize.Duration(Registration) + " for a new one")
	case !errors.Is(err, cloud.ErrNotFound):
		return answer{}, err
	}

	a.read = time.Now()
	r.answers[from.name] = a
	return a, nil
}

func (r *reader) reportOnce(line string) {
	if !r.reported[line] {
		r.reported[line] = true
		r.Log(line)
	}
}
