package podmove

import (
	"encoding/json"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/nextpod"
)

// A Pod is what a pod says of itself.
type Pod struct {
	// Owner and Workload are as [health.OwnersOf] returns them.
	Owner, Workload health.Ref
	Labels          map[string]string
	Created         time.Time
	// DataPaths are the directories of its node in which it may keep data. They are destroyed with the node.
	DataPaths []string
	// HasOnlyEmptyDir is true if it seems to keep data in an emptyDir volume, and has no other storage. That data ends with the pod.
	HasOnlyEmptyDir bool
	// RunsOnce is true if the kubelet does not start it again after it has succeeded. That does not show that it will ever end.
	RunsOnce bool

	claims, ephemeralClaims []string
	generateName            string
	// staysOnNode is true if no drain evicts it.
	staysOnNode               bool
	asksToStay, isSafeToEvict bool
	// hasDeadline is true if the kubelet ends it after activeDeadlineSeconds.
	hasDeadline bool
	// isTiedToNode is true if its operator, and not the scheduler, has chosen its node.
	isTiedToNode bool
}

// Describe returns what a pod says of itself. It needs the pod's managedFields.
func Describe(p *corev1.Pod) Pod {
	d := Pod{
		Labels: p.Labels, Created: p.CreationTimestamp.Time, RunsOnce: health.RunsOnce(p),
		claims: nextpod.ClaimsOf(p), ephemeralClaims: EphemeralClaimsOf(p), generateName: p.GenerateName, staysOnNode: !health.IsEvictable(p),
		asksToStay: health.AsksToStay(p), isSafeToEvict: health.IsSafeToEvict(p), hasDeadline: p.Spec.ActiveDeadlineSeconds != nil,
	}
	d.Owner, d.Workload = health.OwnersOf(p)
	d.isTiedToNode = d.Owner.IsCustom() && (wasCreatedWithNodeName(p) || selectsNodeByName(p))

	// A DaemonSet's pod belongs to its node, and kOps's add-ons keep nothing that they cannot make again.
	isOfKops := p.Labels["kops.k8s.io/managed-by"] == "kops"
	if !d.staysOnNode && !isOfKops && !health.IsMusters(p) {
		d.DataPaths = dataPaths(p)
		d.HasOnlyEmptyDir = len(d.claims)+len(d.DataPaths) == 0 && keepsDataInEmptyDir(p, d.Workload)
	}

	return d
}

// HasOwner reports whether the pod has a controller.
func (p Pod) HasOwner() bool { return p.Owner != health.Ref{} }

// IsLost reports whether nothing would create the pod again, and it does not end by itself either.
func (p Pod) IsLost() bool { return !p.HasOwner() && !p.RunsOnce && !p.staysOnNode }

// MayEndWithNode reports whether the pod is an operator's, and made for its node. [Judge] says whether it does end with that node.
func (p Pod) MayEndWithNode() bool { return p.isTiedToNode && len(p.claims) == 0 }

// wasCreatedWithNodeName reports whether a client has set spec.nodeName. A binding by the scheduler leaves that field without a manager.
func wasCreatedWithNodeName(p *corev1.Pod) bool {
	for _, entry := range p.ManagedFields {
		if entry.FieldsV1 == nil || entry.Subresource != "" {
			continue
		}

		var fields struct {
			Spec struct {
				NodeName *struct{} `json:"f:nodeName"`
			} `json:"f:spec"`
		}
		data, _ := entry.FieldsV1.MarshalJSON()
		_ = json.Unmarshal(data, &fields) // an entry that cannot be read manages nothing

		if fields.Spec.NodeName != nil {
			return true
		}
	}

	return false
}

// selectsNodeByName reports whether a pod has the affinity with which a DaemonSet, and the controllers that imitate one, place their pods.
func selectsNodeByName(p *corev1.Pod) bool {
	affinity := p.Spec.Affinity
	if affinity == nil || affinity.NodeAffinity == nil || affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution == nil {
		return false
	}

	for _, term := range affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms {
		for _, field := range term.MatchFields {
			isByName := field.Key == metav1.ObjectNameField && field.Operator == corev1.NodeSelectorOpIn
			if isByName && slices.Equal(field.Values, []string{p.Spec.NodeName}) {
				return true
			}
		}
	}

	return false
}
