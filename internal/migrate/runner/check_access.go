package runner

import (
	"context"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube"
)

// accessTimeout bounds the requests of [Runner.deniedAccess].
const accessTimeout = 30 * time.Second

// drainAccess is what the credentials have to allow so that a node can be drained.
var drainAccess = []struct {
	kube.Access
	description string
}{
	{kube.Access{Verb: "create", Resource: "pods", Subresource: "eviction"}, "evict pods"},
	{kube.Access{Verb: "patch", Resource: "nodes"}, "patch nodes"},
}

// checkDrainAccess refuses a run that could drain no node. A dry run needs only read-only credentials, so it lists what they are denied.
func (r *Runner) checkDrainAccess(ctx context.Context) (err error) {
	if !r.apiWorks || !r.request.mayReplaceNodes() {
		return nil
	}

	r.denied, err = r.deniedAccess(ctx)
	if err != nil {
		r.warnf("it was not checked whether the kubeconfig's user may drain nodes: %s", humanize.FirstLine(err))
	}
	if len(r.denied) == 0 || r.request.DryRun {
		return nil
	}

	return inputErrorf("the kubeconfig's user may not %s, so no node could be drained; nothing was changed. To get an admin's credentials, %s",
		strings.Join(r.denied, " or "), r.export(ctx).Advice())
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

// deniedAccess returns what a drain needs and the kubeconfig does not allow. The error says why the API server could not tell.
func (r *Runner) deniedAccess(ctx context.Context) (denied []string, _ error) {
	api, err := kube.Open(r.api)
	if err != nil {
		return nil, err
	}
	defer api.Close()

	ctx, cancel := context.WithTimeout(ctx, accessTimeout)
	defer cancel()

	for _, a := range drainAccess {
		allowed, err := api.IsAllowed(ctx, a.Access)
		if err != nil {
			return denied, err
		}
		if !allowed {
			denied = append(denied, a.description)
		}
	}

	return denied, nil
}
