package migratecmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/release"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	cloudopen "github.com/muster-dev/muster/internal/cluster/cloud/open"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/executor/controllerprobe"
	"github.com/muster-dev/muster/internal/migrate/executor/etcdguard"
	"github.com/muster-dev/muster/internal/migrate/executor/floatingip"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/executor/replace"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/terraformexec"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/probe"
	"github.com/muster-dev/muster/internal/migrate/probesource"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/runstate"
	"github.com/muster-dev/muster/internal/rehearse/labctl"
	"github.com/muster-dev/muster/internal/rehearse/labexec"
	"github.com/muster-dev/muster/internal/shell"
)

// executorFlags configure the executor and the probes. Which of them apply depends on the plan, which names its
// executor.
type executorFlags struct {
	kops       string
	kopsBefore string
	overrides  []string
	allow      []string
	kubeconfig string
	context    string
	targetDir  string
	terraform  terraformFlags
	confirmed  []string
	probeImage string
	probeEvery time.Duration
	interval   time.Duration
	join       time.Duration
	drain      time.Duration
	minReady   time.Duration
	postDrain  time.Duration
	ignorePods []string
	apply      time.Duration
	list       listFlags
	// breaker is no flag. It is set if the API was down when the command started.
	breaker *kube.Breaker
	// route is no flag either. Every request of the command takes it.
	route *kube.Route
}

const (
	overridesFlag = "lifecycle-overrides"
	// allowChangeFlag accepts a change that the operator has seen in one preview or Terraform plan, and is not remembered.
	allowChangeFlag = "allow-change"
)

func (x *executorFlags) addTo(cmd *cobra.Command) {
	x.route = &kube.Route{}
	x.list.addTo(cmd)
	x.terraform.addTo(cmd)
	f := cmd.Flags()
	f.StringVar(&x.kops, kopsFlag, "", "the `binary` of the kOps that the plan is for; a wrapper script must exec it, or kops keeps running if muster is killed (default: $KOPS, then PATH)")
	f.StringVar(&x.kopsBefore, kopsBeforeFlag, "", "the kOps `binary` that managed the cluster before the migration; a rollback needs it, and so does the replacement of a Classic Load Balancer")
	f.StringSliceVar(&x.overrides, overridesFlag, nil, "`overrides` for every kops update cluster, as TASK=LIFECYCLE, in addition to those that the spec needs")
	f.StringArrayVar(&x.allow, allowChangeFlag, nil, "`address` of a resource whose change you accept, after the run has stopped at it; repeatable, not remembered")
	f.StringVar(&x.kubeconfig, "kubeconfig", "", "kubeconfig `file` of the cluster (default: $KUBECONFIG, else ~/.kube/config)")
	f.StringVar(&x.context, "context", "", "`name` of the kubeconfig's context; it must belong to the cluster (default: the current one if it does, else the one with the cluster's name)")
	f.StringVar(&x.targetDir, "target-dir", "", "`directory` that kops update cluster --target=terraform writes to (plans via terraform)")
	f.StringSliceVar(&x.confirmed, "confirmed", nil, "IDs of `steps` that you have done and whose result Muster cannot observe (plans via terraform)")
	f.DurationVar(&x.interval, "interval", 0, "pause between two observations of the cluster, each about 20 requests on AWS (default 5s; 30s on Hetzner, and while waiting for you to apply Terraform)")
	f.DurationVar(&x.join, "join-timeout", 15*time.Minute, "how long a new node, or the cluster, may fail validation during a rolling replacement; then the run stops")
	f.DurationVar(&x.minReady, "min-ready", 10*time.Second, "how long a new node, and the cluster, must pass validation before the next node is drained")
	f.DurationVar(&x.postDrain, "post-drain-delay", 5*time.Second, "pause between draining a node and terminating its instance")
	f.StringSliceVar(&x.ignorePods, "ignore-pod", nil, "critical `pods` that validation ignores, as NAMESPACE/NAME, in which * matches any text")
	f.DurationVar(&x.drain, "drain-timeout", 15*time.Minute, "how long draining one node may take, including its pods' grace periods; then the run stops")
	f.DurationVar(&x.apply, "apply-timeout", 2*time.Hour, "how long to wait for you to apply a step; then the run stops (plans via terraform)")
	f.StringVar(&x.probeImage, "probe-image", "", "container `image` with muster as its entry point, to probe the API from workers (default: no probes from workers)")
	f.DurationVar(&x.probeEvery, "probe-interval", probesource.DefaultInterval, "pause between two probes of an API address; 20 are sent before the first change")
}

