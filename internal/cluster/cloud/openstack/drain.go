package openstack

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"
	"github.com/gophercloud/gophercloud/v2/openstack/loadbalancer/v2/pools"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/rest"
	"github.com/muster-dev/muster/internal/timing"
)

var _ cloud.Deregisterer = (*Provider)(nil)

const (
	// drainTime is how long kOps lets a member's connections finish (v1.36.2:upup/pkg/fi/cloudup/openstack/instance.go:295).
	drainTime = 20 * time.Second
	// conflictPause is the time between two attempts to change a load balancer that is busy with another change.
	conflictPause = 2 * time.Second
)

// Deregister sets the weight of a server's pool members to 0, as kops rolling-update does, and waits for their connections.
func (p *Provider) Deregister(ctx context.Context, group string, i cloud.Instance) error {
	members, err := p.setDraining(ctx, group, i, true)
	if err != nil || members == 0 {
		return err
	}
	return timing.Sleep(ctx, drainTime)
}

// Register gives a server's drained pool members the weight 1 again.
func (p *Provider) Register(ctx context.Context, group string, i cloud.Instance) error {
	_, err := p.setDraining(ctx, group, i, false)
	return err
}

// setDraining changes a server's members in all of the project's pools, and counts them. The members of a Service's load balancer have the
// server's name, and those of the API's the group's (v1.36.2:upup/pkg/fi/cloudup/openstack/instance.go:227).
func (p *Provider) setDraining(ctx context.Context, group string, i cloud.Instance, draining bool) (members int, _ error) {
	s, err := p.login(ctx)
	if err != nil {
		return 0, err
	}
	client, err := openstack.NewLoadBalancerV2(s.provider, s.region)
	if err != nil {
		return 0, s.explainEndpoint("list pools", err)
	}
	all, err := listAll(ctx, "list pools", pools.List(client, pools.ListOpts{}), pools.ExtractPools)
	if err != nil {
		return 0, err
	}
	for _, pool := range all {
		list, err := listAll(ctx, "list members of pool "+pool.ID, pools.ListMembers(client, pool.ID, pools.ListMembersOpts{}), pools.ExtractMembers)
		for _, m := range list {
			if m.Name == i.Name || m.Name == p.config.Cluster+"-"+group {
				members++
				err = errors.Join(err, setMemberDraining(ctx, client, pool.ID, m, draining))
			}
		}
		if err != nil && !hasStatus(err, http.StatusNotFound) { // the cloud controller removes members too
			return 0, err
		}
	}
	return members, nil
}

func setMemberDraining(ctx context.Context, client *gophercloud.ServiceClient, pool string, m pools.Member, draining bool) error {
	if (m.Weight == 0) == draining {
		return nil
	}
	weight := 1
	if draining {
		weight = 0
	}
	for {
		_, err := pools.UpdateMember(ctx, client, pool, m.ID, pools.UpdateMemberOpts{Weight: &weight}).Extract()
		switch {
		case err == nil:
			return nil
		case !hasStatus(err, http.StatusConflict) || timing.Sleep(ctx, conflictPause) != nil:
			return rest.Classify(fmt.Sprintf("set the weight of member %s of pool %s to %d", m.Name, pool, weight), err)
		}
	}
}

func hasStatus(err error, status int) bool {
	failure, ok := errors.AsType[*rest.Error](err)
	return ok && failure.Status == status
}
