package karpenter

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"

	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/lists"
)

// The API paths of the three kinds, in the only version that kOps 1.34 to 1.37 install.
const (
	NodeClassesPath = "/apis/karpenter.k8s.aws/v1/ec2nodeclasses"
	NodePoolsPath   = "/apis/karpenter.sh/v1/nodepools"
	NodeClaimsPath  = "/apis/karpenter.sh/v1/nodeclaims"
)

const (
	// Addon is the name of kOps's add-on.
	Addon = "karpenter.sh"
	// AddonLabel is on each object of an add-on, with its name.
	AddonLabel = "addon.kops.k8s.io/name"
	// NodePoolLabel names the NodePool of a NodeClaim or Node. It is also a tag of the instance.
	NodePoolLabel = "karpenter.sh/nodepool"

	// ClusterTag and GroupTag are the tags by which kOps and Muster find a group's instances.
	ClusterTag = "KubernetesCluster"
	GroupTag   = "kops.k8s.io/instancegroup"
)

// Metadata is the part of an object's metadata that a migration uses.
type Metadata struct {
	Name              string            `json:"name"`
	UID               string            `json:"uid,omitempty"`
	ResourceVersion   string            `json:"resourceVersion,omitempty"`
	Generation        int64             `json:"generation,omitempty"`
	DeletionTimestamp string            `json:"deletionTimestamp,omitempty"`
	Labels            map[string]string `json:"labels,omitempty"`
	Annotations       map[string]string `json:"annotations,omitempty"`
}

// Generated reports whether kOps's add-on created the object.
func (m Metadata) Generated() bool { return m.Labels[AddonLabel] == Addon }

// NodeClass is an EC2NodeClass.
type NodeClass struct {
	Metadata `json:"metadata"`
	Spec     struct {
		UserData string            `json:"userData"`
		Tags     map[string]string `json:"tags"`
	} `json:"spec"`
	Status struct {
		Conditions []struct {
			Type               string `json:"type"`
			Status             string `json:"status"`
			Message            string `json:"message"`
			ObservedGeneration int64  `json:"observedGeneration"`
		} `json:"conditions"`
	} `json:"status"`
}

// Group returns the instance group that the class launches nodes of: by its nodeup script, or else by its tags. It is empty
// if neither names one.
func (c NodeClass) Group() string {
	if boot, err := bootconfig.Parse([]byte(c.Spec.UserData)); err == nil {
		return boot.Group
	}
	return c.Spec.Tags[GroupTag]
}

// NotReadyReason says why Karpenter would launch nothing from the class; empty if it would (provider:pkg/cloudprovider/cloudprovider.go:109).
func (c NodeClass) NotReadyReason() string {
	for _, condition := range c.Status.Conditions {
		switch {
		case condition.Type != "Ready" || condition.ObservedGeneration != c.Generation:
		case condition.Status == "True":
			return ""
		default:
			return "it is not Ready: " + condition.Message
		}
	}
	return "Karpenter has not reconciled its latest change"
}

// NodePool is a NodePool.
type NodePool struct {
	Metadata `json:"metadata"`
	Spec     struct {
		// Replicas is set for a static NodePool, which keeps that number of nodes whatever their pods.
		Replicas   *int `json:"replicas"`
		Disruption struct {
			Budgets []map[string]any `json:"budgets"`
		} `json:"disruption"`
		Template struct {
			Metadata Metadata  `json:"metadata"`
			Spec     claimSpec `json:"spec"`
		} `json:"template"`
	} `json:"spec"`
}

// Static reports whether the NodePool keeps a fixed number of nodes.
func (p NodePool) Static() bool { return p.Spec.Replicas != nil }

// claimSpec is the spec of a NodeClaim. It keeps every field, so that it can be copied.
type claimSpec map[string]json.RawMessage

// nodeClass returns the name of the EC2NodeClass that the spec refers to.
func (s claimSpec) nodeClass() string {
	var ref struct{ Name string }
	_ = json.Unmarshal(s["nodeClassRef"], &ref) // the CRD requires it; without one the name is empty
	return ref.Name
}

// NodeClaim is a NodeClaim: Karpenter's record of one instance.
type NodeClaim struct {
	Metadata `json:"metadata"`
	Spec     claimSpec `json:"spec"`
	Status   struct {
		ProviderID string `json:"providerID"`
		Conditions []struct {
			Type    string `json:"type"`
			Status  string `json:"status"`
			Message string `json:"message"`
		} `json:"conditions,omitempty"`
	} `json:"status"`
}