func (x *executorFlags) validate() error {
	for _, d := range []struct {
		flag string
		is   time.Duration
		zero bool // 0 is allowed
	}{
		{"interval", x.interval, true}, {"join-timeout", x.join, false}, {"drain-timeout", x.drain, false}, {"apply-timeout", x.apply, false},
		{"min-ready", x.minReady, true}, {"post-drain-delay", x.postDrain, true},
	} {
		if d.is < 0 || d.is == 0 && !d.zero {
			return console.Usagef("--%s %v; want a duration such as 90s or 15m", d.flag, d.is)
		}
	}
	for _, pattern := range x.ignorePods {
		if err := replace.CheckPodPattern(pattern); err != nil {
			return console.Usagef("--ignore-pod: %w", err)
		}
	}
	if x.probeEvery < minInterval {
		return console.Usagef("--probe-interval %v; want %v or more", x.probeEvery, minInterval)
	}
	_, err := x.list.resolve(release.Current())
	return err
}

func (x *executorFlags) kubeFlags() kube.Config {
	return kube.Config{Kubeconfig: x.kubeconfig, Context: x.context, Route: x.route}
}

func (x *executorFlags) checkOverrides(s kops.Spec) error {
	for _, item := range x.overrides {
		if err := s.CheckOverride(item); err != nil {
			return console.Usagef("--%s: %w", overridesFlag, err)
		}
	}
	return nil
}

// verifiedShell returns how printed commands reach the cluster, with the context that [reconcileOptions.verifyCluster] has selected.
func (o *reconcileOptions) verifiedShell() shell.Target {
	t := o.Shell()
	t.Kubeconfig, t.Context, t.Region = o.kubeconfig, o.context, o.region
	return t
}

