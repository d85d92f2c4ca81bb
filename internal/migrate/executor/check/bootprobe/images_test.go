package bootprobe

import (
	"strings"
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

func TestAnImageWhoseRegistryDoesNotAnswerNeedsAWitness(t *testing.T) {
	const image = "registry.example.com/etcd:v3.6.12"
	for name, hasWitness := range map[string]bool{"only the old node has it": false, "a new node has it too": true} {
		synctest.Test(t, func(t *testing.T) {
			api, node := kubetest.New(), kubetest.ReadyNode("i-1", "us-east-1a")
			node.Status.Images = []corev1.ContainerImage{{Names: []string{image}}}
			api.Admit = func(p *corev1.Pod) error {
				waiting := &corev1.ContainerStateWaiting{Reason: "ErrImagePull", Message: "dial tcp 10.0.0.1:443: i/o timeout"}
				p.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: p.Spec.Containers[0].Name, State: corev1.ContainerState{Waiting: waiting}}}
				p.Status.Phase = corev1.PodPending
				return nil
			}

			probe := Images{Kube: api.Client(t), Node: &node, Poll: time.Second}
			if hasWitness {
				probe.Witnesses = []*corev1.Node{node.DeepCopy()}
			}

			err := probe.Pull(t.Context(), []string{image}, func(string) {})
			if (err == nil) != hasWitness || err != nil && !strings.Contains(err.Error(), "cannot pull "+image) {
				t.Errorf("%s: got %v", name, err)
			}
		})
	}
}
