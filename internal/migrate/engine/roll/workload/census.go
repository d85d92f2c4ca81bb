package workload

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/nextpod"
)

// A Census has the workloads of a cluster that had ready pods at one time. It is stored as JSON.
type Census struct {
	Workloads []Count `json:"workloads"`
}

// Count is how many pods of a workload were ready.
type Count struct {
	health.Ref
	Ready int `json:"ready"`
}

// TakeCensus counts the ready pods of each workload. It leaves out what ends by itself, such as a Job, and pods in a crash loop.
func TakeCensus(pods []Pod) Census {
	c := Census{Workloads: []Count{}}
	byWorkload := groupByWorkload(pods)
	for _, workload := range slices.SortedFunc(maps.Keys(byWorkload), compareRefs) {
		if ready := countReady(byWorkload[workload]); ready > 0 {
			c.Workloads = append(c.Workloads, Count{workload, ready})
		}
	}
	return c
}

// AddLater adds the workloads that were deployed during the run, and have worked since. load is [Config.Load].
func (c *Census) AddLater(ctx context.Context, load func(context.Context, any) error) error {
	var s stored
	if err := load(ctx, &s); err != nil {
		return err
	}

	counted := map[health.Ref]bool{}
	for _, before := range c.Workloads {
		counted[before.Ref] = true
	}
	for _, e := range s.open().Entries {
		if e.Ready > 0 && !counted[e.Workload] {
			c.Workloads = append(c.Workloads, Count{e.Workload, e.Ready})
		}
	}

	return nil
}

// works reports whether a pod is ready, and is not merely between two crashes. It is for a single look at the cluster.
func (p *Pod) works() bool {
	isLooping := p.restarts >= crashingRestarts && time.Since(p.readyChanged) < afterRestart
	return p.ready && !isLooping
}

func groupByWorkload(pods []Pod) map[health.Ref][]Pod {
	groups := map[health.Ref][]Pod{}
	for _, p := range pods {
		if p.live && !p.unwatched && (!p.runsOnce || !p.hasOwner()) {
			groups[p.workload] = append(groups[p.workload], p)
		}
	}
	return groups
}

func countReady(pods []Pod) (n int) {
	for _, p := range pods {
		if p.works() {
			n++
		}
	}
	return n
}

// Compare returns the workloads that have fewer ready pods than in the census, and have not been scaled down or deleted since. It makes
// at most one request for each workload that has fewer pods.
func (c Census) Compare(ctx context.Context, client typed.Client, pods []Pod) (short []roll.Failure) {
	owners, byWorkload := nextpod.NewReader(client), groupByWorkload(pods)
	for _, before := range c.Workloads {
		now := byWorkload[before.Ref]
		ready := countReady(now)
		if ready >= before.Ready {
			continue
		}

		if why := explainShortfall(ctx, client, owners, before.Ref, now); why != "" {
			reason := fmt.Sprintf("has %d of %d pods ready: %s", ready, before.Ready, why)
			short = append(short, roll.Failure{Subject: before.String(), Reason: reason})
		}
	}
	return short
}

// explainShortfall says why a workload has fewer ready pods than it had; empty if it wants no more.
func explainShortfall(ctx context.Context, client typed.Client, owners *nextpod.Reader, workload health.Ref, pods []Pod) string {
	var worst *Pod
	for n, p := range pods {
		if !p.works() && (worst == nil || p.trouble.kind > worst.trouble.kind) {
			worst = &pods[n]
		}
	}
	switch {
	case worst != nil && worst.trouble.text != "":
		return "pod " + worst.Name + " " + worst.trouble.text
	case worst != nil:
		return "pod " + worst.Name + " " + explainByNode(ctx, client, worst.node)
	case workload.Kind == "Pod":
		return withoutController
	}

	state, err := owners.Owner(ctx, workload)
	switch {
	case apierrors.IsForbidden(err):
		return "it may have been scaled down, but the kubeconfig's user may not read it"
	case err != nil:
		return "it is unknown whether it was scaled down: " + quote("", err.Error())
	case !state.HasReplicas:
		return "it does not say how many pods it wants"
	case state.Wanted <= len(pods):
		return ""
	case state.Refusal != "":
		return "its controller last reported that a new pod " + troubleOfCreation(state.Refusal).text
	}
	return "a new pod has not been created"
}

// explainByNode says why a pod is not ready whose own status gives no reason. One that tolerates all taints returns to a drained node, and
// stays there until the controller manager collects it, about a minute after the Node's deletion.
func explainByNode(ctx context.Context, client typed.Client, name string) string {
	const unexplained = "is not ready"
	if name == "" {
		return unexplained
	}

	node, err := client.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return "was on node " + name + ", which is gone; Kubernetes usually replaces such a pod within 2 min"
	case err != nil:
		return unexplained
	}

	for _, c := range node.Status.Conditions {
		if c.Type == corev1.NodeReady && c.Status != corev1.ConditionTrue {
			return "is on node " + name + ", which is not Ready"
		}
	}

	return unexplained
}
