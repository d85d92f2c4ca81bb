package workloadtest

import (
	"fmt"
	"time"

	"golang.org/x/time/rate"
)

// A Registry limits the pulls of all nodes together, with a token bucket.
type Registry struct {
	// Burst is how many pulls it allows at once. It allows one more after each Every, or never if that is 0.
	Burst int
	Every time.Duration
	// Refusal is its answer to the others.
	Refusal Refusal
	// HidesCause leaves the cause out of the message of ImagePullBackOff, as kubelets do up to 1.31.
	HidesCause bool
}

// Refusal is the message of a registry's status 429.
type Refusal string

// The refusals of two registries.
const (
	// DockerHub is from https://github.com/namespacelabs/foundation/issues/846, which also shows what containerd puts before it.
	DockerHub Refusal = "toomanyrequests: You have reached your pull rate limit. You may increase the limit by authenticating and upgrading: " +
		"https://www.docker.com/increase-rate-limit"
	// ECR is from https://docs.aws.amazon.com/AmazonECR/latest/userguide/common-errors.html.
	ECR Refusal = "toomanyrequests: Rate exceeded"
)

// The defaults of the kubelet's registryPullQPS and registryBurst.
const (
	kubeletPullRate  = 5
	kubeletPullBurst = 10
)

// pullLimits are the buckets of a registry, and of each kubelet.
type pullLimits struct {
	Registry
	shared  *rate.Limiter
	byNode  map[*node]*rate.Limiter
	refused int
}

// LimitPulls limits the pulls from now on, in place of an earlier limit. Each kubelet then applies its own limit too.
func (c *Cluster) LimitPulls(r Registry) {
	defer c.enter()()

	var refill rate.Limit
	if r.Every > 0 {
		refill = rate.Every(r.Every)
	}
	c.pulls = &pullLimits{Registry: r, shared: rate.NewLimiter(refill, r.Burst), byNode: map[*node]*rate.Limiter{}}
}

// RefusedPulls counts the pulls that the latest [Cluster.LimitPulls] has refused.
func (c *Cluster) RefusedPulls() int {
	defer c.enter()()
	return c.pulls.refused
}

// refusePull returns the error of a pull that exceeds a limit; otherwise "". The kubelet's own is from pkg/kubelet/images/helpers.go.
func (c *Cluster) refusePull(p *pod) string {
	l := c.pulls
	if l == nil {
		return ""
	}
	if l.byNode[p.node] == nil {
		l.byNode[p.node] = rate.NewLimiter(kubeletPullRate, kubeletPullBurst)
	}

	switch {
	case !l.byNode[p.node].AllowN(c.now, 1):
		l.refused++
		return "pull QPS exceeded"
	case !l.shared.AllowN(c.now, 1):
		l.refused++
		return fmt.Sprintf("failed to pull and unpack image %q: failed to copy: httpReadSeeker: failed open: unexpected status code "+
			"https://registry.example.com/v2/%s/manifests/sha256:%064x: 429 Too Many Requests - Server message: %s", p.image(), p.workload.Name, 1, l.Refusal)
	}

	return ""
}

// failPull reports a failed pull, and tries again after the kubelet's back-off (pkg/kubelet/images/image_manager.go).
func (c *Cluster) failPull(p *pod, failure string) {
	p.pullFailures++
	c.setWaiting(p, "ErrImagePull", failure)
	c.warn(p.reference(), "Failed", fmt.Sprintf("Failed to pull image %q: %s", p.image(), failure))
	c.warn(p.reference(), "Failed", "Error: ErrImagePull")

	// Without its cause, the message changes only when the kubelet next looks at the pod.
	message, delay := fmt.Sprintf("Back-off pulling image %q", p.image()), firstBackOff-time.Second
	if c.pulls == nil || !c.pulls.HidesCause {
		message, delay = message+": ErrImagePull: "+failure, time.Second
	}

	c.whileAlive(p, delay, func() {
		c.setWaiting(p, "ImagePullBackOff", message)
		c.warn(p.reference(), "Failed", "Error: ImagePullBackOff")
	})
	c.whileAlive(p, backOff(p.pullFailures, firstBackOff, longestBackOff), func() { c.pull(p) })
}
