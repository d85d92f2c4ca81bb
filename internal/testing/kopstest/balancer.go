package kopstest

import (
	"context"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
)

// balancerSite is a [Site] on which the fake can replace a Classic Load Balancer.
type balancerSite interface {
	// CreateBalancer creates the NLB unless it exists, and attaches the control plane to it.
	CreateBalancer(ctx context.Context) error
	// AttachClassic attaches the API's Classic Load Balancers to a group, or detaches them.
	AttachClassic(ctx context.Context, group string, wanted func(name string) bool) error
}

// balancers applies the class of the load balancer (v1.36.2:pkg/model/awsmodel/autoscalinggroup.go:493). A Classic Load Balancer is
// detached at once, and an NLB only with --prune.
func (k *run) balancers(ctx context.Context, roles string) (err error) {
	site, ok := k.site.(balancerSite)
	if !ok || len(k.seen.ClassicBalancers()) == 0 || !isChosen(cluster.RoleControlPlane, roles) {
		return nil
	}
	if !k.spec.HasClassicClass() {
		if err := site.CreateBalancer(ctx); err != nil {
			return err
		}
	}
	for _, g := range k.spec.GroupsOf(cluster.RoleControlPlane) {
		if err := site.AttachClassic(ctx, g.Name, func(name string) bool { return k.spec.HasClassicClass() || slices.Contains(g.ClassicBalancers, name) }); err != nil {
			return err
		}
	}
	k.seen, err = k.site.Observe(ctx)
	return err
}

// certificateNames returns the line of a control-plane node's configuration that differs once an NLB has replaced a Classic Load
// Balancer (v1.36.2:pkg/nodemodel/nodeupconfigbuilder.go:303).
func (k *run) certificateNames() string {
	if len(k.spec.API.AdditionalSANs) == 0 {
		return ""
	}
	return "additionalSANs: [" + strings.Join(k.spec.API.AdditionalSANs, ", ") + "]\n"
}
