package bootprobe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/executor/check/probepod"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
	"github.com/muster-dev/muster/internal/timing"
)

const (
	pullPod = "muster-pull-probe"
	// PullTimeout bounds the pull of all images.
	PullTimeout = 5 * time.Minute
	// pullPatience is how long a pull may keep failing. The kubelet tries again after 10, 20 and 40 s.
	pullPatience = 90 * time.Second
)

// Images pulls images on a node.
type Images struct {
	Kube typed.Client
	Node *corev1.Node
	// Witnesses are the Nodes whose copy of an image shows that it is a part of the machine image. Default none.
	Witnesses []*corev1.Node
	// Poll is the interval between observations.
	Poll time.Duration
}

// Pull returns an error that names an image which the node cannot pull. It asks the registry even for an image that the node has. If
// the registry does not answer for an image that a witness has, that is only logged.
func (p Images) Pull(ctx context.Context, images []string, log func(string)) (err error) {
	if err := deletePod(ctx, p.Kube, pullPod); err != nil { // a killed process may have left it
		return err
	}
	defer func() { err = errors.Join(err, deletePod(context.WithoutCancel(ctx), p.Kube, pullPod)) }()
	began, failing, all := time.Now(), map[string]time.Time{}, images
	for pending := ""; ; {
		pod, err := p.ensurePod(ctx, all)
		if err != nil {
			pending = humanize.Line(err.Error())
		} else if err := rejection(pod); err != nil {
			return err
		}
		for _, image := range slices.Clone(images) {
			pulled, failure := pullOf(pod, containerOf(slices.Index(all, image)))
			if failure != "" && failing[image].IsZero() {
				failing[image] = time.Now()
			}
			missing := strings.Contains(failure, "not found")
			switch {
			case pulled:
			case !missing && (failure == "" || time.Since(failing[image]) < pullPatience):
				if err == nil {
					pending = fmt.Sprintf("%s has not been pulled (%s)", image, describe(pod))
				}
				continue
			case missing || !p.isWitnessed(image):
				return fmt.Errorf("a control-plane node cannot pull %s: %s", image, failure)
			default:
				log("not checked: whether a new control-plane node gets " + image + ", which a node has and its registry does not serve")
			}
			images = slices.DeleteFunc(slices.Clone(images), func(other string) bool { return other == image })
		}
		switch {
		case len(images) == 0:
			return nil
		case retry.IsPermanent(err):
			return fmt.Errorf("cannot tell whether a control-plane node can pull its images: %w", err)
		case time.Since(began) >= PullTimeout:
			return fmt.Errorf("cannot tell within %s whether a control-plane node can pull its images: %s", humanize.Duration(PullTimeout), pending)
		}
		if err := timing.Sleep(ctx, p.Poll); err != nil {
			return err
		}
	}
}

// ensurePod returns the pod that has a container for each image; nil with an error.
func (p Images) ensurePod(ctx context.Context, images []string) (*corev1.Pod, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	pods := p.Kube.CoreV1().Pods(metav1.NamespaceSystem)
	if pod, err := pods.Get(ctx, pullPod, metav1.GetOptions{}); err == nil {
		return pod, nil
	}
	pod := probepod.New(pullPod, p.Node.Name, lifetime)
	for n, image := range images {
		pod.Spec.Containers = append(pod.Spec.Containers, corev1.Container{
			Name: containerOf(n), Image: image, ImagePullPolicy: corev1.PullAlways,
			Command: []string{"/muster-only-pulls-this-image"}, // which no image has, so nothing runs
		})
	}
	pod, err := pods.Create(ctx, pod, metav1.CreateOptions{})
	if err != nil {
		return nil, fmt.Errorf("create pod %s: %w", pullPod, err)
	}
	return pod, nil
}

// containerOf returns the name of the container with the nth image. A webhook may change the image itself, such as to that of a cache.
func containerOf(n int) string { return "image-" + strconv.Itoa(n) }

// pullOf returns whether a pod, which may be nil, has pulled a container's image, or why that has failed. The reasons are the kubelet's
// (kubernetes:pkg/kubelet/images/types.go).
func pullOf(pod *corev1.Pod, container string) (pulled bool, failure string) {
	if pod == nil {
		return false, ""
	}
	c, _ := lists.Find(pod.Spec.Containers, func(c corev1.Container) bool { return c.Name == container })
	status, reported := lists.Find(pod.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool { return s.Name == container })
	switch w := status.State.Waiting; {
	case !reported:
		return false, ""
	case w == nil:
		return status.ImageID != "", ""
	case slices.Contains([]string{"ErrImagePull", "ImagePullBackOff", "InvalidImageName", "RegistryUnavailable", "SignatureValidationFailed"}, w.Reason):
		return false, causeOf(w.Message, c.Image)
	default:
		return w.Reason == "CreateContainerError" || w.Reason == "RunContainerError", ""
	}
}

// causeOf returns the end of the kubelet's message about an image, whose beginning names the image several times.
func causeOf(message, image string) string {
	if _, cause, found := strings.CutLast(message, image); found {
		message = cmp.Or(strings.TrimLeft(cause, `": `), message)
	}
	return humanize.Line(message)
}

// isWitnessed reports whether a witness lists an image, by its tag or by its digest.
func (p Images) isWitnessed(image string) bool {
	tagged, digest, pinned := strings.Cut(image, "@")
	isImage := func(name string) bool { return name == tagged || pinned && strings.HasSuffix(name, "@"+digest) }

	for _, n := range p.Witnesses {
		for _, has := range n.Status.Images {
			if slices.ContainsFunc(has.Names, isImage) {
				return true
			}
		}
	}

	return false
}
