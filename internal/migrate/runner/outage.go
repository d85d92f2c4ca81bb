package runner

import (
	"context"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// RefreshOutage replaces what the journal says about the successors by what the cloud shows now. It returns nil if the outage has
// ended, and the outage as it was if the cloud cannot be observed.
func (b Backends) RefreshOutage(ctx context.Context, st store.Store, name string, outage journal.Outage) (*journal.Outage, error) {
	ctx, cancel := context.WithTimeout(ctx, cloudTimeout)
	defer cancel()

	seen, diagnostics, err := b.observeControlPlane(ctx, st, name)
	if err != nil {
		return &outage, err
	}
	if seen.ControlPlaneWorks() {
		return nil, nil
	}

	outage.Observe(seen.DescribeControlPlane(ctx, diagnostics), time.Now())
	return &outage, nil
}

func (b Backends) observeControlPlane(ctx context.Context, st store.Store, name string) (*observe.Cluster, observe.Diagnostics, error) {
	seen, err := ReadCluster(ctx, st, name)
	if err != nil {
		return nil, nil, err
	}

	provider, err := b.Cloud(ctx, seen.Spec, cloudTimeout)
	if err != nil {
		return nil, nil, err
	}
	if err := seen.Observe(ctx, provider); err != nil {
		return nil, nil, err
	}
	if seen.Cloud == nil {
		return nil, nil, seen.CloudError
	}

	if seen.Spec.Cloud != cluster.AWS {
		return seen, nil, nil
	}

	operator, err := b.AWS(ctx, seen.Spec)
	return seen, operator, err
}
