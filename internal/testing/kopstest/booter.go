package kopstest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// Booter turns instances into nodes. An instance becomes one only if nodeup would
// succeed on it, by rules that are taken from kOps's source and not from the product:
// with an empty list of addresses it never does. What joined stays a
// node until its instance goes. It plays what else runs on nodes as far as a roll
// depends on it: static pods of the control plane, kubelets that run pods, end
// them and probe, and kOps's pruning of dns-controller.
//
// All that it knows of the cluster it reads from the cluster, so that one may take
// another's place.
type Booter struct {
	Cluster  string
	Store    store.Store
	Provider cloud.Provider
	// Kube is the API that nodes register with, package kubetest's or a real one.
	Kube typed.Client
	// Every is the pause between two observations. 0: half a second.
	Every time.Duration
	// Wake ends that pause, for a test that knows when something is due. Default none.
	Wake <-chan struct{}
	// Environment plays machines and the network between them in more detail. If nil, a model
	// of nodeup on AWS decides whether an instance joins.
	Environment Environment
	// RealAddons leaves the add-ons to a test that applies them with the real kOps.
	RealAddons bool
	// NoWebPods leaves out the pod shop/web-ID that each worker has otherwise, for a test with workloads of its own.
	NoWebPods bool
	// NoHeartbeats leaves each Node's status as it is, which makes a large cluster cheap.
	NoHeartbeats bool
	// EditNode changes a Node before it registers. Default none.
	EditNode func(g cloud.Group, n *corev1.Node)

	refuse atomic.Pointer[func(g cloud.Group, i cloud.Instance) bool]
	// registry is the only one that kubelets can pull from; see [Booter.RestrictPulls].
	registry    atomic.Pointer[string]
	cutOff      atomic.Pointer[func(node string) bool]
	resolvers   atomic.Pointer[func(node string) Resolver]
	backupsFail atomic.Pointer[func(instance string) bool]
	// backedUp has the last backup of each etcd-manager that has led, by instance and etcd cluster. Only [Booter.Run] uses it.
	backedUp map[[2]string]time.Time

	mu           sync.Mutex // guards what follows
	nodes        int
	joined       int // nodes that joined since the first observation
	observations int
	lastErr      error // of the last observation
}

// Environment is where machines stand.
type Environment interface {
	// Prepare takes note of what there is, before anything boots.
	Prepare(ctx context.Context, seen *observe.Cluster) error
	// Boot does what an instance does until its kubelet registers. The error says why it
	// does not; it is called again until there is none.
	Boot(ctx context.Context, g cloud.Group, i cloud.Instance) error
}

// NodeEditor is a [Environment] that changes Nodes before they register.
type NodeEditor interface {
	EditNode(n *corev1.Node)
}

// Run boots machines until ctx ends. What cannot be seen is looked at again.
func (b *Booter) Run(ctx context.Context) {
	// An instance counts once. It registers again if its Node is deleted after the cloud was read.
	counted := map[string]bool{}
	for {
		nodes, err := b.observe(ctx)
		b.mu.Lock()
		if b.lastErr = err; err == nil {
			for id := range nodes {
				if b.observations > 0 && !counted[id] {
					b.joined++
				}
				counted[id] = true
			}
			b.nodes = len(nodes)
			b.observations++
		}
		b.mu.Unlock()
		every := b.Every
		if every == 0 {
			every = 500 * time.Millisecond
		}
		select {
		case <-time.After(every):
		case <-b.Wake:
		case <-ctx.Done():
			return
		}
	}
}

// Refuse keeps instances from joining, whatever their configuration.
func (b *Booter) Refuse(which func(g cloud.Group, i cloud.Instance) bool) { b.refuse.Store(&which) }

// RestrictPulls lets probe pods start only with images of one registry.
func (b *Booter) RestrictPulls(registry string) { b.registry.Store(&registry) }

func (b *Booter) refuses(g cloud.Group, i cloud.Instance) bool {
	which := b.refuse.Load()
	return which != nil && (*which)(g, i)
}

// Settled waits until the first nodes are there.
func (b *Booter) Settled(ctx context.Context) error {
	for {
		b.mu.Lock()
		observations := b.observations
		b.mu.Unlock()
		if observations > 0 {
			return nil
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("%w: %s", ctx.Err(), b)
		}
	}
}

// Joined returns how many nodes have joined since the first ones.
func (b *Booter) Joined() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.joined
}

// String says how many nodes there are, for messages of tests.
func (b *Booter) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	text := fmt.Sprintf("%d nodes, %d of them joined meanwhile", b.nodes, b.joined)
	if b.lastErr != nil {
		text += "; the last look: " + b.lastErr.Error()
	}
	return text
}

// place is a machine that is a node, or became one in this look.
type place struct {
	cloud.Instance
	group string
	role  cluster.Role
	node  *corev1.Node
}

