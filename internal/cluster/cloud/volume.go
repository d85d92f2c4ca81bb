package cloud

import "context"

// EtcdVolume is a volume that etcd-manager takes for that of a member of an etcd cluster.
type EtcdVolume struct {
	ID string
	// Name is what kOps finds the volume by. etcd-manager ignores it.
	Name         string
	Etcd, Member string
	// Instance is the ID of the instance to which it is attached; empty if it is free.
	Instance string
}

// EtcdVolumeLister is a [Provider] that can list the volumes of etcd.
type EtcdVolumeLister interface {
	// EtcdVolumes returns the volumes of all the cluster's etcd clusters, in every zone.
	EtcdVolumes(ctx context.Context) ([]EtcdVolume, error)
}
