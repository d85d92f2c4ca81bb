package webhooks

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/lists"
)

// An exemption takes some requests from a webhook.
//
// It exempts a pod by its namespace. An objectSelector would let the pods of every namespace evade the webhook with a label. Only a
// condition can exempt a resource that has no namespace.
type exemption struct{ namespaces, resources []string }

func exemptionOf(requests []request) (e exemption) {
	for _, r := range requests {
		if r.namespace == "" {
			e.resources = lists.Union(e.resources, []string{r.resource})
		} else {
			e.namespaces = lists.Union(e.namespaces, []string{r.namespace})
		}
	}

	return e
}

// String continues "exempt".
func (e exemption) String() string {
	var parts []string
	switch {
	case len(e.namespaces) == 1:
		parts = append(parts, "the namespace "+e.namespaces[0])
	case len(e.namespaces) > 1:
		parts = append(parts, "the namespaces "+strings.Join(e.namespaces, ", "))
	}
	if len(e.resources) > 0 {
		parts = append(parts, "the resources "+strings.Join(e.resources, ", "))
	}

	return strings.Join(parts, ", and ")
}

// conditionName is the name of the condition that a fix adds.
const conditionName = "muster.dev/new-nodes"

var exemptionPattern = regexp.MustCompile(`^!\(request\.resource\.resource in (\[[a-z",]*\])\)$`)

// parseExemption returns the resources that the condition of a fix exempts; false for any other condition.
func parseExemption(c Condition) (resources []string, ok bool) {
	match := exemptionPattern.FindStringSubmatch(c.Expression)
	if c.Name != conditionName || match == nil {
		return nil, false
	}

	err := json.Unmarshal([]byte(match[1]), &resources)

	return resources, err == nil
}

// A patch is a webhook's entry in a strategic merge patch. Such a patch merges webhooks and their conditions by name, keeps matchLabels,
// and replaces matchExpressions.
type patch struct {
	Name              string                `json:"name"`
	NamespaceSelector *metav1.LabelSelector `json:"namespaceSelector,omitempty"`
	MatchConditions   []Condition           `json:"matchConditions,omitempty"`
}

func (e exemption) patchOf(m *matcher) patch {
	p := patch{Name: m.Name}
	if len(e.namespaces) > 0 {
		p.NamespaceSelector = &metav1.LabelSelector{MatchExpressions: withoutNamespaces(m.NamespaceSelector.MatchExpressions, e.namespaces)}
	}

	if len(e.resources) > 0 {
		list := `["` + strings.Join(lists.Union(m.exempt, e.resources), `","`) + `"]`
		p.MatchConditions = []Condition{{Name: conditionName, Expression: "!(request.resource.resource in " + list + ")"}}
	}

	return p
}

// withoutNamespaces returns expressions that also exclude some namespaces.
func withoutNamespaces(expressions []metav1.LabelSelectorRequirement, names []string) []metav1.LabelSelectorRequirement {
	expressions = slices.Clone(expressions)
	for i, e := range expressions {
		if e.Key == corev1.LabelMetadataName && e.Operator == metav1.LabelSelectorOpNotIn {
			expressions[i].Values = slices.Concat(e.Values, names)
			return expressions
		}
	}

	return append(expressions, metav1.LabelSelectorRequirement{Key: corev1.LabelMetadataName, Operator: metav1.LabelSelectorOpNotIn, Values: names})
}

// apply returns a webhook as the API server would store it after the patch.
func (p patch) apply(w Webhook) Webhook {
	if p.NamespaceSelector != nil {
		w.NamespaceSelector.MatchExpressions = p.NamespaceSelector.MatchExpressions
	}

	if len(p.MatchConditions) > 0 {
		others := slices.DeleteFunc(slices.Clone(w.MatchConditions), func(c Condition) bool { return c.Name == conditionName })
		w.MatchConditions = append(others, p.MatchConditions...)
	}

	return w
}

// String returns the argument of kubectl patch.
func (p patch) String() string {
	data, _ := json.Marshal(map[string][]patch{"webhooks": {p}}) // it has only strings

	return string(data)
}
