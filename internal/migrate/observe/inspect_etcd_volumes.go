package observe

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
)

func (c *Cluster) inspectEtcdVolumes(ctx context.Context, _ Sources) {
	if !c.Audit().NeedsMigration() {
		return
	}
	release, err := kops.ParseAnyRelease(c.Version)
	if err == nil && !release.Has(kops.ControlPlaneTag) {
		c.AddInspectionGap("etcd volumes", fmt.Sprintf("Muster finds them by a tag that kOps %s adds", kops.ControlPlaneTag.First()))
		return
	}
	switch c.Inspection.Run.EtcdVolumes, err = c.ListEtcdVolumes(ctx); {
	case errors.Is(err, cloud.ErrDenied):
		c.AddDeniedRead("etcd volumes", c.describeCloudError(err))
	case err != nil:
		c.AddInspectionGap("etcd volumes", err.Error())
	}
}

// EtcdVolumes is [Cluster.ListEtcdVolumes] for a caller that can do without the list if a cloud other than AWS refuses it.
func (c *Cluster) EtcdVolumes(ctx context.Context) ([]cloud.EtcdVolume, error) {
	volumes, err := c.ListEtcdVolumes(ctx)
	if c.Spec.Cloud != cluster.AWS && ctx.Err() == nil && !errors.Is(err, cloud.ErrTransient) {
		return volumes, nil
	}
	return volumes, err
}

// ListEtcdVolumes lists the volumes that etcd-manager would find. The result is nil, and not empty, if there is nothing to compare with
// the spec.
func (c *Cluster) ListEtcdVolumes(ctx context.Context) ([]cloud.EtcdVolume, error) {
	if len(c.Features.Spec.EtcdMembers()) == 0 {
		return nil, nil
	}
	lister, ok := c.provider.(cloud.EtcdVolumeLister)
	switch {
	case !ok && c.Spec.Cloud != cluster.AWS:
		return nil, nil // which the audit reports
	case !ok:
		return nil, errors.New("the cloud was not read")
	}
	if gap, incomplete := c.Cloud.Incomplete(); incomplete && gap.What != cloud.GapLoadBalancers && gap.What != cloud.GapListeners {
		return nil, errors.New("the control plane's instances were not read")
	}
	listed, err := lister.EtcdVolumes(ctx)
	if err != nil {
		return nil, err
	}
	volumes := []cloud.EtcdVolume{}
	for _, v := range listed {
		if v.Member = c.memberOf(v); v.Member != "" || v.Group == "" { // no node looks for the volume of an instance group that is gone
			volumes = append(volumes, v)
		}
	}
	return volumes, nil
}

// memberOf returns a volume's member as the spec names it.
func (c *Cluster) memberOf(v cloud.EtcdVolume) string {
	if v.Group != "" {
		return c.Features.Spec.EtcdMemberOf(v.Etcd, v.Group)
	}
	for _, m := range c.Features.Spec.EtcdMembers() {
		if c.Spec.Cloud == cluster.DigitalOcean && strings.ReplaceAll(m.Name, ".", "-") == v.Member { // whose tags have no dots
			return m.Name
		}
	}
	return v.Member
}
