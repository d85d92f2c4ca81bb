package runner

import (
	"context"
	"net/http"
	"os"
	"time"

	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	cloudopen "github.com/muster-dev/muster/internal/cluster/cloud/open"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/executor/controllerprobe"
	"github.com/muster-dev/muster/internal/migrate/executor/etcdguard"
	"github.com/muster-dev/muster/internal/migrate/executor/floatingip"
	"github.com/muster-dev/muster/internal/migrate/executor/replace"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/terraformexec"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/probe"
	"github.com/muster-dev/muster/internal/migrate/probesource"
)

// Backends lead to everything outside this process but the state store. Tests pass fakes.
type Backends struct {
	Getenv func(string) string
	Cloud  func(context.Context, *cluster.Cluster) (cloud.Provider, error)
	AWS    func(context.Context, *cluster.Cluster) (AWSOperator, error)
	Kops   kopsbin.Opener
	// API carries the requests to the cluster's API. If it is nil, they go over the network.
	API http.RoundTripper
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

// Real returns the backends that this machine's environment leads to.
func Real() Backends {
	return Backends{
		Getenv: os.Getenv,
		Cloud: func(ctx context.Context, spec *cluster.Cluster) (cloud.Provider, error) {
			return cloudopen.Provider(ctx, spec, cloudopen.Config{Getenv: os.Getenv, Timeout: cloudTimeout})
		},
		AWS: func(ctx context.Context, spec *cluster.Cluster) (AWSOperator, error) {
			return aws.NewOperator(ctx, aws.Config{Cluster: spec.Name, Region: spec.AWSRegion()})
		},
		Kops: kopsbin.Open,
		Etcd: func(via kube.Config) replace.EtcdProber { return etcdguard.PortForward{Via: via} },
		Controllers: func(name string, caBundle []byte, via kube.Config) controllerprobe.Prober {
			return controllerprobe.PortForward{Cluster: name, CABundle: caBundle, Via: via}
		},
		Probes: probesource.NewOperator,
	}
}
