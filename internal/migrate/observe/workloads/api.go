package workloads

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/nextpod"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
)

// DefaultDrainTimeout is the default of --drain-timeout.
const DefaultDrainTimeout = 15 * time.Minute

// Options are the flags of a run that decide whether a workload stops it, or is down.
type Options struct {
	// DrainTimeout is --drain-timeout. Default: [DefaultDrainTimeout].
	DrainTimeout time.Duration
	// Ignores reports whether --ignore-pod matches a pod, which then need not come back. Default: it matches none.
	Ignores func(*corev1.Pod) bool
	// MaxAway is --max-away. Default: the spec's rollingUpdate.
	MaxAway limit.Amount
}

// API is a cluster's API server. Its methods are those of [kube.Client] and [nextpod.Reader].
type API interface {
	observe.API
	IsAllowed(context.Context, kube.Access) (bool, error)

	Admit(ctx context.Context, p *corev1.Pod, predecessor string) (nextpod.Admission, error)
	CronJobs(context.Context) ([]nextpod.CronJob, error)
	Namespace(ctx context.Context, name string) (nextpod.Namespace, error)
	Owner(context.Context, health.Ref) (nextpod.Owner, error)
}

// NewAPI returns the API of a client. A rate limit would cost most of a minute for 1,000 workloads, so [concurrentWorkloads] limits the load.
func NewAPI(client *kube.Client) API {
	return struct {
		*kube.Client
		*nextpod.Reader
	}{client, nextpod.NewReader(client.Client)}
}