// configure verifies the cluster, and sets the executor and the probe sources in cfg. Warnings go to w.
func (o *reconcileOptions) configure(ctx context.Context, w io.Writer, cfg *reconcile.Config) error {
	via, st := cfg.Plan.Problem.Via, cfg.Store
	o.missing = nil
	if err := cmp.Or(o.checkTerraformFlags(cfg.Plan.Problem), o.checkHandover(via)); err != nil {
		return err
	}
	if (via == plan.Lab) != (o.Dir != "") {
		if via == plan.Lab {
			return console.Usagef("the plan is for a lab; pass the lab's directory with --dir DIR")
		}
		return console.Usagef("the plan was made with --via %s, not for a lab; leave out --dir", via)
	}
	if via == plan.Lab {
		lab := labctl.Client{Dir: o.Dir}
		executor, err := labexec.New(lab, cfg.Plan)
		if err != nil {
			return console.UsageError{Err: err}
		}
		cfg.Executor, cfg.ProbeSources = executor, []probe.ProbeSource{labexec.Workers{Lab: lab}}
		return nil
	}
	seen, err := readStoredCluster(ctx, st, o.Name)
	if err != nil {
		return err
	}
	if err := o.checkOverrides(seen.Features.Spec); err != nil {
		return err
	}
	provider, err := cloudopen.Provider(ctx, seen.Spec, cloudopen.Config{Getenv: os.Getenv, Timeout: statestore.CloudTimeout})
	if errors.Is(err, cloud.ErrUsage) || errors.Is(err, cloud.ErrDenied) {
		return console.UsageError{Err: err}
	}
	if err != nil {
		return err
	}
	switch seen.Cloud, err = (liveCluster{provider: provider}).observeCloud(ctx); {
	case err == nil:
		err = o.verifyCluster(ctx, w, cfg, seen, provider)
	case !o.isDryRun() && ctx.Err() == nil && o.history.endsImmediately(*cfg): // reporting that needs no cloud
		provider, cfg.Identity, err = unverifiedProvider{provider, err}, o.history.last().Identity, nil
	case errors.Is(err, cloud.ErrUsage), errors.Is(err, cloud.ErrDenied), errors.Is(err, cloud.ErrNotFound):
		err = console.UsageError{Err: err}
	}
	if err != nil {
		return err
	}
	o.region = seen.Spec.AWSRegion()
	cfg.Shell = o.verifiedShell()
	cfg.Shell.LifecycleOverrides = via.LifecycleOverrides(seen.Features.Spec, o.reader().LifecycleOverrides)
	r := liveCluster{
		flags: o.executorFlags, state: o.State, shell: cfg.Shell, store: st, spec: seen.Spec, previousKopsVersion: cfg.Plan.KopsVersion(),
		provider: provider, problem: cfg.Plan.Problem, dryRun: o.isDryRun(), run: runstate.RunID(cfg.Plan), began: o.history.began, caBundle: seen.CABundle(),
	}
	cfg.StepGates = r.hostsGates
	if o.operatorApplies(via) {
		cfg.Executor = r.newManualExecutor(cfg.Plan.Plan, o.apiWorks)
	} else {
		if err := o.checkCredentials(ctx, *cfg, seen); err != nil {
			return err
		}
		if !r.dryRun {
			if r.kopsKubeconfig, o.removeAlias, err = r.kubeConfig().Alias(o.Name); err != nil {
				return err
			}
		}
		if r.terraform, err = o.findTerraform(ctx, w, *cfg); err != nil {
			return err
		}
		executor, err := r.newKopsExecutor(ctx, cfg.Plan.Steps)
		if err != nil {
			return err
		}
		migrating, _ := executor.Binaries()
		if err := checkKopsPatch(w, *cfg, migrating, seen); err != nil {
			return err
		}
		cfg.Executor = executor
	}
	if o.beginsMigration(*cfg) && seen.Cloud != nil {
		seen.SetObservation(provider, seen.Cloud)
		if err := o.checkUpgrade(ctx, w, cfg, seen); err != nil {
			return err
		}
	}
	if !r.dryRun && seen.Cloud != nil {
		cfg.ProbeSources, cfg.Unmeasured = r.probeSources(ctx, w, seen.Cloud)
	}
	return nil
}

// checkKopsPatch refuses a kops binary whose regressions would harm the cluster, and warns of one that has others. It does not
// hold up a rollback or an abort, which update the cluster with another binary, if at all.
func checkKopsPatch(w io.Writer, cfg reconcile.Config, k *kopsbin.Kops, seen *observe.Cluster) error {
	if k == nil || cfg.Direction != journal.Forward || cfg.Plan.Problem.To == cluster.Gossip {
		return nil
	}
	warning, err := k.CheckPatch(seen.Features.Spec)
	if err != nil {
		return console.UsageError{Err: err}
	}
	if warning != "" {
		console.Warnf(w, "%s", warning)
	}
	return nil
}

func readStoredCluster(ctx context.Context, st store.Store, name string) (*observe.Cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, statestore.Timeout)
	defer cancel()
	return observe.ReadStore(ctx, st, name)
}

