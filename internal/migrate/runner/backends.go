package runner

import (
	"context"
	"net"
	"net/http"
	"os"
	"runtime"
	"time"

	"k8s.io/client-go/rest"

	auditprobe "github.com/muster-dev/muster/internal/audit/probe"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	cloudopen "github.com/muster-dev/muster/internal/cluster/cloud/open"
	"github.com/muster-dev/muster/internal/cluster/store"
	storeopen "github.com/muster-dev/muster/internal/cluster/store/open"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/engine/probesource"
	"github.com/muster-dev/muster/internal/migrate/executor/check/controllerprobe"
	"github.com/muster-dev/muster/internal/migrate/executor/check/etcdguard"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/floatingip"
	"github.com/muster-dev/muster/internal/migrate/executor/step/replace"
	"github.com/muster-dev/muster/internal/migrate/executor/terraformexec"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/awake"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

// Backends lead to everything outside this process. Tests and the demo pass fakes.
type Backends struct {
	Getenv func(string) string
	// Store opens a state store. It calls notice with warnings for the user.
	Store func(_ context.Context, url string, notice func(string)) (store.Store, error)
	// Cloud connects to a cluster's cloud. timeout bounds each request.
	Cloud func(_ context.Context, _ *cluster.Cluster, timeout time.Duration) (cloud.Provider, error)
	AWS   func(context.Context, *cluster.Cluster) (AWSOperator, error)
	Kops  kopsbin.Opener
	// Awake keeps this machine from sleeping during a run. Default: nothing does.
	Awake awake.Caffeinate
	// API carries the requests to the cluster's API. If it is nil, they go over the network.
	API http.RoundTripper
	// Resolver looks up DNS names. If it is nil, none is looked up.
	Resolver auditprobe.Resolver
	// Etcd and Controllers probe the control-plane nodes through the cluster's API.
	Etcd        func(via kube.Config) replace.EtcdProber
	Controllers func(name string, caBundle []byte, via kube.Config) controllerprobe.Prober
	// Probes probes the API from this machine, as [probesource.NewOperator] does.
	Probes func(_ context.Context, _ *rest.Config, serverName string, _ []probe.Target, interval time.Duration) (probesource.Operator, []journal.Unmeasured, error)
}

// An AWSOperator changes a cluster's resources on AWS.
type AWSOperator interface {
	step.Machines
	step.Infrastructure
	floatingip.Reserver
	terraformexec.TargetGroups
}

type backendsKey struct{}

// WithBackends returns a context in which muster migrate, and the commands that control its run, use b instead of the real backends.
func WithBackends(ctx context.Context, b Backends) context.Context {
	return context.WithValue(ctx, backendsKey{}, b)
}

// BackendsOf returns the backends of [WithBackends], or else those that this machine's environment leads to.
func BackendsOf(ctx context.Context) Backends {
	if b, ok := ctx.Value(backendsKey{}).(Backends); ok {
		return b
	}

	return Backends{
		Getenv: os.Getenv,
		Store: func(ctx context.Context, url string, notice func(string)) (store.Store, error) {
			return storeopen.Store(ctx, url, storeopen.Config{Getenv: os.Getenv, Notice: notice})
		},
		Cloud: func(ctx context.Context, spec *cluster.Cluster, timeout time.Duration) (cloud.Provider, error) {
			return cloudopen.Provider(ctx, spec, cloudopen.Config{Getenv: os.Getenv, Timeout: timeout})
		},
		AWS: func(ctx context.Context, spec *cluster.Cluster) (AWSOperator, error) {
			return aws.NewOperator(ctx, aws.Config{Cluster: spec.Name, Region: spec.AWSRegion()})
		},
		Kops:     kopsbin.Open,
		Awake:    awake.For(runtime.GOOS),
		Resolver: net.DefaultResolver,
		Etcd:     func(via kube.Config) replace.EtcdProber { return etcdguard.PortForward{Via: via} },
		Controllers: func(name string, caBundle []byte, via kube.Config) controllerprobe.Prober {
			return controllerprobe.PortForward{Cluster: name, CABundle: caBundle, Via: via}
		},
		Probes: probesource.NewOperator,
	}
}
