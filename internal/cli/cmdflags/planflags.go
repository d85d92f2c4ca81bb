package cmdflags

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
)

// Plan holds the flags that say how a plan may reach its topology.
type Plan struct {
	via, endpoints                     string
	noTemporaryChanges, createBalancer bool
	maxAway                            limit.Amount
	soak                               *time.Duration
	toKops                             ToKops
	viaFlag                            *pflag.Flag
}

// PlanFlags are the names of the flags that [Plan.AddTo] adds.
var PlanFlags = []string{ToKopsFlag, "via", "max-away", SoakFlag, "create-balancer", "endpoints", "no-bridge"}

// AddTo adds the flags that shape a migration plan to cmd, such as --via, --endpoints and --max-away.
func (f *Plan) AddTo(cmd *cobra.Command) {
	set := cmd.Flags()
	set.StringVar(&f.via, "via", "kops", "tool that applies the changes: kops, terraform or lab; without the flag, terraform if that seems to manage the cluster")
	f.viaFlag = set.Lookup("via")
	set.StringVar(&f.endpoints, "endpoints", string(plan.Balancer), "how workers reach the API: load-balancer, or list (the control plane's floating IPs, in each worker's hosts file)")
	set.BoolVar(&f.noTemporaryChanges, "no-bridge", false, "make no temporary changes; workers may have to be replaced twice")
	set.BoolVar(&f.createBalancer, "create-balancer", false, "add a step that creates a load balancer, if the spec has none")
	f.toKops.AddTo(cmd, "`release` of kOps that migrates or upgrades the cluster")
	set.Lookup(ToKopsFlag).DefValue = kops.MigrationRelease.String()
	AddMaxAway(cmd, &f.maxAway)
	AddSoak(cmd, &f.soak)
	console.CompleteFlag(cmd, "via", string(plan.Kops), string(plan.Terraform), string(plan.Lab))
	console.CompleteFlag(cmd, "endpoints", string(plan.Balancer), string(plan.Addresses))
}

// Options validates the flags, and returns the planner's options for a migration to a DNS mode. Names may be in any
// case, since the manual spells them None, kOps and Terraform.
func (f *Plan) Options(to cluster.DNSMode) (plan.Options, error) {
	a := plan.Options{
		To: cluster.DNSMode(strings.ToLower(string(to))), Via: plan.Executor(strings.ToLower(f.via)), Endpoints: plan.Endpoints(f.endpoints),
		NoTemporaryChanges: f.noTemporaryChanges, CreateBalancer: f.createBalancer, MaxAway: f.maxAway, Soak: f.soak,
	}
	if r := kops.Release(f.toKops); !r.Has(kops.Gossip) { // a plan does not record the default
		a.ToKops = r
	}
	switch {
	case a.ToKops != 0 && a.To != cluster.None:
		return a, console.Usagef("--%s %s needs --to none, since that kOps refuses gossip and hybrid clusters", ToKopsFlag, a.ToKops)
	case !slices.Contains(plan.Executors(), a.Via):
		return a, console.Usagef("--via %q; want kops, terraform or lab", f.via)
	case a.Endpoints != plan.Balancer && a.Endpoints != plan.Addresses:
		return a, console.Usagef("--endpoints %q; want load-balancer or list", f.endpoints)
	case !f.viaFlag.Changed:
		a.Via = ""
	}
	return a, nil
}

// Release is --kops-version, which a manifest does not tell; empty if it was not given.
type Release string

// AddTo adds the flag --kops-version to cmd.
func (r *Release) AddTo(cmd *cobra.Command) {
	cmd.Flags().StringVar((*string)(r), "kops-version", "", "`release` of kOps that last updated the manifest's cluster (default "+kops.AssumedRelease.String()+")")
}

// Problem returns the migration planner's input for a manifest under kOps release r, and the facts it is based on.
func (r Release) Problem(m console.Manifest, ask plan.Options) (_ plan.Problem, _ []plan.Fact, err error) {
	release := kops.AssumedRelease
	if r != "" {
		if release, err = r.parse(m.Spec, ask); err != nil {
			return plan.Problem{}, nil, console.Usagef("--kops-version: %w", err)
		}
	}
	ask.Assumed = r == "" && ask.Via != plan.Lab
	return problem.FromSpec(m.Spec, release, ask), plan.ManifestFacts(m.Spec.Name, m.Data, release.String()), nil
}

// parse parses --kops-version. It accepts a release that is too old for a plan, so that the refusal can name the
// upgrade path, unless that release cannot have configured the cluster.
func (r Release) parse(c *cluster.Cluster, ask plan.Options) (kops.Release, error) {
	release, err := kops.ParseAnyRelease(string(r))
	if err != nil || !release.TooOld() || !ask.LeavesGossip(c.DNSMode(release)) {
		return kops.ParseRelease(string(r))
	}
	switch minor, ok := c.KubernetesMinor(); {
	case !ok:
		return 0, fmt.Errorf("kOps %s is too old for a plan, and the manifest has no spec.kubernetesVersion from which to find the upgrade path", release)
	case !kops.Runs(release, minor):
		return 0, fmt.Errorf("kOps %s does not run the manifest's Kubernetes 1.%d; give the version in kops-version.txt of the state store", release, minor)
	}
	return release, nil
}
