package gossipcmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/gossip/kopsmemberlist/visit"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/kube/portforward"
)

// dialerAndPeers returns the dialer that forwards ports through the API server, nil for direct connections, and the peers to
// query: at, or else the control plane.
func (o *gossipFlags) dialerAndPeers(ctx context.Context, s console.Streams, at []string) (visit.Dialer, []string, error) {
	switch {
	case o.via == "" && (o.kubeconfig != "" || o.context != ""):
		return nil, nil, console.Usagef("--kubeconfig and --context are for --via kubernetes")
	case o.via == "":
		return nil, at, nil
	case o.via != "kubernetes":
		return nil, nil, console.Usagef("--via %q; want kubernetes", o.via)
	}

	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	g, err := portforward.Open(ctx, kube.Config{Kubeconfig: o.kubeconfig, Context: o.context})
	if err != nil {
		return nil, nil, fmt.Errorf("--via kubernetes: %w", err)
	}
	if len(at) == 0 {
		for _, p := range g.Pods() {
			if p.ControlPlane {
				at = append(at, p.Addr.String())
				fmt.Fprintf(s.Err, "%s (%s) through pod %s\n", p.Node, p.Addr, p.Name)
			}
		}
		if len(at) == 0 {
			return nil, nil, errors.New("--via kubernetes: found no kube-apiserver, kops-controller or dns-controller pod with hostNetwork; pass a node's address")
		}
	}
	return g.Dial, at, nil
}
