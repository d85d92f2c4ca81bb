package access

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/lists"
)

// Subjects are those to whom roles are bound.
type Subjects struct{ Users, Groups []string }

// IsEmpty reports whether there is nobody.
func (s Subjects) IsEmpty() bool { return len(s.Users)+len(s.Groups) == 0 }

// Roles returns the manifests of a ClusterRole and of a Role for each namespace, which together allow a job. Unless to is empty, each
// has a binding. A comment says what each rule is for.
func Roles(j Job, to Subjects) string {
	name := "muster-dry-run"
	if j.Changes {
		name = "muster-migrate"
	}

	var documents []string
	uses := j.Uses()
	for _, namespace := range namespacesOf(uses) {
		r := role{name, namespace}
		documents = append(documents, r.manifest(uses))
		if !to.IsEmpty() {
			documents = append(documents, r.binding(to))
		}
	}
	return strings.Join(documents, "---\n")
}

// namespacesOf returns the namespaces of all rules, beginning with the empty one.
func namespacesOf(uses []Use) (all []string) {
	for _, u := range uses {
		for _, r := range u.Rules {
			all = append(all, r.Namespace)
		}
	}

	slices.Sort(all)
	return slices.Compact(all)
}

// A role without a namespace is a ClusterRole.
type role struct{ name, namespace string }

func (r role) kind() string {
	if r.namespace == "" {
		return "ClusterRole"
	}
	return "Role"
}

func (r role) header(kind string) string {
	text := fmt.Sprintf("apiVersion: %s/v1\nkind: %s\nmetadata:\n  name: %s\n", rbac, kind, r.name)
	if r.namespace != "" {
		text += "  namespace: " + r.namespace + "\n"
	}
	return text
}

func (r role) manifest(uses []Use) string {
	var b strings.Builder
	b.WriteString(r.header(r.kind()) + "rules:\n")

	for _, u := range uses {
		rules := slices.DeleteFunc(slices.Clone(u.Rules), func(rule Rule) bool { return rule.Namespace != r.namespace })
		if len(rules) == 0 {
			continue
		}

		lead := "To"
		if u.Need == Optional {
			lead = "Optional, to"
		}
		fmt.Fprintf(&b, "# %s %s.\n", lead, u.Purpose)
		for _, rule := range rules {
			b.WriteString(rule.manifest())
		}
	}
	return b.String()
}

func (r Rule) manifest() string {
	text := fmt.Sprintf("- apiGroups: %s\n  resources: %s\n", sequence(r.Group), sequence(r.Resources...))
	if isURL(r.Resources[0]) {
		text = fmt.Sprintf("- nonResourceURLs: %s\n", sequence(r.Resources...))
	}
	if len(r.Names) > 0 {
		text += fmt.Sprintf("  resourceNames: %s\n", sequence(r.Names...))
	}
	return text + fmt.Sprintf("  verbs: %s\n", sequence(r.Verbs...))
}

func (r role) binding(to Subjects) string {
	var b strings.Builder
	b.WriteString(r.header(r.kind() + "Binding"))
	fmt.Fprintf(&b, "roleRef:\n  apiGroup: %s\n  kind: %s\n  name: %s\nsubjects:\n", rbac, r.kind(), r.name)

	// YAML has all escapes that Go uses for valid UTF-8.
	const subject = "- apiGroup: " + rbac + "\n  kind: %s\n  name: %q\n"
	for _, user := range to.Users {
		fmt.Fprintf(&b, subject, "User", user)
	}
	for _, group := range to.Groups {
		fmt.Fprintf(&b, subject, "Group", group)
	}
	return b.String()
}

func sequence(items ...string) string {
	return "[" + strings.Join(lists.Map(items, strconv.Quote), ", ") + "]"
}
