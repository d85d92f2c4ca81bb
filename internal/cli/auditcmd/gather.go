package auditcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/audit/workload"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/observe/workloads"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// gatherAudit reads the input of an audit. readErr is why a part could not be read: the audit continues without it, and
// then fails.
func gatherAudit(ctx context.Context, s console.Streams, o auditOptions) (in audit.Input, readErr, err error) {
	fromNodes, err := o.more.ReadNodeFiles(ctx, s) // report errors in files before any request
	if err != nil {
		return in, nil, err
	}
	if len(o.files) > 0 {
		in, err = auditInputFromManifest(ctx, s, o)
	} else {
		in, readErr, err = gatherCluster(ctx, s, o)
	}
	if err != nil {
		return in, nil, err
	}
	return in, readErr, fromNodes.AddTo(&in)
}

// gatherCluster reads the audit's input from a live cluster. readErr is why the cloud or the pods could not be read.
func gatherCluster(ctx context.Context, s console.Streams, o auditOptions) (in audit.Input, readErr, err error) {
	var api *kube.Client
	if o.kube != (kube.Config{}) { // report a wrong kubeconfig before any request
		if api, err = kube.Open(o.kube); err != nil {
			return in, nil, err
		}
		defer api.Close()
	}
	seen, err := o.Observe(ctx, s, statestore.CloudTimeout)
	if err != nil {
		return in, nil, err
	}
	var reader observe.API
	if api != nil {
		reader = api
		seen.InspectNodes(ctx, api)
	}
	if err := workloads.Inspect(ctx, seen, reader); err != nil {
		return in, nil, err
	}
	seen.Version = cmp.Or(o.version, seen.Version)
	in = seen.Audit()
	problem, _, err := seen.Problem(plan.Options{})
	if err != nil {
		problem = observe.ProblemOfSpec(in, plan.Options{})
	}
	in.Plan = observe.Outline(problem)
	if seen.CloudError != "" {
		readErr = fmt.Errorf("could not read the cloud: %s", seen.CloudError)
	}
	if api == nil {
		return in, readErr, nil
	}
	var podsErr error
	in.Workloads, podsErr, err = gatherWorkloads(ctx, s, api, in.Spec)
	return in, errors.Join(readErr, podsErr), err
}

func auditInputFromManifest(ctx context.Context, s console.Streams, o auditOptions) (in audit.Input, err error) {
	m, err := s.ReadManifest(ctx, o.files...)
	if err != nil {
		return in, err
	}
	if in.Manifest, err = audit.ReadManifest(m.Data); err != nil {
		return in, console.Usagef("%s: %w", m.Name, err)
	}
	in.Spec, in.Version = m.Spec, o.version
	in.Plan = observe.Outline(observe.ProblemOfSpec(in, plan.Options{}))
	return in, nil
}

// apiTimeout bounds an audit's requests to the cluster's API.
const apiTimeout = time.Minute

// gatherWorkloads reads the pods. If that fails, found lists them as unreadable, and readErr has the reason.
func gatherWorkloads(ctx context.Context, s console.Streams, api *kube.Client, spec *cluster.Cluster) (found *audit.Workloads, readErr, err error) {
	if console.IsTerminal(s.Err) {
		fmt.Fprintf(s.Err, "muster: reading pods from %s ...\n", api.Base.Host)
	}
	asking, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	found, err = workload.Read(asking, api, spec.Name)
	switch {
	case ctx.Err() != nil:
		return nil, nil, ctx.Err()
	case err != nil:
		gap := cloud.Gap{What: "pods", Why: err.Error()}
		return &audit.Workloads{Gaps: []cloud.Gap{gap}}, fmt.Errorf("could not read pods from the API server %s: %w", api.Base.Host, err), nil
	}
	if spec.UsesNoneDNS() {
		if found.Leftovers, err = workload.Leftovers(asking, api); err != nil {
			found.Gaps = append(found.Gaps, cloud.Gap{What: "leftovers of gossip", Why: humanize.Line(err.Error())})
		}
	}
	return found, nil, nil
}
