package auditcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/change"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/verdict"
)

// auditTarget audits the cluster or the manifest that the flags name. For a manifest, only Input and Report are set. readErr is
// why a part could not be read: the audit continues without it, and then fails.
func auditTarget(ctx context.Context, s console.Streams, o auditOptions, accepted []audit.Acceptance, namedKops *kopsbin.Kops) (v verdict.Verdict, readErr, err error) {
	fromNodes, err := o.more.ReadNodeFiles(ctx, s) // report errors in files before any request
	if err != nil {
		return v, nil, err
	}
	amend := func(in *audit.Input) error {
		in.Strict = o.strict
		return fromNodes.AddTo(in)
	}
	if len(o.files) > 0 {
		if v.Input, err = inputFromManifest(ctx, s, o); err == nil {
			err = amend(&v.Input)
		}
		if err == nil {
			v.Report = audit.Run(v.Input, accepted)
		}
		return v, nil, err
	}
	if o.kube != (kube.Config{}) { // report a wrong kubeconfig before any request
		api, err := kube.Open(o.kube)
		if err != nil {
			return v, nil, err
		}
		api.Close()
	}
	seen, err := o.Observe(ctx, s, statestore.CloudTimeout)
	if err != nil {
		return v, nil, err
	}
	seen.Version = cmp.Or(o.version, seen.Version)

	wait := s.BeginWait("Auditing " + seen.Spec.Name)
	defer wait.End()
	ask := verdict.Options{
		API: o.kube, Contexts: o.contexts(), Reader: o.Shell(), FindKops: verdict.InstalledKops(ctx),
		Accepted: accepted, NoProbes: o.more.NoProbes, Amend: amend,
	}
	if o.failOn == failOnBlocker {
		if ask.Preview, err = o.preparePreview(ctx, s, seen, namedKops); err != nil {
			return v, nil, err
		}
		ask.Preview.Progress, namedKops = wait.Show, ask.Preview.Kops
	}
	if namedKops != nil {
		ask.Ask.KopsVersion = namedKops.Version
	}
	v, err = verdict.Of(ctx, seen, ask)
	return v, o.readError(seen, v), err
}

// preparePreview finds the binary that muster migrate would use, unless k is set. It downloads none.
func (o auditOptions) preparePreview(ctx context.Context, s console.Streams, seen *observe.Cluster, k *kopsbin.Kops) (*change.Options, error) {
	wanted := kops.MigrationRelease.VersionAfter(seen.Version)
	if k == nil {
		k = verdict.FindKops(ctx, kopsbin.Open, o.State, wanted, func(version string) bool { return kops.MigrationRelease.CanMigrate(version, seen.Version) })
	} else if _, err := k.CheckPatch(seen.Features.Spec); err != nil {
		return nil, console.UsageError{Err: err}
	}
	st, err := o.Open(ctx, s)
	noKops := fmt.Sprintf("this machine lacks kOps %s; pass it with --kops, or get it with: %s", wanted, o.Shell().Muster("migrate").Add("--dry-run --download-kops"))
	return &change.Options{Store: st, Kops: k, NoKops: noKops}, err
}

// contexts says whether the default kubeconfig is used. Output for programs depends on it only with --fail-on blocker.
func (o auditOptions) contexts() verdict.Contexts {
	if o.failOn != failOnBlocker && (o.output == "json" || o.output == "sarif" || o.readyFor != "") {
		return verdict.NoContext
	}
	return verdict.AnyContext
}

// readError returns why the cloud, or the API of a kubeconfig that was named, could not be read; nil if they were.
func (o auditOptions) readError(seen *observe.Cluster, v verdict.Verdict) error {
	var problems []string
	if seen.CloudError != nil {
		problems = append(problems, "could not read the cloud: "+seen.CloudError.Error())
	}
	switch pods := v.Input.Workloads; {
	case o.kube == kube.Config{}:
	case v.API.Err != nil:
		problems = append(problems, "could not read pods: "+v.Input.APIError)
	case pods != nil:
		if at := slices.IndexFunc(pods.Gaps, func(g cloud.Gap) bool { return g.What == audit.GapPods }); at >= 0 {
			problems = append(problems, "could not read "+pods.Gaps[at].String())
		}
	}
	if len(problems) == 0 {
		return nil
	}
	return errors.New(strings.Join(problems, "\n"))
}

func inputFromManifest(ctx context.Context, s console.Streams, o auditOptions) (in audit.Input, err error) {
	m, err := s.ReadManifest(ctx, o.files...)
	if err != nil {
		return in, err
	}
	if in.Manifest, err = audit.ReadManifest(m.Data); err != nil {
		return in, console.Usagef("%s: %w", m.Name, err)
	}
	in.Spec, in.Version, in.Now = m.Spec, o.version, time.Now()
	in.Plan = observe.Outline(observe.ProblemOfSpec(in, plan.Options{}))
	in.Reader = verdict.ReaderOfManifest(ctx, in)
	return in, nil
}
