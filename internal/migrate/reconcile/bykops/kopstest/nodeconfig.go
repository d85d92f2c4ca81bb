package kopstest

import (
	"context"
	"errors"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/cluster/store"
)

// nodeLabels returns the labels that kOps has rendered for a group's Nodes. It writes the same ones into the node configuration
// and into the group's tags, from which kops-controller copies them (v1.36.2:pkg/nodelabels/builder.go, BuildNodeLabels). The
// name of the group is among them only if spec.nodeLabels has it.
func (b *Booter) nodeLabels(ctx context.Context, g cloud.Group) (map[string]string, error) {
	role := "node"
	if g.Role == cluster.RoleControlPlane {
		role = "control-plane"
	}
	object, err := b.Store.Get(ctx, store.Layout(b.Cluster).NodeConfig(role, g.Name))
	if errors.Is(err, store.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var config struct {
		Kubelet struct {
			NodeLabels map[string]string `yaml:"nodeLabels"`
		} `yaml:"KubeletConfig"`
	}
	err = spec.Decode(object.Data, &config)
	return config.Kubelet.NodeLabels, err
}