// observe does once what machines do: it boots those that would join, and lets each
// node's kubelet work. It returns the nodes by instance ID.
func (b *Booter) observe(ctx context.Context) (map[string]place, error) {
	seen, err := observe.ReadStore(ctx, b.Store, b.Cluster)
	if err != nil {
		return nil, err
	}
	if err := seen.Observe(ctx, b.Provider); err != nil {
		return nil, err
	}
	if seen.Cloud == nil {
		return nil, seen.CloudError
	}
	list, err := b.Kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	registered := make(map[string]*corev1.Node)
	for i := range list.Items {
		registered[list.Items[i].Name] = &list.Items[i]
	}
	boots, err := b.whoBoots(ctx, seen, list.Items)
	if err != nil {
		return nil, err
	}
	there, booted := make(map[string]place), map[string]bool{}
	for _, g := range seen.Cloud.Groups {
		for _, i := range g.Instances {
			if strings.Contains(i.State, "terminat") || strings.Contains(i.State, "shutting") || strings.HasPrefix(i.State, "warmed") {
				continue
			}
			at := place{Instance: i, group: g.Name, role: g.Role, node: registered[i.ID]}
			if at.node == nil {
				config, err := b.readNodeConfig(ctx, g)
				if err != nil {
					return nil, err
				}
				if b.refuses(g, i) || !boots(g, i, config) {
					continue
				}
				// A control-plane instance registers through its own API server, which needs the volumes of etcd.
				// The group may have been read before it was enlarged, and its instances afterwards.
				surplus := g.Enlarged || g.Role == cluster.RoleControlPlane && g.Desired == 1 && len(g.Living()) > 1
				if booted[i.Addr.String()] = true; surplus && slices.ContainsFunc(g.Living(), func(other cloud.Instance) bool { return registered[other.ID] != nil }) {
					continue
				}
				if at.node, err = b.join(ctx, seen, g, i, config); err != nil {
					return nil, fmt.Errorf("boot %s: %w", i.ID, err)
				}
			}
			there[i.ID] = at
		}
	}
	for name := range registered {
		if _, ok := there[name]; !ok {
			if err := b.Kube.CoreV1().Nodes().Delete(ctx, name, metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
				return nil, err
			}
		}
	}
	return there, errors.Join(b.kubelets(ctx, seen.Cloud, there, booted), b.prune(ctx, seen, there), b.takeBackups(ctx, seen, there))
}

// gossipAnnotation marks the Node of a control-plane instance that runs protokube.
const gossipAnnotation = "kopstest.muster.dev/gossip"

// whoBoots returns the question whether an instance becomes a node now.
func (b *Booter) whoBoots(ctx context.Context, seen *observe.Cluster, nodes []corev1.Node) (func(cloud.Group, cloud.Instance, nodeConfig) bool, error) {
	if b.Environment != nil {
		return func(g cloud.Group, i cloud.Instance, _ nodeConfig) bool { return b.Environment.Boot(ctx, g, i) == nil }, b.Environment.Prepare(ctx, seen)
	}
	// Without any Node the test is only beginning, and its cluster has a past: outdated instances booted before the last update.
	beginning := len(nodes) == 0
	meshUp := beginning || slices.ContainsFunc(nodes, func(n corev1.Node) bool { return n.Annotations[gossipAnnotation] != "" })
	return func(g cloud.Group, i cloud.Instance, config nodeConfig) bool {
		return beginning && i.Generation != cloud.GenerationNew || firstBoot(seen.Cloud, g, i, config, meshUp) == nil
	}, nil
}

// staticParts are the pods that every control-plane node of kOps runs by itself.
var staticParts = []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "etcd-manager-main", "etcd-manager-events"}

// join registers a node. Its pods come first, so that one that is there has them.
func (b *Booter) join(ctx context.Context, seen *observe.Cluster, g cloud.Group, i cloud.Instance, config nodeConfig) (*corev1.Node, error) {
	var pods []corev1.Pod
	switch g.Role {
	case cluster.RoleControlPlane:
		if err := b.markEtcdCreated(ctx, seen); err != nil {
			return nil, err
		}
		for _, part := range staticParts {
			pods = append(pods, kubetest.StaticPod(part, i.ID))
		}
		for _, etcd := range seen.Features.Spec.Cluster.At("etcdClusters").Items() {
			if part := "etcd-manager-" + etcd.At("name").Text(); !slices.Contains(staticParts, part) {
				pods = append(pods, kubetest.StaticPod(part, i.ID))
			}
		}
	case cluster.RoleNode:
		if !b.NoWebPods {
			pods = append(pods, kubetest.RunningPod("shop", "web-"+i.ID, i.ID, "web", map[string]string{"app": "web"}))
		}
	}
	for _, p := range pods {
		if err := b.create(ctx, p); err != nil {
			return nil, err
		}
	}
	node := kubetest.ReadyNode(i.ID, i.Zone)
	node.Status.Conditions[0].LastTransitionTime = metav1.Now()
	node.Labels = config.Kubelet.NodeLabels
	if g.Role == cluster.RoleControlPlane && (config.Gossip || i.Generation != cloud.GenerationNew) {
		node.Annotations = map[string]string{gossipAnnotation: "true"}
	}
	if editor, ok := b.Environment.(NodeEditor); ok {
		editor.EditNode(&node)
	}
	if b.EditNode != nil {
		b.EditNode(g, &node)
	}
	return b.Kube.CoreV1().Nodes().Create(ctx, &node, metav1.CreateOptions{})
}

func (b *Booter) create(ctx context.Context, p corev1.Pod) error {
	_, err := b.Kube.CoreV1().Pods(p.Namespace).Create(ctx, &p, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		return nil
	}
	return err
}
