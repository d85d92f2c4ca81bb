package bootprobe

import (
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/testing/kubetest"
)

func TestAnImageThatAWebhookRewritesCountsAsPulled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, node := kubetest.New(), kubetest.ReadyNode("i-1", "us-east-1a")
		api.Admit = func(p *corev1.Pod) error {
			p.Status.Phase = corev1.PodFailed // as it is once every container has failed to start
			for n := range p.Spec.Containers {
				c := &p.Spec.Containers[n]
				c.Image = "cache.example/" + c.Image
				p.Status.ContainerStatuses = append(p.Status.ContainerStatuses, corev1.ContainerStatus{
					Name: c.Name, ImageID: c.Image, State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Reason: "StartError"}},
				})
			}
			return nil
		}
		images := []string{"registry.k8s.io/etcd:v3.6.12", "registry.k8s.io/pause:3.10"}
		if err := (Images{Kube: api.Client(t), Node: &node, Poll: time.Second}).Pull(t.Context(), images, func(line string) { t.Error(line) }); err != nil {
			t.Error(err)
		}
	})
}
