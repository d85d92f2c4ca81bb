package nextpod

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	podresource "k8s.io/component-helpers/resource"
)

// quotaRefusal matches the message of k8s.io/apiserver, pkg/admission/plugin/resourcequota/controller.go.
var quotaRefusal = regexp.MustCompile(`exceeded quota: .*, requested: (\S+), used: (\S+), limited: (\S+)`)

// exceededQuota has the resources of a ResourceQuota that a pod would exceed.
type exceededQuota struct{ requested, used, limited corev1.ResourceList }

func parseExceededQuota(message string) (exceededQuota, bool) {
	match := quotaRefusal.FindStringSubmatch(message)
	if match == nil {
		return exceededQuota{}, false
	}

	return exceededQuota{parseQuantities(match[1]), parseQuantities(match[2]), parseQuantities(match[3])}, true
}

// parseQuantities reads a list such as "limits.cpu=2,pods=10".
func parseQuantities(text string) corev1.ResourceList {
	all := corev1.ResourceList{}
	for item := range strings.SplitSeq(text, ",") {
		name, value, _ := strings.Cut(item, "=")
		all[corev1.ResourceName(name)], _ = resource.ParseQuantity(value) // the API server has printed it
	}

	return all
}

// fitsWithout reports whether the quota would admit the pod if some of what is used were freed.
func (q exceededQuota) fitsWithout(freed corev1.ResourceList) bool {
	for name, requested := range q.requested {
		total := q.used[name]
		total.Add(requested)
		total.Sub(freed[name])

		if total.Cmp(q.limited[name]) > 0 {
			return false
		}
	}

	return true
}

// IsFullQuota reports whether a message refuses a pod only because of a quota, which would have room without a pod like it. A quota that
// has been lowered below what is used has none even then.
func IsFullQuota(message string) bool {
	quota, isExceeded := parseExceededQuota(message)
	return isExceeded && quota.fitsWithout(quota.requested)
}

// judgeFullQuota lets the refusal of a full quota stand if the end of the predecessor would not make enough room. The next pod may need more
// than that one, because a LimitRange has changed, or a webhook now adds a container.
func (r *Reader) judgeFullQuota(ctx context.Context, refusal, namespace, predecessor string) (Admission, error) {
	if predecessor == "" {
		return Admission{QuotaIsFull: true}, nil
	}

	var running corev1.Pod
	err := decode(ctx, r.get("/api/v1/namespaces", namespace, "pods", predecessor), &running)
	switch {
	case apierrors.IsNotFound(err), IsDenied(err): // the quota may still count a pod that is gone
		return Admission{QuotaIsFull: true}, nil
	case err != nil:
		return Admission{}, fmt.Errorf("read pod %s/%s: %w", namespace, predecessor, err)
	}

	if quota, _ := parseExceededQuota(refusal); !quota.fitsWithout(usageOf(&running)) {
		return Admission{Refusal: refusal}, nil
	}

	return Admission{QuotaIsFull: true}, nil
}

// usageOf returns what a pod uses of a quota, under all names that the Kubernetes documentation gives in "Resource Quotas".
func usageOf(p *corev1.Pod) corev1.ResourceList {
	one := resource.MustParse("1")
	usage := corev1.ResourceList{corev1.ResourcePods: one, "count/pods": one}

	for name, quantity := range podresource.PodRequests(p, podresource.PodResourcesOptions{}) {
		usage[name], usage["requests."+name] = quantity, quantity
	}
	for name, quantity := range podresource.PodLimits(p, podresource.PodResourcesOptions{}) {
		usage["limits."+name] = quantity
	}

	return usage
}