// liveCluster is a real cluster, and how it is reached.
type liveCluster struct {
	flags               executorFlags
	state               string
	shell               shell.Target // for suggested commands
	store               store.Store
	spec                *cluster.Cluster
	caBundle            []byte // the cluster's CA, as PEM
	previousKopsVersion string // the version of kOps that had updated it when the plan was made
	provider            cloud.Provider
	problem             plan.Problem
	run                 string    // its ID
	began               time.Time // of the run
	dryRun              bool
	// kopsKubeconfig is $KUBECONFIG for kops, in which the verified context has the cluster's name.
	kopsKubeconfig string
	// terraform is nil without --terraform.
	terraform *terraformexec.Config
}

func (r liveCluster) kubeConfig() kube.Config {
	return kube.Config{Kubeconfig: r.flags.kubeconfig, Context: r.flags.context, Breaker: r.flags.breaker, Route: r.flags.route}
}

func (r liveCluster) controllerProber() controllerprobe.Prober {
	return controllerprobe.PortForward{Cluster: r.spec.Name, CABundle: r.caBundle, Via: r.kubeConfig()}
}

// newKopsExecutor returns the executor that runs the operator's kops. A dry run does not need the cluster's API.
func (r liveCluster) newKopsExecutor(ctx context.Context, steps []plan.Planned) (_ *kopsexec.Executor, err error) {
	cfg := kopsexec.Config{
		Config: step.Config{
			Problem: r.problem, Steps: plan.IDs(steps), Shell: r.shell, Store: r.store, Provider: r.provider,
			Controllers: r.controllerProber(), JoinWithin: r.flags.join, Poll: r.flags.interval,
			Run: r.run, Began: r.began, AllowedChanges: r.flags.allow, Route: r.flags.route,
		},
		Options: replace.Options{
			Etcd: etcdguard.PortForward{Via: r.kubeConfig()}, DrainWithin: r.flags.drain,
			MinReady: r.flags.minReady, PostDrainDelay: r.flags.postDrain, IgnorePods: r.flags.ignorePods,
		},
		Terraform: r.terraform,
	}
	if cfg.FloatingIPs, err = r.flags.list.resolve(release.Current()); err != nil {
		return nil, err
	}
	cfg.FloatingIPs.Mesh = floatingip.Gossip{Spec: r.spec, Via: r.kubeConfig()}
	cfg.Kops, cfg.NoKops = kopsbin.Find(ctx, r.flags.kops, r.state, r.problem.Release())
	if cfg.NoKops != nil && r.flags.kops != "" {
		return nil, console.UsageError{Err: cfg.NoKops}
	}
	if r.flags.kopsBefore != "" {
		cfg.OldKops, err = kopsbin.FindForRollback(ctx, r.flags.kopsBefore, r.state, r.problem, r.spec, r.previousKopsVersion)
		if err != nil {
			return nil, console.Usagef("--kops-before: %w", err)
		}
	}
	for _, k := range []*kopsbin.Kops{cfg.Kops, cfg.OldKops} {
		if k != nil {
			k.Kubeconfig = r.kopsKubeconfig
		}
	}
	if client, err := r.kubeClient(); err == nil {
		cfg.Kube = client
	} else if !r.dryRun {
		return nil, err
	}
	if r.spec.Cloud == cluster.AWS {
		operator, err := aws.NewOperator(ctx, aws.Config{Cluster: r.spec.Name, Region: r.spec.AWSRegion()})
		if err != nil {
			return nil, console.UsageError{Err: err}
		}
		cfg.Machines, cfg.Infrastructure, cfg.FloatingIPs.Subnets = operator, operator, operator
		if cfg.Terraform != nil {
			cfg.Terraform.TargetGroups = operator
		}
	}
	executor, err := kopsexec.New(cfg)
	if err != nil {
		return nil, console.UsageError{Err: err}
	}
	return executor, nil
}

func (r liveCluster) kubeClient() (typed.Client, error) {
	api, err := kube.Open(r.kubeConfig())
	if err != nil {
		return nil, err
	}
	return typed.New(api.Rest)
}
