package dnscontroller

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/kube/typed"
)

// PinnedTo returns the hostname that the Deployment's node selector names; empty if there is none, or no Deployment. kOps sets no node
// selector.
func PinnedTo(ctx context.Context, c typed.Client) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	d, err := c.AppsV1().Deployments(metav1.NamespaceSystem).Get(ctx, "dns-controller", metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return "", nil
	case err != nil:
		return "", fmt.Errorf("get %s: %w", objects[0].name, err)
	}
	return d.Spec.Template.Spec.NodeSelector[corev1.LabelHostname], nil
}

// Pin moves the pod to the node with a hostname label; an empty one removes the pin. Without a Deployment it does nothing.
func Pin(ctx context.Context, c typed.Client, hostname string, log func(string)) error {
	value, done := "null", "dns-controller may run on any control-plane node again"
	if hostname != "" {
		value, done = fmt.Sprintf("%q", hostname), "dns-controller is pinned to "+hostname+", which uses gossip"
	}
	patch := fmt.Sprintf(`{"spec":{"template":{"spec":{"nodeSelector":{%q:%s}}}}}`, corev1.LabelHostname, value)
	switch err := mergePatch(ctx, c, objects[0].path, patch); {
	case apierrors.IsNotFound(err):
	case err != nil:
		return fmt.Errorf("set the node selector of %s: %w", objects[0].name, err)
	default:
		log(done)
	}
	return nil
}
