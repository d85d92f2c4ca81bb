package observe

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloudinit"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube/pages"
)

const (
	// maxLogBytes bounds the read of cloud-init's log, to which each boot adds some 150 kB.
	maxLogBytes = 4 << 20
	// maxPageBytes bounds one page of the list of nodes.
	maxPageBytes = 32 << 20
	// nodeRequestTimeout bounds the list of nodes, and each read of a log.
	nodeRequestTimeout = 10 * time.Second
	// nodesPerGroup is the number of a group's nodes that are tried until one gives a result.
	nodesPerGroup = 3
)

// API is a cluster's API server, as the client of package kube reads it.
type API interface {
	// Get decodes the JSON at a path, of at most limit bytes.
	Get(ctx context.Context, path string, query url.Values, limit int64, answer any) error
	// Read returns the first limit bytes at a path.
	Read(ctx context.Context, path string, query url.Values, limit int64) ([]byte, error)
}

// InspectNodes sets Nodes from cloud-init's log on a node of each instance group, which the kubelet serves through the API
// server. Nodes are matched to the observed instances, so the API of another cluster yields nothing. A failure leaves the
// group unknown, with the reason.
func (c *Cluster) InspectNodes(ctx context.Context, api API) {
	if c.Cloud == nil {
		return
	}
	nodes, err := listNodes(ctx, api)
	found := make([]cloudinit.Evidence, len(c.Cloud.Groups))
	var reads errgroup.Group
	reads.SetLimit(concurrentReads)
	for i, g := range c.Cloud.Groups {
		reads.Go(func() error {
			if err != nil {
				found[i].Source = "list nodes: " + humanize.Line(err.Error())
			} else {
				found[i] = c.inspectGroup(ctx, api, nodesOf(g, nodes))
			}
			return nil
		})
	}
	_ = reads.Wait() // failures are part of the evidence
	c.Nodes = map[string]cloudinit.Evidence{}
	for i, g := range c.Cloud.Groups {
		c.Nodes[g.Name] = found[i]
	}
}

// node is the part of a Node that is used here.
type node struct {
	Metadata struct{ Name string }
	Spec     struct{ ProviderID string }
	Status   struct {
		NodeInfo struct{ OSImage, KubeletVersion string }
	}
}

// runsOn reports whether the node's provider ID or name is an instance's ID or name.
func (n node) runsOn(i cloud.Instance) bool {
	is := func(s string) bool {
		return s != "" && (n.Metadata.Name == s || strings.HasSuffix(n.Spec.ProviderID, "/"+s))
	}
	return is(i.ID) || is(i.Name)
}

func listNodes(ctx context.Context, api API) (all []node, err error) {
	ctx, cancel := context.WithTimeout(ctx, nodeRequestTimeout)
	defer cancel()

	err = pages.Each(ctx, api, "/api/v1/nodes", metav1.ListOptions{}, func(n node) { all = append(all, n) })
	if err != nil {
		return nil, err
	}
	return all, nil
}

// nodesOf returns the nodes of an instance group, those on the current launch template version first.
func nodesOf(g cloud.Group, nodes []node) []node {
	var current, older []node
	for _, i := range g.Living() {
		switch at := slices.IndexFunc(nodes, func(n node) bool { return n.runsOn(i) }); {
		case at < 0:
		case i.Generation == cloud.GenerationNew:
			current = append(current, nodes[at])
		default:
			older = append(older, nodes[at])
		}
	}
	return append(current, older...)
}

// inspectGroup returns the first conclusive evidence from a group's nodes on whether cloud-init rewrites /etc/hosts.
func (c *Cluster) inspectGroup(ctx context.Context, api API, nodes []node) cloudinit.Evidence {
	e := cloudinit.Evidence{Source: "the cluster's API has no node of the instance group"}
	for _, n := range nodes[:min(len(nodes), nodesPerGroup)] {
		system, source := n.Status.NodeInfo.OSImage, cloudinit.LogFile+" of node "+n.Metadata.Name
		if cloudinit.IsFlatcar(system) {
			return cloudinit.Evidence{Hosts: cloudinit.Kept, Source: "node " + n.Metadata.Name + " runs Flatcar"}
		}
		log, err := readLog(ctx, api, n.Metadata.Name)
		if hosts := cloudinit.FromLog(log); hosts != cloudinit.Unknown {
			return cloudinit.Evidence{Hosts: hosts, Source: source, RunsBoothooks: true}
		}
		// On AWS every other distribution that kOps supports runs its user-data with cloud-init.
		e = cloudinit.Evidence{Source: source + " does not show whether cloud-init rewrites /etc/hosts", RunsBoothooks: c.Spec.Cloud == cluster.AWS && system != ""}
		if err != nil {
			e.Source = fmt.Sprintf("read %s: %s", source, humanize.Line(err.Error()))
		}
	}
	return e
}

// readLog returns the beginning of cloud-init's log on a node.
func readLog(ctx context.Context, api API, name string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, nodeRequestTimeout)
	defer cancel()
	return api.Read(ctx, "/api/v1/nodes/"+name+"/proxy/logs/"+cloudinit.LogFile, nil, maxLogBytes)
}
