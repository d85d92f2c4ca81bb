package runner

import (
	"context"
	"time"

	"github.com/muster-dev/muster/internal/kube"
)

// accessTimeout bounds the requests of [Runner.DeniedAccess].
const accessTimeout = 30 * time.Second

// drainAccess is what the credentials have to allow so that a node can be drained.
var drainAccess = []struct {
	kube.Access
	description string
}{
	{kube.Access{Verb: "create", Resource: "pods", Subresource: "eviction"}, "evict pods"},
	{kube.Access{Verb: "patch", Resource: "nodes"}, "patch nodes"},
}

// DeniedAccess returns what the run has to do through the cluster's API and the kubeconfig does not allow, such as "evict pods". The
// error says why the API server could not tell. It asks nothing if the API is known not to work, or if the operator replaces the nodes.
func (r *Runner) DeniedAccess(ctx context.Context) (denied []string, _ error) {
	if !r.apiWorks || r.request.OperatorApplies(r.config.Plan.Problem.Via) {
		return nil, nil
	}
	api, err := kube.Open(r.api)
	if err != nil {
		return nil, err
	}
	defer api.Close()
	ctx, cancel := context.WithTimeout(ctx, accessTimeout)
	defer cancel()
	for _, a := range drainAccess {
		switch allowed, err := api.IsAllowed(ctx, a.Access); {
		case err != nil:
			return denied, err
		case !allowed:
			denied = append(denied, a.description)
		}
	}
	return denied, nil
}
