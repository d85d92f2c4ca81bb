package fleetcmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/fleet"
	"github.com/muster-dev/muster/internal/fleet/job"
	"github.com/muster-dev/muster/internal/fleet/wave"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/timing"
)

// jobFlags are those of --via kubernetes.
type jobFlags struct {
	job.Config
	context string
	set     pflag.FlagSet
}

func (o *jobFlags) addTo(cmd *cobra.Command) {
	o.set.StringVar(&o.Image, "image", "", "`image` of the Job, which has kops, and muster as its entry point")
	o.set.StringVar(&o.context, "job-context", "", "`context` of the cluster that runs the Job, which must not be part of the fleet")
	o.set.StringVar(&o.Namespace, "namespace", "muster", "`namespace` of the Job")
	o.set.StringVar(&o.ServiceAccount, "service-account", "muster", "service `account` of the Job, bound to your cloud role")
	o.set.StringVar(&o.KubeconfigSecret, "kubeconfig-secret", "muster-kubeconfig", "`secret` whose key config has a context for each cluster")
	o.set.StringVar(&o.EnvSecret, "env-secret", "", "`secret` with environment variables for the Job, such as S3_ENDPOINT")
	cmd.Flags().AddFlagSet(&o.set)
}

func (o *jobFlags) anySet() (given bool) {
	o.set.VisitAll(func(f *pflag.Flag) { given = given || f.Changed })
	return given
}

func (o *jobFlags) validate() error {
	if o.Image == "" {
		return console.Usagef("--via kubernetes needs --image; build one with make fleet-image")
	}
	for _, name := range []string{"namespace", "service-account", "kubeconfig-secret", "env-secret"} {
		if f := o.set.Lookup(name); f.Changed && len(validation.IsDNS1123Subdomain(f.Value.String())) > 0 {
			return console.Usagef("--%s %q; want a name of lower-case letters, digits and dashes", name, f.Value)
		}
	}
	return nil
}

func (o *reconcileOptions) kubernetesJobManifest(s console.Streams, f wave.File) (job.Manifest, error) {
	if err := o.job.validate(); err != nil {
		return job.Manifest{}, err
	}
	if o.each.passed.Changed("accept") {
		return job.Manifest{}, console.Usagef("a Job cannot read the file of --accept; migrate the clusters that need it without --via kubernetes")
	}
	cfg := o.job.Config
	cfg.Args = slices.Concat([]string{"--poll=" + o.poll.String()}, o.each.forwardedFlagArgs(), o.each.gates.Args())
	for _, name := range slices.Sorted(maps.Keys(o.each.contexts)) {
		cfg.Args = append(cfg.Args, "--context="+name+"="+o.each.contexts[name])
	}
	if name, ok := o.each.gates.WithSecret(); ok {
		return job.Manifest{}, console.Usagef("check %q contains a secret, which anybody who can read the Job would see; "+
			"put it into --env-secret, and have a --gate-exec command read it from the environment", name)
	}
	if slices.ContainsFunc(f.Clusters(), func(m wave.Cluster) bool { return strings.HasPrefix(m.State, "file://") }) {
		fmt.Fprintln(s.Err, "muster: the fleet has file:// state stores, which the pods can read only if you mount them at the same paths")
	}
	m, err := job.New(f, cfg)
	if err != nil {
		return m, console.UsageError{Err: err}
	}
	return m, nil
}

func (o *reconcileOptions) printJobManifest(ctx context.Context, s console.Streams) error {
	f, err := o.file.read(ctx, s)
	if err != nil {
		return err
	}
	m, err := o.kubernetesJobManifest(s, f)
	if err != nil {
		return err
	}
	data, err := m.YAML()
	if err != nil {
		return err
	}
	_, err = s.Out.Write(data)
	return err
}

func (o *reconcileOptions) newKubernetesJobClient(s console.Streams, f wave.File) (*job.Client, error) {
	m, err := o.kubernetesJobManifest(s, f)
	if err != nil {
		return nil, err
	}
	if o.job.context == "" {
		return nil, console.Usagef("pass --job-context for the cluster that runs the Job, or print the manifest with -o yaml")
	}
	api, err := kube.Open(kube.Config{Kubeconfig: o.each.kubeconfig, Context: o.job.context})
	if err != nil {
		return nil, err
	}
	contexts, err := kube.ReadContexts(o.each.kubeconfig)
	if err != nil {
		return nil, err
	}
	for _, member := range f.Clusters() {
		if contexts.Servers[o.each.kubeContext(member.Name)] == contexts.Servers[o.job.context] {
			return nil, console.Refusef("the Job would run on %s and drain its own nodes; choose a --job-context outside the fleet", member.Name)
		}
	}
	return job.NewClient(api.Rest, m)
}

// runJob creates the fleet's Job unless it is already running.
func (o *reconcileOptions) runJob(ctx context.Context, s console.Streams, f fleet.Fleet) error {
	client, err := o.newKubernetesJobClient(s, f.File)
	if err != nil {
		return err
	}
	at, err := o.checkPlans(ctx, f)
	if err != nil {
		return err
	}
	if !o.yes {
		return o.printDryRun(s, f, at, nil)
	}
	is, err := client.State(ctx)
	if err != nil {
		return err
	}
	if is.Active && o.retry { // the indexes of those that failed are complete, and would not run again
		return console.Refusef("%s is still running; wait until it ends or delete it, then retry", client)
	}
	if err := f.Amend(ctx, at, o.skip, o.retry); err != nil {
		return err
	}
	progress := newProgressLogger(s, o.file)
	switch {
	case is.Active:
		progress.Note(client.String() + " is already running, with the flags that it was created with")
	case len(o.remainingClusters(f, at)) == 0:
		return o.reportEnd(ctx, s, f, nil)
	default:
		if err := client.Submit(ctx); err != nil {
			return err
		}
		progress.Note("created " + client.String() + "; it keeps running after this command exits")
	}
	if !o.each.wait {
		progress.Note("next: " + o.file.command("status").String())
		return printStatus(s, o.output, f, at)
	}
	if is, err = o.followJob(ctx, client, f.Follow(progress), progress); err != nil {
		return err
	}
	return o.reportEnd(ctx, s, f, fmt.Errorf("%s ended before the fleet did (%s); see the logs of its pods", client, cmp.Or(is.Failure, "deleted")))
}

// jobIdleTimeout is how long a Job may be unreadable, or have no running pod, before followJob gives up.
const jobIdleTimeout = 15 * time.Minute

// followJob prints the progress in the journals until the Job has ended.
func (o *reconcileOptions) followJob(ctx context.Context, client *job.Client, journals *fleet.Follower, progress progressLogger) (job.State, error) {
	for ran := time.Now(); time.Since(ran) < jobIdleTimeout; {
		is, err := client.State(ctx)
		switch err = cmp.Or(err, journals.Observe(ctx)); {
		case err != nil && ctx.Err() == nil:
			progress.Note("retrying: " + err.Error())
		case !is.Active:
			return is, err
		case is.Ready > 0:
			ran = time.Now()
		}
		if timing.Sleep(ctx, o.poll) != nil {
			return is, ctx.Err()
		}
	}
	return job.State{}, fmt.Errorf("no pod of %s has been running for %s; inspect the Job with kubectl describe", client, humanize.Duration(jobIdleTimeout))
}
