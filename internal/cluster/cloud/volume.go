package cloud

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"
)

// EtcdVolume is a volume that etcd-manager takes for that of a member of an etcd cluster.
type EtcdVolume struct {
	ID string
	// Name is what kOps finds the volume by. etcd-manager ignores it.
	Name         string
	Etcd, Member string
	// Group is set in place of Member on a cloud whose tags name the member's instance group.
	Group string `json:",omitempty"`
	// Tag is the key of the tag without which etcd-manager does not find the volume.
	Tag string `json:",omitempty"`
	// Instance is the ID or name of the instance to which it is attached; empty if it is free.
	Instance string
	// Zone and Attached, the time of that attachment, are known only on AWS.
	Zone     string    `json:",omitempty"`
	Attached time.Time `json:",omitzero"`
}

// EtcdVolumeLister is a [Provider] that can list the volumes of etcd. The tags by which etcd-manager selects them are in
// v1.36.2:pkg/model/components/etcdmanager/model.go:532, and their values in pkg/model/master_volumes.go.
type EtcdVolumeLister interface {
	// EtcdVolumes returns the volumes of all the cluster's etcd clusters, in every zone.
	EtcdVolumes(ctx context.Context) ([]EtcdVolume, error)
}

// ForEtcdTags returns the volume once for each tag whose key is a prefix and the name of an etcd cluster. The value of such a tag is
// MEMBER or MEMBER/ALL-MEMBERS.
func (v EtcdVolume) ForEtcdTags(tags map[string]string, prefix string) (all []EtcdVolume) {
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		if etcd, ok := strings.CutPrefix(key, prefix); ok {
			v.Etcd, v.Tag = etcd, key
			v.Member, _, _ = strings.Cut(tags[key], "/")
			all = append(all, v)
		}
	}
	return all
}
