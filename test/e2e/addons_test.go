//go:build linux

package e2e

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// addonTimeout allows for two rounds of kops-channels, which runs once a minute, and a rollout.
const addonTimeout = 3 * time.Minute

// wantAddonsOf checks that the cluster runs the add-ons of a kOps. Only a cluster that gossips has dns-controller.
func (c *cluster) wantAddonsOf(kops string) {
	c.Helper()
	version := strings.TrimSpace(c.output(kops, "version", "--short"))
	err := c.poll(addonTimeout, func() error {
		return errors.Join(c.checkChannelApplied(), c.checkControllers(version, !strings.Contains(c.stored("config"), "type: None")))
	})
	if err != nil {
		c.Errorf("the add-ons are not those of kOps %s: %v", version, err)
	}
}

// checkChannelApplied returns an error unless each add-on of the bootstrap channel has the same hash in the channel, as a manifest in
// the state store, and in the annotation by which kops-channels records what it has applied (v1.36.2:channels/pkg/channels/channel_version.go:35).
func (c *cluster) checkChannelApplied() error {
	var channel struct {
		Spec struct {
			Addons []struct {
				Name, Manifest string
				Hash           string `yaml:"manifestHash"`
			}
		}
	}
	c.must(yaml.Unmarshal([]byte(c.stored("addons/bootstrap-channel.yaml")), &channel))
	if len(channel.Spec.Addons) == 0 {
		return errors.New("the bootstrap channel has no add-ons")
	}
	data, err := c.kube.CoreV1().RESTClient().Get().Resource("namespaces").Name(metav1.NamespaceSystem).DoRaw(c.Context())
	if err != nil {
		return err
	}
	var namespace corev1.Namespace
	c.must(json.Unmarshal(data, &namespace))
	var errs []error
	for _, addon := range channel.Spec.Addons {
		if stored := fmt.Sprintf("%x", sha256.Sum256([]byte(strings.TrimSpace(c.stored("addons/"+addon.Manifest))))); stored != addon.Hash {
			errs = append(errs, fmt.Errorf("%s: the channel has the hash %s, and the stored manifest %s", addon.Name, addon.Hash, stored))
		}
		if applied := namespace.Annotations["addons.k8s.io/"+addon.Name]; !strings.Contains(applied, `"`+addon.Hash+`"`) {
			errs = append(errs, fmt.Errorf("%s: the channel has the hash %s, and kube-system records %q", addon.Name, addon.Hash, applied))
		}
	}
	return errors.Join(errs...)
}

// checkControllers returns an error unless kops-controller, and dns-controller only if it is wanted, run the images of a version.
func (c *cluster) checkControllers(version string, wantDNSController bool) error {
	var errs []error
	for name, want := range map[string]int{"kops-controller": c.controlPlaneNodes, "dns-controller": count(wantDNSController)} {
		pods, err := c.kube.CoreV1().Pods(metav1.NamespaceSystem).List(c.Context(), metav1.ListOptions{LabelSelector: "k8s-app=" + name})
		if err != nil {
			return err
		}
		if len(pods.Items) != want {
			errs = append(errs, fmt.Errorf("%s has %d pods, want %d", name, len(pods.Items), want))
		}
		for _, pod := range pods.Items {
			if image, _, _ := strings.Cut(pod.Spec.Containers[0].Image, "@"); pod.Status.Phase != corev1.PodRunning || !strings.HasSuffix(image, ":"+version) {
				errs = append(errs, fmt.Errorf("%s is %s with the image %s", pod.Name, pod.Status.Phase, image))
			}
		}
	}
	deployments, err := c.kube.AppsV1().Deployments(metav1.NamespaceSystem).List(c.Context(), metav1.ListOptions{FieldSelector: "metadata.name=dns-controller"})
	if err == nil && len(deployments.Items) != count(wantDNSController) {
		err = fmt.Errorf("there are %d Deployments of dns-controller", len(deployments.Items))
	}
	return errors.Join(append(errs, err)...)
}

func count(present bool) int {
	if present {
		return 1
	}
	return 0
}
