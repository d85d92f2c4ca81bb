//go:build linux

package e2e

import (
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/testing/fixture"
	oci "github.com/muster-dev/muster/packaging/image"
)

const agentImageConfig = `cluster: %s
role: worker
ca: /srv/kubernetes/ca.crt
services:
- name: api.internal
  addresses: ["%s:443"]
  balance: 127.0.0.1:7443
hosts: {disabled: true}
`

// runAgentImage imports the image of muster-agent, as make dist writes it, into a worker's containerd. It runs it as a pod without
// capabilities, and calls the API through that agent's balancer.
func runAgentImage(c *cluster) {
	began, node := time.Now(), c.running(worker)[0]
	image := oci.Image{
		Name: "muster-agent", Version: "v1.2.3", Created: began, License: fixture.Path("LICENSE"),
		Binaries: map[string][]string{"muster": {bin("muster-agent")}},
	}
	var archive strings.Builder
	digest, err := image.Write(&archive)
	c.must(err)
	c.must(node.WriteFile("/agent-image/image.tar", archive.String()))
	c.must(node.WriteFile("/agent-image/node.yaml", fmt.Sprintf(agentImageConfig, clusterName, c.running(controlPlane)[0].Addr)))
	c.shell(node, "ctr --namespace k8s.io images import /agent-image/image.tar")
	if images := c.shell(node, "ctr --namespace k8s.io images list name=="+image.Reference()); !strings.Contains(images, "sha256:"+digest) {
		c.Errorf("containerd does not have the digest %s, by which a released muster refers to the image:\n%s", digest, images)
	}

	pods, pod := c.kube.CoreV1().Pods(metav1.NamespaceSystem), agentPod(image.Reference(), node.ID)
	_, err = pods.Create(c.Context(), pod, metav1.CreateOptions{})
	c.must(err)
	c.await("the API answers through the agent's image", 2*time.Minute, func() error {
		// The request has no credentials. An answer over verified TLS is one of an API server.
		const name = "api.internal." + clusterName
		out, err := node.Run(c.Context(), "curl", "--silent", "--show-error", "--max-time", "5", "--cacert", "/srv/kubernetes/ca.crt",
			"--connect-to", name+":443:127.0.0.1:7443", "https://"+name+"/api")
		if err != nil || !strings.Contains(out, `"kind": "Status"`) {
			return fmt.Errorf("curl: %s; the pod: %s", out, c.podStatus(pod.Name))
		}
		return nil
	})
	c.must(pods.Delete(c.Context(), pod.Name, metav1.DeleteOptions{}))
	c.figure("agent-image", "%.0fs", time.Since(began).Seconds())
}

func agentPod(image, node string) *corev1.Pod {
	hostPath := func(path string) corev1.VolumeSource {
		return corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: path}}
	}
	return &corev1.Pod{
		Name: "muster-agent",
		Spec: corev1.PodSpec{
			NodeName: node, HostNetwork: true, AutomountServiceAccountToken: new(false),
			Containers: []corev1.Container{{
				Name: "agent", Image: image, ImagePullPolicy: corev1.PullNever, Args: []string{"--config", "/etc/muster/node.yaml"},
				TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
				SecurityContext: &corev1.SecurityContext{
					Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}}, ReadOnlyRootFilesystem: new(true),
				},
				VolumeMounts: []corev1.VolumeMount{
					{Name: "config", MountPath: "/etc/muster/node.yaml", ReadOnly: true},
					{Name: "ca", MountPath: "/srv/kubernetes/ca.crt", ReadOnly: true},
					{Name: "state", MountPath: "/var/lib/muster"},
				},
			}},
			Volumes: []corev1.Volume{
				{Name: "config", VolumeSource: hostPath("/agent-image/node.yaml")},
				{Name: "ca", VolumeSource: hostPath("/srv/kubernetes/ca.crt")},
				{Name: "state", EmptyDir: &corev1.EmptyDirVolumeSource{}},
			},
		},
	}
}

// podStatus describes a pod in kube-system.
func (c *cluster) podStatus(name string) string {
	pod, err := c.kube.CoreV1().Pods(metav1.NamespaceSystem).Get(c.Context(), name, metav1.GetOptions{})
	if err != nil {
		return err.Error()
	}
	return pod.Status.String()
}
