package verdict

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/audit/probe"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/kube/pages"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/observe/dependents"
	"github.com/muster-dev/muster/internal/migrate/observe/preflight"
	"github.com/muster-dev/muster/internal/migrate/observe/workloads"
	"github.com/muster-dev/muster/internal/shell"
)

// Contexts says which contexts of the default kubeconfig may be contacted, to verify whether they lead to the cluster.
type Contexts int

// The choices of contexts.
const (
	// AnyContext is the current context, and the one with the cluster's name.
	AnyContext Contexts = iota
	// OwnContext is as AnyContext, but the current context only if it has the cluster's CA. It is for many clusters at once.
	OwnContext
	// NoContext leaves the default kubeconfig alone.
	NoContext
)

// inspect reads the audit's input, except for the probes.
func inspect(ctx context.Context, seen *observe.Cluster, o Options) (in audit.Input, api preflight.API, err error) {
	in = seen.Audit()
	if o.FindKops != nil {
		o.Reader.KopsBinary = o.FindKops(in.LastKopsVersion())
	}
	in.Reader = &o.Reader
	if api, err = selectContext(ctx, seen, o, func() preflight.Export { return exportOf(in, o) }); err != nil {
		return in, api, err
	}
	var found *audit.Workloads
	if api.Verified && api.Err == nil {
		o.Reader.Kubeconfig, o.Reader.Context = api.Config.Kubeconfig, api.Config.Context
		o.Workloads.MaxAway = o.Ask.MaxAway
		found, err = inspectWithAPI(ctx, seen, api.Config, o.Workloads)
	} else {
		err = seen.Inspect(ctx, nil)
	}
	if err != nil {
		return in, api, err
	}
	progress, err := seen.ReadProgress(ctx)
	if err != nil {
		seen.AddInspectionGap("whether a migration is in progress", humanize.Line(err.Error()))
	}
	in = seen.Audit()
	in.Reader, in.Workloads, in.Run = &o.Reader, found, progress
	in.KopsVersion, in.FeatureFlags = o.Ask.KopsVersion, kops.FeatureFlags(os.Getenv(kops.FeatureFlagsVariable))
	if api.Verified {
		in.Names.Kubeconfig = hostOf(api.Config)
	}
	if in.ToKops = o.Ask.ToKops; o.FindKops != nil && len(in.Manifest.Mirrors()) > 0 {
		in.MigrationKopsBinary = o.FindKops(in.MigrationKopsVersion())
	}
	if api.Err != nil {
		in.APIError = humanize.JoinedErrors(api.Err) // it is not shortened, since it may end with a command
	}
	return in, api, nil
}

// exportOf returns how the operator gets a new context of a cluster.
func exportOf(in audit.Input, o Options) preflight.Export {
	t := shell.Target{Name: in.Spec.Name, State: o.Reader.State, KopsBinary: o.Reader.KopsBinary, Kubeconfig: o.API.Kubeconfig}
	if t.KopsBinary != "" || !in.NeedsMigration() {
		return preflight.Export{Target: t}
	}
	if o.FindKops == nil {
		o.FindKops = func(string) string { return "" }
	}
	return ExportForGossip(t, in.LastKopsVersion(), o.FindKops)
}

// selectContext returns the context that leads to the cluster. It is zero if none was to be tried.
func selectContext(ctx context.Context, seen *observe.Cluster, o Options, export func() preflight.Export) (preflight.API, error) {
	c := preflight.Cluster{Name: seen.Spec.Name, Authorities: kube.ParseCertificates(seen.CABundle()), Cloud: seen.Cloud, Export: export}
	config, named := o.API, o.API != kube.Config{}
	noContext := func() error { return fmt.Errorf("the kubeconfig has no context of the cluster; %s", export().Advice()) }
	switch {
	case !named && (o.Contexts == NoContext || seen.Cloud == nil):
		return preflight.API{}, nil
	case !named && o.Contexts == OwnContext:
		if config = c.LikelyContext(); config.Context == "" {
			return preflight.API{Err: noContext()}, nil
		}
	case seen.Cloud == nil: // no instances to compare Nodes with, so only another CA can show that the context is wrong
		if err := checkOpens(config); err != nil || len(c.Authorities) == 0 || c.Recognizes(config) {
			return preflight.API{Config: config, Verified: true}, err
		}
		return preflight.API{Config: config, Err: errors.New("without the cloud, it cannot be verified that the kubeconfig leads to the cluster")}, nil
	}
	api, err := c.SelectContext(ctx, config, "")
	switch unusable := errors.As(api.Err, new(*kube.ConfigError)); {
	case errors.As(err, new(*preflight.MismatchError)):
		return preflight.API{Config: config, Err: err}, nil
	case unusable && named:
		return api, api.Err
	case unusable && api.Config.Context == "":
		api.Err = noContext()
	}
	return api, err
}

// hostOf returns the host of a context's server; empty if the context cannot be opened.
func hostOf(config kube.Config) string {
	client, err := kube.Open(config)
	if err != nil {
		return ""
	}
	defer client.Close()
	return client.Base.Hostname()
}

// resolveNames looks up whether the operator's names for the API lead to the Classic Load Balancer.
func resolveNames(ctx context.Context, in audit.Input) map[string]cloud.Answer {
	answers := map[string]cloud.Answer{}
	for _, lb := range in.Cloud.ClassicBalancers() {
		for _, name := range in.Manifest.Spec.OwnAPINames(in.Names.Kubeconfig) {
			if answers[name] != cloud.Yes {
				answers[name] = probe.LeadsTo(ctx, net.DefaultResolver, name, lb.DNSName)
			}
		}
	}
	return answers
}

func checkOpens(config kube.Config) error {
	client, err := kube.Open(config)
	if err == nil {
		client.Close()
	}
	return err
}

func inspectWithAPI(ctx context.Context, seen *observe.Cluster, config kube.Config, o workloads.Options) (*audit.Workloads, error) {
	client, err := kube.Open(config)
	if err != nil {
		return nil, err
	}
	defer client.Close()

	seen.InspectNodes(ctx, client)
	if err := workloads.Inspect(ctx, seen, workloads.NewAPI(client), o); err != nil {
		return nil, err
	}
	return readWorkloads(ctx, client, seen.Spec), nil
}

// workloadsTimeout bounds the requests of [readWorkloads].
const workloadsTimeout = time.Minute

// readWorkloads reads the pods that depend on gossip and, in DNS mode None, what is left of gossip. A failure is a gap.
func readWorkloads(ctx context.Context, api pages.Getter, spec *cluster.Cluster) *audit.Workloads {
	ctx, cancel := context.WithTimeout(ctx, workloadsTimeout)
	defer cancel()
	found, err := dependents.Read(ctx, api, spec.Name)
	if err != nil {
		return &audit.Workloads{Gaps: []cloud.Gap{{What: audit.GapPods, Why: err.Error()}}}
	}
	if spec.UsesNoneDNS() {
		if found.Leftovers, err = dependents.Leftovers(ctx, api); err != nil {
			found.Gaps = append(found.Gaps, cloud.Gap{What: "leftovers of gossip", Why: humanize.Line(err.Error())})
		}
	}
	return found
}
