package webhooks

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
)

// Cluster is what [Judge] needs to know.
type Cluster struct {
	// Spec and Fields are the same spec.
	Spec           *cluster.Cluster
	Fields         kops.Spec
	Configurations []Configuration
	// Namespaces has the labels of each namespace.
	Namespaces map[string]map[string]string
	// Selectors has the selector of each Service that exists.
	Selectors map[Service]map[string]string
	// Pods are those that have not finished, and are not being deleted.
	Pods []Pod
}

// Pod is what is known about a pod, or about one that a new node will need.
type Pod struct {
	Namespace string
	// Workload is the name of the pod's Deployment or other controller, or else its own.
	Workload string
	Labels   map[string]string
	Node, IP string
	// Role is that of the pod's node; empty if the migration does not replace that node.
	Role cluster.Role

	Ready, HostNetwork, Static, DaemonSet bool
	// InstallsCNI is true if it mounts the node's directory of CNI plugins, or of their configuration.
	InstallsCNI bool
	// Budgeted is true if a PodDisruptionBudget keeps at least one such pod from being evicted.
	Budgeted bool
}

func (p Pod) workload() string { return p.Namespace + "/" + p.Workload }

// Judge returns the webhooks that put a migration at risk, each with a fix that ends the risk in the same judgment.
func Judge(c Cluster) (found []audit.Webhook) {
	j := judge{Cluster: c, needed: slices.Concat(controlPlaneRequests, networkRequests[c.Spec.Networking])}

	var ofPods []request
	for _, p := range c.networkPods() {
		ofPods = append(ofPods, requestsFor(p)...)
	}
	j.needed = append(ofPods, j.needed...)

	for _, configuration := range c.Configurations {
		for _, w := range configuration.Webhooks {
			if !w.CanDeadlock() {
				continue
			}

			m := newMatcher(w, c.Namespaces)
			risks := j.risksOf(m)
			if len(risks) > 0 {
				found = append(found, j.report(configuration, m, risks))
			}
		}
	}

	return found
}

type judge struct {
	Cluster
	// needed are the requests, besides its registration, by which a new control-plane node gets its pod network.
	needed []request
}

// A risk is one way in which a webhook can stop a migration.
type risk struct {
	// text continues "the webhook".
	text string
	// isCertain is false if it takes bad luck. withWorkers is true if the risk is over once the workers are replaced.
	isCertain, withWorkers bool
	// requests are those that the fix has to exempt; none if no exemption helps.
	requests []request
}

func (j judge) risksOf(m *matcher) (risks []risk) {
	selector, exists := j.Selectors[*m.ClientConfig.Service]
	if exists && len(selector) == 0 { // its endpoints are not pods
		return nil
	}

	var ready []Pod
	own := labels.SelectorFromSet(selector)
	for _, p := range j.Pods {
		if exists && p.Ready && p.Namespace == m.ClientConfig.Service.Namespace && own.Matches(labels.Set(p.Labels)) {
			ready = append(ready, p)
		}
	}
	if len(ready) == 0 {
		return j.risksOfOutage(m)
	}

	return append(j.risksToNewNode(m, ready), risksToOwnPods(m, ready)...)
}

// risksOfOutage looks at a webhook that cannot be called today, such as one that an uninstalled product has left behind.
func (j judge) risksOfOutage(m *matcher) []risk {
	for _, p := range j.Pods {
		if p.Role != "" && !p.Static && len(m.matching(requestsFor(p))) > 0 {
			text := fmt.Sprintf("has no ready pod behind its Service %s, so pods such as those of %s cannot start on a new node", m.ClientConfig.Service, p.workload())
			return []risk{{text: text}}
		}
	}

	return nil
}

func (j judge) risksToNewNode(m *matcher, ready []Pod) []risk {
	if !j.needsCNIForServices() && slices.ContainsFunc(ready, j.isReachableFromNewNode) {
		return nil
	}

	registrations := m.matching([]request{registration})
	requests := append(m.matching(j.needed), registrations...)
	if len(requests) == 0 {
		return nil
	}

	if !j.hasOneControlPlaneNode() && len(registrations) == 0 {
		text := fmt.Sprintf("has to admit %s. A new control-plane node needs those for the pod network through which it reaches the webhook, "+
			"so it is stuck if it wins a leader election first", requests[0].what)
		return []risk{{text: text, requests: requests}}
	}

	what := requests[0].what
	if !j.hasOneControlPlaneNode() {
		what = registration.what
	}
	text := fmt.Sprintf("has to admit %s. A new control-plane node needs those for the pod network through which it reaches the webhook, "+
		"so it would never become Ready", what)

	return []risk{{text: text, isCertain: true, requests: requests}}
}

// risksToOwnPods looks at a webhook that has to admit the successors of all its ready pods. A run evicts one pod of a workload at a time
// until one is ready on a new node, but a rollback and kops rolling-update do not.
func risksToOwnPods(m *matcher, ready []Pod) []risk {
	var r risk
	nodes := map[string]bool{}
	isBudgeted := true
	for _, p := range ready {
		requests := m.matching(requestsFor(p))
		if len(requests) == 0 || p.Static || p.Role == "" {
			return nil
		}

		r.requests = append(r.requests, requests...)
		r.withWorkers = r.withWorkers || p.Role == cluster.RoleNode
		nodes[p.Node] = true
		isBudgeted = isBudgeted && p.Budgeted
	}

	first, pods := ready[0], humanize.Count(len(ready), "ready pod")
	const forGood = "no pod that the webhook covers can be created again"
	r.text = "has to admit its own pods (" + first.workload() + "). "
	switch {
	case first.DaemonSet && (len(nodes) > 1 || r.withWorkers): // a new node usually gets its pod while an old one still has one
		r.text += "If all their nodes are gone at once, " + forGood
	case len(ready) == 1:
		r.text, r.isCertain = r.text+"Once its only ready pod is evicted, "+forGood, true
	case isBudgeted:
		r.text += "Only their PodDisruptionBudget keeps drains from taking all of them"
	case len(nodes) == 1:
		r.text, r.isCertain = r.text+"Its "+pods+" are on one node, without a PodDisruptionBudget. Once they are evicted, "+forGood, true
	default:
		r.text += "They have no PodDisruptionBudget. If their nodes are drained at once, " + forGood
	}

	return []risk{r}
}

// report sums up the risks of one webhook, the certain ones first.
func (j judge) report(configuration Configuration, m *matcher, risks []risk) audit.Webhook {
	found := audit.Webhook{Kind: configuration.Kind, Configuration: configuration.Metadata.Name, Name: m.Name}

	var requests []request
	var certain, possible []string
	for _, r := range risks {
		requests = append(requests, r.requests...)
		found.ThreatensControlPlane = found.ThreatensControlPlane || !r.withWorkers
		if r.isCertain && !m.isConditional {
			certain = append(certain, r.text)
			found.BlocksWorkers = found.BlocksWorkers || r.withWorkers
			found.BlocksControlPlane = found.BlocksControlPlane || !r.withWorkers
		} else {
			possible = append(possible, r.text)
		}
	}

	found.Risk = strings.Join(slices.Concat(certain, possible), ". The webhook also ")
	if m.isConditional {
		found.Risk += ". Its matchConditions, which Muster does not evaluate, may prevent that"
	}

	if len(requests) > 0 {
		e := exemptionOf(requests)
		fix := e.patchOf(m)
		remaining := j.risksOf(newMatcher(fix.apply(m.Webhook), j.Namespaces))
		if len(remaining) == 0 {
			found.Exempts, found.Patch = e.String(), fix.String()
		}
	}

	return found
}
