package kopsexec

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// errNoKube reports that [Config.Kube] is needed.
var errNoKube = errors.New("there is no kubeconfig for the cluster; pass --kubeconfig or --context")

// pageSize is how many objects one request lists, as in kubectl.
const pageSize = 500

// nodeIndex finds the Node of an instance.
type nodeIndex struct {
	all []*corev1.Node
	// byKey has each Node under its name, the end of its provider ID, and its addresses.
	byKey map[string][]*corev1.Node
}

func (e *Executor) listNodes(ctx context.Context) (nodeIndex, error) {
	if e.Kube == nil {
		return nodeIndex{}, errNoKube
	}
	x := nodeIndex{byKey: map[string][]*corev1.Node{}}
	for options := (metav1.ListOptions{Limit: pageSize}); ; {
		page, err := e.Kube.CoreV1().Nodes().List(ctx, options)
		if err != nil {
			return nodeIndex{}, fmt.Errorf("list nodes: %w", err)
		}
		for n := range page.Items {
			x.add(&page.Items[n])
		}
		if options.Continue = page.Continue; options.Continue == "" {
			return x, nil
		}
	}
}

func (x *nodeIndex) add(n *corev1.Node) {
	x.all = append(x.all, n)
	keys := []string{n.Name, path.Base(n.Spec.ProviderID)}
	for _, a := range n.Status.Addresses {
		keys = append(keys, a.Address)
	}
	for _, key := range keys {
		x.byKey[key] = append(x.byKey[key], n)
	}
}

// forInstance returns the Node of an instance; nil if it has not registered.
func (x nodeIndex) forInstance(i cloud.Instance) *corev1.Node {
	for _, n := range slices.Concat(x.byKey[path.Base(i.ID)], x.byKey[path.Base(i.Name)]) {
		if i.RunsNode(n.Name, n.Spec.ProviderID) {
			return n
		}
	}
	return nil
}

// withAddress returns the Nodes that have an instance's address. That is weaker than [nodeIndex.forInstance]: addresses are used
// again, and in other clusters too.
func (x nodeIndex) withAddress(i cloud.Instance) []*corev1.Node { return x.byKey[i.Addr.String()] }

// eachPod calls visit with every pod that has not succeeded, a page at a time.
func (e *Executor) eachPod(ctx context.Context, visit func(*corev1.Pod)) error {
	for options := (metav1.ListOptions{Limit: pageSize, FieldSelector: "status.phase!=Succeeded"}); ; {
		page, err := e.Kube.CoreV1().Pods(metav1.NamespaceAll).List(ctx, options)
		if err != nil {
			return fmt.Errorf("list pods: %w", err)
		}
		for n := range page.Items {
			visit(&page.Items[n])
		}
		if options.Continue = page.Continue; options.Continue == "" {
			return nil
		}
	}
}
