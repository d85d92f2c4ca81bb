package probesource

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// Membership finds the instance group of Nodes by the cloud's instances. Observing the cloud takes some twenty
// requests, so all probe sources share one Membership, which observes only when a Node is not known yet. It is safe for
// concurrent use.
type Membership struct {
	// Observe observes the cloud, with a deadline of its own. Required.
	Observe func(context.Context) (*cloud.Observation, error)

	mu       sync.Mutex        // guards what follows; held while the cloud is observed
	groups   map[nodeID]string // empty for a Node that belonged to no group when it was looked up
	observed time.Time
	err      error // of the last observation
}

// nodeID identifies a Node. Some clouds reuse names, and the provider ID may be set after the Node has registered.
type nodeID struct{ name, providerID string }

func idOf(n corev1.Node) nodeID { return nodeID{n.Name, n.Spec.ProviderID} }

// lookupInterval is how often Nodes without a group are looked up again. A cloud may list an instance late.
const lookupInterval = 30 * time.Second

// nodesInGroup returns the nodes that belong to a group. If the cloud cannot be observed, it returns those that are known, and the
// error only if there is none.
func (m *Membership) nodesInGroup(ctx context.Context, nodes []corev1.Node, group string) ([]corev1.Node, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if slices.ContainsFunc(nodes, m.needsInstanceGroupLookup) {
		m.lookUp(ctx, nodes)
	}
	members := slices.DeleteFunc(slices.Clone(nodes), func(n corev1.Node) bool { return m.groups[idOf(n)] != group })
	if len(members) == 0 && m.err != nil {
		return nil, fmt.Errorf("list the instances of %s: %w", group, m.err)
	}
	return members, nil
}

func (m *Membership) needsInstanceGroupLookup(n corev1.Node) bool {
	group, known := m.groups[idOf(n)]
	return !known || group == "" && time.Since(m.observed) >= lookupInterval
}

// lookUp records the group of each node. A node keeps a group that is known, since an observation may be incomplete.
func (m *Membership) lookUp(ctx context.Context, nodes []corev1.Node) {
	seen, err := m.Observe(ctx)
	m.observed, m.err = time.Now(), err
	if m.groups == nil {
		m.groups = make(map[nodeID]string)
	}
	for _, n := range nodes {
		group := m.groups[idOf(n)]
		if group == "" && err == nil {
			group = instanceGroupNameOf(seen, n)
		}
		m.groups[idOf(n)] = group
	}
}

func instanceGroupNameOf(seen *cloud.Observation, n corev1.Node) string {
	for _, g := range seen.Groups {
		if slices.ContainsFunc(g.Instances, func(i cloud.Instance) bool { return i.RunsNode(n.Name, n.Spec.ProviderID) }) {
			return g.Name
		}
	}
	return ""
}
