package kopstest

import (
	"context"
	"errors"
	"path"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/observe"
)

// markEtcdCreated writes the marker that etcd-manager leaves when it has created an etcd cluster for the spec that kOps wrote
// (kubernetes-sigs/etcd-manager v3.0.20260707:pkg/controller/controller.go:354).
func (b *Booter) markEtcdCreated(ctx context.Context, seen *observe.Cluster) error {
	for _, etcd := range seen.Features.Spec.Cluster.At("etcdClusters").Items() {
		folder := path.Join(b.Cluster, "backups/etcd", etcd.At("name").Text(), "control")
		_, err := b.Store.Get(ctx, folder+"/etcd-cluster-spec")
		if err == nil {
			_, err = b.Store.Put(ctx, folder+"/etcd-cluster-created", []byte("{}"), store.Any)
		}
		if err != nil && !errors.Is(err, store.ErrNotFound) {
			return err
		}
	}
	return nil
}

// EtcdVolumes implements [cloud.EtcdVolumeLister].
func (p FakeAWS) EtcdVolumes(ctx context.Context) ([]cloud.EtcdVolume, error) {
	s, err := p.Read(ctx)
	return s.Volumes, err
}

// attachVolumes frees the volumes of instances that are gone. Each control-plane instance then attaches the first free volume in its zone of each
// etcd cluster of which it has none (kubernetes-sigs/etcd-manager v3.0.20260707:pkg/volumes/mounter.go:303).
func (s *FakeState) attachVolumes() {
	for n := range s.Volumes {
		if s.instance(s.Volumes[n].Instance) == nil {
			s.Volumes[n].Instance = ""
		}
	}
	for _, i := range s.Instances {
		g := s.Groups[s.group(i.Group)]
		if g.Role != cluster.RoleControlPlane || s.RefusesVolumes {
			continue
		}
		for n, v := range s.Volumes {
			isInZone := v.Zone == "" || v.Zone == g.zone()
			if v.Instance == "" && isInZone && !slices.ContainsFunc(s.Volumes, func(own cloud.EtcdVolume) bool { return own.Instance == i.ID && own.Etcd == v.Etcd }) {
				s.Volumes[n].Instance = i.ID
			}
		}
	}
}
