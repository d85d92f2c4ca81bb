package etcdguard

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/observe"
)

// A Mark identifies the data that etcd has at one time. A run stores one before it terminates a control-plane node, and compares
// afterwards.
type Mark struct {
	At time.Time `json:"at"`
	// Cluster is the UID of the namespace kube-system, which an empty etcd gets anew.
	Cluster string `json:"cluster"`
	// Revision is that of the etcd cluster main, which grows with every write.
	Revision uint64 `json:"revision"`
	// Volumes are those that the members use, as far as the cloud shows it.
	Volumes []Volume `json:"volumes,omitempty"`
	// Loss is what a comparison has found. It is kept, since the revision of old data catches up as the cluster runs.
	Loss *Loss `json:"loss,omitempty"`
}

// Volume is the volume of a member.
type Volume struct {
	Etcd   string `json:"etcd"`
	Member string `json:"member"`
	ID     string `json:"id"`
}

// Loss is data that etcd has had, and does not have.
type Loss struct {
	// What says how that shows, and Where where the data is.
	What  string `json:"what"`
	Where string `json:"where"`
	// OtherVolume is true if a member has started on another volume. The loss then ends when it has its own again.
	OtherVolume bool `json:"otherVolume,omitempty"`
}

// Mark returns the mark of an observed cluster. It needs the API.
func (g Guard) Mark(ctx context.Context, seen *observe.Cluster) (Mark, error) {
	volumes, err := seen.EtcdVolumes(ctx)
	if err != nil {
		return Mark{}, fmt.Errorf("list the etcd volumes: %w", err)
	}
	m := Mark{At: time.Now().UTC().Truncate(time.Second)}
	for _, v := range volumes {
		if v.Instance != "" || !slices.ContainsFunc(volumes, func(other cloud.EtcdVolume) bool { return other.ID != v.ID && isSameMember(other, v) }) {
			m.Volumes = append(m.Volumes, Volume{v.Etcd, v.Member, v.ID})
		}
	}
	m.Cluster, m.Revision, err = g.readIdentity(ctx)
	return m, err
}

func isSameMember(a, b cloud.EtcdVolume) bool { return a.Etcd == b.Etcd && a.Member == b.Member }

// readIdentity makes two reads without a resource version, which the API server answers with etcd's current data.
func (g Guard) readIdentity(ctx context.Context) (cluster string, revision uint64, _ error) {
	data, err := g.Kube.CoreV1().RESTClient().Get().Resource("namespaces").Name(metav1.NamespaceSystem).SetHeader("Accept", "application/json").DoRaw(ctx)
	var namespace metav1.PartialObjectMetadata
	if err == nil {
		err = json.Unmarshal(data, &namespace)
	}
	if err != nil {
		return "", 0, fmt.Errorf("read the namespace %s: %w", metav1.NamespaceSystem, err)
	}
	nodes, err := g.Kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{Limit: 1})
	if err == nil {
		revision, err = strconv.ParseUint(nodes.ResourceVersion, 10, 64)
	}
	if err != nil {
		return "", 0, fmt.Errorf("read the revision of etcd: %w", err)
	}
	return string(namespace.UID), revision, nil
}

// LossSince returns what etcd has lost since a mark; nil if nothing is known to be lost. It needs the API.
func (g Guard) LossSince(ctx context.Context, m Mark, seen *observe.Cluster) (*Loss, error) {
	volumes, err := seen.EtcdVolumes(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the etcd volumes: %w", err)
	}
	isAttached := func(marked Volume) bool {
		return slices.ContainsFunc(volumes, func(v cloud.EtcdVolume) bool { return v.ID == marked.ID && v.Instance != "" })
	}
	detached := slices.DeleteFunc(slices.Clone(m.Volumes), isAttached)
	if m.Loss != nil && (!m.Loss.OtherVolume || len(detached) > 0) {
		return m.Loss, nil
	}
	for _, own := range detached {
		if other, found := lists.Find(volumes, func(v cloud.EtcdVolume) bool { return v.Etcd == own.Etcd && v.Member == own.Member && v.Instance != "" }); found {
			return &Loss{
				What:  fmt.Sprintf("member %s of etcd cluster %s has started on volume %s instead of %s", own.Member, own.Etcd, other.ID, own.ID),
				Where: fmt.Sprintf("its data up to %s is on %s; do not delete that volume", m.clock(), own.ID), OtherVolume: true,
			}, nil
		}
	}
	switch cluster, revision, err := g.readIdentity(ctx); {
	case err != nil:
		return nil, err
	case cluster != m.Cluster:
		return &Loss{What: "etcd has the data of another cluster, or is empty", Where: m.whereDiscardedDataIs()}, nil
	case revision < m.Revision:
		return &Loss{What: fmt.Sprintf("etcd has gone back in time, from revision %d to %d", m.Revision, revision), Where: m.whereDiscardedDataIs()}, nil
	}
	return nil, nil
}

// whereDiscardedDataIs is for a restore or a new etcd cluster, before which etcd-manager moves the data aside
// (etcd-manager v3.0.20260707:pkg/etcd/etcdserver.go:547).
func (m Mark) whereDiscardedDataIs() string {
	var ids []string
	for _, v := range m.Volumes {
		if v.Etcd == "main" {
			ids = append(ids, v.ID)
		}
	}
	volumes := "the volumes that etcd cluster main had then"
	if len(ids) > 0 {
		volumes = strings.Join(ids, ", ")
	}
	return fmt.Sprintf("the data up to %s is on %s, in the folder data-trashcan if etcd-manager has discarded it; only the backups from before that time have it too", m.clock(), volumes)
}

func (m Mark) clock() string { return m.At.Format("2006-01-02 15:04:05 UTC") }
