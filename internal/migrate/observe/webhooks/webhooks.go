// Package webhooks finds the admission webhooks that can keep a cluster from recovering when its nodes are replaced.
//
// A webhook that fails closed refuses every request that it matches while the API server cannot reach it. That lasts for good if the
// request is one that would make the webhook reachable again: the creation of its own pods, or what a new control-plane node needs for
// its pod network.
//
// The package is pure. It does not evaluate CEL, so a webhook with matchConditions other than those of its own fix never blocks.
package webhooks

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// The kinds of configuration, as kubectl names them.
const (
	Mutating   = "mutatingwebhookconfiguration"
	Validating = "validatingwebhookconfiguration"
)

// A Configuration is what is needed of a webhook configuration of either kind.
type Configuration struct {
	// Kind is [Mutating] or [Validating].
	Kind     string `json:"-"`
	Metadata struct{ Name string }
	Webhooks []Webhook
}

// A Webhook is an entry of a [Configuration].
type Webhook struct {
	Name          string
	FailurePolicy string
	// ClientConfig has no Service if the webhook is called by a URL.
	ClientConfig                      struct{ Service *Service }
	Rules                             []Rule
	NamespaceSelector, ObjectSelector metav1.LabelSelector
	MatchConditions                   []Condition
}

// Service names the Service of a webhook.
type Service struct{ Namespace, Name string }

func (s Service) String() string { return s.Namespace + "/" + s.Name }

// A Rule says which requests a webhook gets.
type Rule struct {
	Operations, APIGroups, APIVersions, Resources []string
	Scope                                         string
}

// A Condition is an entry of matchConditions.
type Condition struct {
	Name       string `json:"name"`
	Expression string `json:"expression"`
}

// CanDeadlock reports whether the webhook fails closed, is called through a Service, and has a rule for a request that [Judge] looks at.
// A URL is taken to lead to a server that the migration does not replace.
func (w Webhook) CanDeadlock() bool {
	if w.FailurePolicy == "Ignore" || w.ClientConfig.Service == nil {
		return false
	}

	requests := slices.Concat(requestsFor(Pod{Namespace: metav1.NamespaceSystem}), controlPlaneRequests, []request{registration})
	for _, more := range networkRequests {
		requests = append(requests, more...)
	}

	return slices.ContainsFunc(requests, w.hasRuleFor)
}

// A request is a call to the API that passes through admission.
type request struct {
	operation, group, version, resource, subresource string
	// namespace is empty for a resource that has none.
	namespace string
	labels    map[string]string
	// what names the object for the operator.
	what string
}

// requestsFor returns the requests without which a pod does not get to a node. The scheduler's Binding has no labels.
func requestsFor(p Pod) []request {
	creation := request{operation: "CREATE", version: "v1", resource: "pods", namespace: p.Namespace, labels: p.Labels, what: "pods of " + p.workload()}
	binding := creation
	binding.subresource, binding.labels = "binding", nil

	return []request{creation, binding}
}

// hasRuleFor follows k8s.io/apiserver, pkg/admission/plugin/webhook/predicates/rules.
func (w Webhook) hasRuleFor(r request) bool {
	for _, rule := range w.Rules {
		isOutOfScope := rule.Scope == "Cluster" && r.namespace != "" || rule.Scope == "Namespaced" && r.namespace == ""
		hasAPI := includes(rule.APIGroups, r.group) && includes(rule.APIVersions, r.version)
		if isOutOfScope || !hasAPI || !includes(rule.Operations, r.operation) {
			continue
		}

		for _, entry := range rule.Resources {
			resource, subresource, _ := strings.Cut(entry, "/")
			if (resource == "*" || resource == r.resource) && (subresource == "*" || subresource == r.subresource) {
				return true
			}
		}
	}

	return false
}

func includes(list []string, value string) bool {
	return slices.Contains(list, "*") || slices.Contains(list, value)
}

// A matcher decides which requests a webhook gets.
type matcher struct {
	Webhook
	namespaces, objects labels.Selector
	// exempt are the resources that the condition of Muster's fix excludes.
	exempt []string
	// isConditional is true if the webhook has any other condition.
	isConditional bool

	namespaceLabels map[string]map[string]string
}

func newMatcher(w Webhook, namespaceLabels map[string]map[string]string) *matcher {
	m := &matcher{Webhook: w, namespaces: parseSelector(w.NamespaceSelector), objects: parseSelector(w.ObjectSelector), namespaceLabels: namespaceLabels}
	for _, c := range w.MatchConditions {
		resources, isOurs := parseExemption(c)
		m.exempt = append(m.exempt, resources...)
		m.isConditional = m.isConditional || !isOurs
	}

	return m
}

// parseSelector takes a selector that cannot be parsed for one that matches everything, since the API server then refuses the request.
func parseSelector(s metav1.LabelSelector) labels.Selector {
	selector, err := metav1.LabelSelectorAsSelector(&s)
	if err != nil {
		return labels.Everything()
	}

	return selector
}

// matching returns those of some requests that the webhook gets.
func (m *matcher) matching(requests []request) (matched []request) {
	for _, r := range requests {
		if !m.hasRuleFor(r) || slices.Contains(m.exempt, r.resource) || !m.objects.Matches(labels.Set(r.labels)) {
			continue
		}
		if r.namespace == "" || m.selectsNamespace(r.namespace) { // a namespaceSelector never excludes an object without a namespace
			matched = append(matched, r)
		}
	}

	return matched
}

// selectsNamespace adds the label with its name, which every namespace has.
func (m *matcher) selectsNamespace(name string) bool {
	return m.namespaces.Matches(labels.Merge(m.namespaceLabels[name], labels.Set{corev1.LabelMetadataName: name}))
}
