package observe

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/cluster/karpenter"
	"github.com/muster-dev/muster/internal/cluster/store"
)

// nodeupScript is what kOps writes in place of a launch template for a group that Karpenter manages
// (v1.35.1:pkg/model/bootstrapscript.go).
type nodeupScript struct {
	text []byte
	err  error // why it could not be read
}

func (c *Cluster) readKarpenterGroupNodeupScripts(ctx context.Context, st store.Store) {
	c.scripts = map[string]nodeupScript{}
	for _, g := range c.Spec.Groups {
		if g.Karpenter {
			object, err := st.Get(ctx, store.Paths(c.Spec.Name).NodeupScript(g.Name))
			c.scripts[g.Name] = nodeupScript{object.Data, err}
		}
	}
}

// NodeupScript returns the script that the next node of a Karpenter group has to boot with. It may hold credentials.
func (c *Cluster) NodeupScript(group string) (string, error) {
	script := c.scripts[group]
	if script.err != nil {
		return "", fmt.Errorf("read the nodeup script of %s: %w", group, script.err)
	}
	return string(script.text), nil
}

// addKarpenterGroups completes an observation with what only the state store knows of the groups that Karpenter manages: that
// they exist even without instances, and what their next instance boots with.
func (c *Cluster) addKarpenterGroups(o *cloud.Observation) {
	if o.Cloud != cluster.AWS {
		return
	}
	for _, spec := range c.Spec.Groups {
		if !spec.Karpenter {
			continue
		}
		at, found := slices.BinarySearchFunc(o.Groups, spec.Name, func(g cloud.Group, name string) int { return strings.Compare(g.Name, name) })
		if !found {
			o.Groups = slices.Insert(o.Groups, at, cloud.Group{Name: spec.Name, Instances: []cloud.Instance{}})
		}
		g := &o.Groups[at]
		if g.ID != "" {
			continue // an Auto Scaling group from before spec.manager was set
		}
		g.Karpenter, g.Role, g.Desired = true, spec.Role, len(g.Living())
		if role, ok := o.WorkersRole(c.Spec); ok && g.Template.Permissions == "" && spec.Profile == "" {
			g.Template.Permissions = role.Name
		}
		o.Gaps = slices.DeleteFunc(o.Gaps, func(gap cloud.Gap) bool {
			return gap.Subject == g.Name && (gap.What == cloud.GapBoot || gap.What == "role")
		})
		if err := c.setKarpenterTemplate(g); err != nil {
			o.Gaps = append(o.Gaps, cloud.Gap{What: cloud.GapBoot, Subject: g.Name, Why: err.Error()})
		}
	}
}

// setKarpenterTemplate takes a group's template from its nodeup script, and compares its instances with it.
func (c *Cluster) setKarpenterTemplate(g *cloud.Group) error {
	script, err := c.NodeupScript(g.Name)
	if err != nil {
		return err
	}
	boot, err := bootconfig.Parse([]byte(script))
	if err != nil {
		return fmt.Errorf("the nodeup script of %s: %w", g.Name, err)
	}
	t := &g.Template
	t.ID, t.Hash, t.Boot = "nodeupscript.sh", bootconfig.Hash([]byte(script)), boot
	t.Version = t.Hash[:8]
	for n := range g.Instances {
		switch i := &g.Instances[n]; {
		case i.Boot == nil:
			i.Generation = cloud.GenerationUnknown
		case sameBootConfig(i.Boot, boot):
			i.Generation, i.Version, i.Boot = cloud.GenerationNew, t.Version, nil
		default:
			i.Generation = cloud.GenerationOld
		}
	}
	return nil
}

// sameBootConfig compares what kOps's script determines, and not what an operator may have put around it.
func sameBootConfig(a, b *cloud.BootConfig) bool {
	return a.ConfigHash == b.ConfigHash && a.KopsVersion == b.KopsVersion && a.ConfigBase == b.ConfigBase && a.CAHash == b.CAHash &&
		slices.Equal(a.Servers, b.Servers) && slices.Equal(a.APIServerIPs, b.APIServerIPs)
}

// maxKarpenterList bounds the list of EC2NodeClasses or NodePools, in bytes.
const maxKarpenterList = 32 << 20

// inspectKarpenter reads Karpenter's objects, if the spec has a group that it manages.
func (c *Cluster) inspectKarpenter(ctx context.Context, from Sources) {
	if len(c.scripts) == 0 {
		return
	}
	k := &c.Inspection.Karpenter
	k.Scripts = map[string]string{}
	for _, g := range c.Spec.Groups {
		// kOps creates the node configuration of every group, so without one it has not been applied at all.
		switch script, ok := c.scripts[g.Name]; {
		case ok && script.err == nil:
			k.Scripts[g.Name] = string(script.text)
		case errors.Is(script.err, store.ErrNotFound) && c.rawConfigs[g.Name] != nil:
			k.Legacy = append(k.Legacy, g.Name)
		}
	}
	if from.API == nil {
		return
	}
	objects, err := karpenter.Read(ctx, func(ctx context.Context, path string, into any) error {
		return from.API.Get(ctx, path, nil, maxKarpenterList, into)
	})
	switch {
	case err == nil:
		k.Objects = &objects
	case apierrors.IsNotFound(err):
		k.NotServed = true
	default:
		k.Unreadable = err.Error()
	}
}
