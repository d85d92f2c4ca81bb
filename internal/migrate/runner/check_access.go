package runner

import (
	"context"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/executor/step/dnscontroller"
	"github.com/muster-dev/muster/internal/migrate/observe/access"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// AccessJob returns what the Kubernetes permissions are for in a migration of a cluster.
func AccessJob(spec *cluster.Cluster, p plan.Problem) access.Job {
	return access.Job{
		Changes: true, Cloud: spec.Cloud, FloatingIPs: p.ManagesFloatingIPs(), LeavesDNSController: !p.CanKeepDNSController(),
		Karpenter: slices.ContainsFunc(spec.Groups, func(g cluster.Group) bool { return g.Karpenter }),
	}
}

// checkAccess names all Kubernetes permissions that the kubeconfig's user lacks, and refuses a run that cannot do without one of them.
func (r *Runner) checkAccess(ctx context.Context) error {
	if !r.apiWorks || !r.request.mayReplaceNodes() {
		return nil
	}

	api, err := kube.Open(r.api)
	if err != nil {
		return err
	}
	defer api.Close()

	job := AccessJob(r.stored.Spec, r.config.Plan.Problem)
	job.LeavesDNSController = !dnscontroller.IsKeptBy(plan.IDs(r.config.Plan.Steps))
	missing, err := access.Review(ctx, api, job)
	if err != nil {
		r.warnf("it was not checked whether the kubeconfig's user has all permissions: %s", humanize.FirstLine(err))
	}

	// A run that has begun must be able to end, and a step that lacks a permission stops.
	refusesAt, isStart := access.ToReplaceNodes, r.traitsOfRun()[Start]
	if isStart {
		refusesAt = access.ToStart
	}

	switch {
	case missing.Lacks(refusesAt):
		return r.deny(fmt.Errorf("the kubeconfig's user lacks permissions that the %s needs:%s\n  To get an admin's credentials instead, %s",
			r.config.Direction.Label(), missing, r.export(ctx).Advice()))
	case missing.Lacks(access.ToStart):
		r.warnf("a step may stop, because the kubeconfig's user lacks permissions:%s", missing.Only(access.ToStart))
	case missing.Lacks(access.Optional) && isStart:
		r.reporter.Say("Muster does without some permissions that the kubeconfig's user lacks:" + missing.String())
		r.lacksOptional = missing
	}

	if isStart && !job.LeavesDNSController {
		return r.tryKeepingDNSController(ctx, api)
	}
	return nil
}

// tryKeepingDNSController finds what no access review shows: a rule that was added to dns-controller's role, and an admission policy.
func (r *Runner) tryKeepingDNSController(ctx context.Context, api *kube.Client) error {
	refusal, err := dnscontroller.TryKeep(ctx, api)
	if err != nil {
		r.warnf("it was not checked whether the API server lets Muster keep dns-controller: %s", humanize.FirstLine(err))
	}
	if refusal == "" {
		return nil
	}

	return r.deny(fmt.Errorf("the API server refuses the labels with which Muster keeps dns-controller, in a dry run:%s\n  Allow that, or to get an admin's credentials, %s",
		refusal, r.export(ctx).Advice()))
}

// deny returns the error of a run that another user could start. A dry run needs only read-only credentials, so it lists that instead.
func (r *Runner) deny(why error) error {
	if !r.request.DryRun {
		return inputErrorf("nothing was changed, because %w", why)
	}
	r.denied = why.Error()
	return nil
}

// mayReplaceNodes reports whether a step is left that replaces nodes, or whose rollback does.
func (q Request) mayReplaceNodes() bool {
	for _, s := range q.stepsLeft() {
		if s.ID.Replaces() != "" || s.ID.ChangesTemplates() != "" {
			return true
		}
	}
	return false
}
