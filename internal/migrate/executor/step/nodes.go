package step

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kube/pages"
	"github.com/muster-dev/muster/internal/kube/typed"
)

// ErrNoKube reports that [Config.Kube] is needed.
var ErrNoKube = errors.New("there is no kubeconfig for the cluster; pass --kubeconfig or --context")

// RequestTimeout bounds one request to the API.
const RequestTimeout = time.Minute

// NodeIndex finds the Node of an instance.
type NodeIndex struct {
	all []*corev1.Node
	// byKey has each Node under its name, the end of its provider ID, and its addresses.
	byKey map[string][]*corev1.Node
}

// ListNodes reads all Nodes from the API.
func (e *Env) ListNodes(ctx context.Context) (NodeIndex, error) { return listNodes(ctx, e.Kube) }

func listNodes(ctx context.Context, client typed.Client) (NodeIndex, error) {
	if client == nil {
		return NodeIndex{}, ErrNoKube
	}

	x := NodeIndex{byKey: map[string][]*corev1.Node{}}
	if err := pages.EachTyped(ctx, client.CoreV1().Nodes().List, metav1.ListOptions{}, x.add); err != nil {
		return NodeIndex{}, fmt.Errorf("list nodes: %w", err)
	}
	return x, nil
}

func (x *NodeIndex) add(n *corev1.Node) {
	x.all = append(x.all, n)
	keys := []string{n.Name, path.Base(n.Spec.ProviderID)}
	for _, a := range n.Status.Addresses {
		keys = append(keys, a.Address)
	}
	for _, key := range keys {
		x.byKey[key] = append(x.byKey[key], n)
	}
}

// All returns every Node.
func (x NodeIndex) All() []*corev1.Node { return x.all }

// ForInstance returns the Node of an instance; nil if it has not registered.
func (x NodeIndex) ForInstance(i cloud.Instance) *corev1.Node {
	for _, n := range slices.Concat(x.byKey[path.Base(i.ID)], x.byKey[path.Base(i.Name)]) {
		if i.RunsNode(n.Name, n.Spec.ProviderID) {
			return n
		}
	}
	return nil
}

// WithAddress returns the Nodes that have an instance's address. That is weaker than [ForInstance]: addresses are used
// again, and in other clusters too.
func (x NodeIndex) WithAddress(i cloud.Instance) []*corev1.Node { return x.byKey[i.Addr.String()] }

// EachPod calls visit with every pod that has not succeeded, a page at a time.
func (e *Env) EachPod(ctx context.Context, visit func(*corev1.Pod)) error {
	options := metav1.ListOptions{FieldSelector: "status.phase!=Succeeded"}
	if err := pages.EachTyped(ctx, e.Kube.CoreV1().Pods(metav1.NamespaceAll).List, options, visit); err != nil {
		return fmt.Errorf("list pods: %w", err)
	}
	return nil
}