// LaunchFailure returns Karpenter's message on a claim that has no instance yet; empty if it has one
// (karpenter:pkg/controllers/nodeclaim/lifecycle/launch.go).
func (c NodeClaim) LaunchFailure() string {
	for _, condition := range c.Status.Conditions {
		if condition.Type == "Launched" && condition.Status != "True" {
			return condition.Message
		}
	}
	return ""
}

// Instance returns the ID of the claim's instance; empty until Karpenter has launched one.
func (c NodeClaim) Instance() string {
	if c.Status.ProviderID == "" {
		return ""
	}
	return path.Base(c.Status.ProviderID)
}

// Objects are Karpenter's objects in a cluster, or those of one instance group.
type Objects struct {
	Classes []NodeClass
	Pools   []NodePool
	Claims  []NodeClaim
}

// Getter decodes the JSON at a path of the cluster's API.
type Getter func(ctx context.Context, path string, into any) error

// Read returns the EC2NodeClasses and NodePools.
func Read(ctx context.Context, get Getter) (o Objects, err error) {
	if o.Classes, err = list[NodeClass](ctx, get, NodeClassesPath); err != nil {
		return Objects{}, err
	}
	if o.Pools, err = list[NodePool](ctx, get, NodePoolsPath); err != nil {
		return Objects{}, err
	}
	return o, nil
}

// ReadWithClaims returns Karpenter's EC2NodeClasses, NodePools and NodeClaims from the Kubernetes API.
func ReadWithClaims(ctx context.Context, get Getter) (Objects, error) {
	o, err := Read(ctx, get)
	if err == nil {
		o.Claims, err = list[NodeClaim](ctx, get, NodeClaimsPath)
	}
	return o, err
}

func list[T any](ctx context.Context, get Getter, at string) ([]T, error) {
	var answer struct{ Items []T }
	if err := get(ctx, at, &answer); err != nil {
		return nil, fmt.Errorf("list %s: %w", path.Base(at), err)
	}
	return answer.Items, nil
}

// Of returns the EC2NodeClasses of an instance group, the NodePools that refer to them, and the NodeClaims of those.
func (o Objects) Of(group string) (of Objects) {
	of.Classes = slices.DeleteFunc(slices.Clone(o.Classes), func(c NodeClass) bool { return c.Group() != group })
	of.Pools = slices.DeleteFunc(slices.Clone(o.Pools), func(p NodePool) bool {
		_, ok := of.ClassOf(p)
		return !ok
	})
	of.Claims = slices.DeleteFunc(slices.Clone(o.Claims), func(c NodeClaim) bool {
		_, ok := of.PoolOf(c)
		return !ok
	})
	return of
}

// InUse reports whether a NodePool refers to a class.
func (o Objects) InUse(c NodeClass) bool {
	return slices.ContainsFunc(o.Pools, func(p NodePool) bool { return p.Spec.Template.Spec.nodeClass() == c.Name })
}

// HasClaims reports whether a NodePool has nodes, or is launching some.
func (o Objects) HasClaims(p NodePool) bool {
	return slices.ContainsFunc(o.Claims, func(c NodeClaim) bool { return c.Labels[NodePoolLabel] == p.Name })
}

// ClassOf returns the EC2NodeClass of a NodePool.
func (o Objects) ClassOf(p NodePool) (NodeClass, bool) {
	return lists.Find(o.Classes, func(c NodeClass) bool { return c.Name == p.Spec.Template.Spec.nodeClass() })
}

// PoolOf returns the NodePool of a claim.
func (o Objects) PoolOf(c NodeClaim) (NodePool, bool) {
	return lists.Find(o.Pools, func(p NodePool) bool { return p.Name == c.Labels[NodePoolLabel] })
}

// ClaimOf returns the NodeClaim of an instance.
func (o Objects) ClaimOf(instance string) (NodeClaim, bool) {
	return lists.Find(o.Claims, func(c NodeClaim) bool { return c.Instance() == instance })
}

// Claim returns the NodeClaim with a name, unless it is being deleted.
func (o Objects) Claim(name string) (NodeClaim, bool) {
	return lists.Find(o.Claims, func(c NodeClaim) bool { return c.Name == name && c.DeletionTimestamp == "" })
}
