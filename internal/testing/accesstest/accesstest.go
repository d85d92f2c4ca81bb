// Package accesstest holds the requests to a fake API server to the manifests of some roles. test/cluster compares its answers with
// those of the real API server.
package accesstest

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/yaml"

	"github.com/muster-dev/muster/internal/kube"
)

// Released has the roles that release a9bfe0d prints for a migration. Muster requires no other permission.
//
//go:embed a9bfe0d.yaml
var Released string

// Narrow has the roles that the manual of release 02d3878 describes. They allow a rollback, and no migration.
//
//go:embed 02d3878.yaml
var Narrow string

// Roles are all that a user has. One without a namespace is a ClusterRole. They have no wildcards.
type Roles []rbacv1.Role

// Parse returns the roles of some manifests, and ignores their bindings.
func Parse(t testing.TB, manifests ...string) (all Roles) {
	t.Helper()
	for document := range strings.SplitSeq(strings.Join(manifests, "---\n"), "---\n") {
		var role rbacv1.Role
		if err := yaml.Unmarshal([]byte(document), &role); err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(role.Kind, "Binding") {
			all = append(all, role)
		}
	}
	return all
}

// Allows reports whether RBAC would allow a request.
func (roles Roles) Allows(a kube.Access) bool {
	if isAllowedToAll(a) {
		return true
	}

	for _, role := range roles {
		isInScope := role.Namespace == "" || role.Namespace == a.Namespace
		if isInScope && slices.ContainsFunc(role.Rules, func(r rbacv1.PolicyRule) bool { return matches(r, a) }) {
			return true
		}
	}
	return false
}

// isAllowedToAll stands for the roles system:basic-user and system:discovery, which every authenticated user has.
func isAllowedToAll(a kube.Access) bool {
	isDiscovery := strings.HasPrefix(a.Path, "/api") || a.Path == "/version" || a.Path == "/readyz"
	return isDiscovery || strings.HasPrefix(a.Resource, "selfsubject")
}

func matches(r rbacv1.PolicyRule, a kube.Access) bool {
	if !slices.Contains(r.Verbs, a.Verb) {
		return false
	}
	if a.Path != "" {
		return slices.Contains(r.NonResourceURLs, a.Path)
	}

	hasName := len(r.ResourceNames) == 0 || slices.Contains(r.ResourceNames, a.Name)
	return hasName && slices.Contains(r.APIGroups, a.Group) && slices.Contains(r.Resources, path.Join(a.Resource, a.Subresource))
}

// AccessOf returns what an authorizer is asked about a request (k8s.io/apiserver v0.34.3:pkg/endpoints/request/requestinfo.go).
func AccessOf(r *http.Request) kube.Access {
	a := kube.Access{Verb: strings.ToLower(r.Method)}

	parts := strings.Split(strings.Trim(r.URL.Path, "/"), "/")
	switch {
	case parts[0] == "api" && len(parts) > 2:
		parts = parts[2:]
	case parts[0] == "apis" && len(parts) > 3:
		a.Group, parts = parts[1], parts[3:]
	default:
		a.Path = "/" + strings.Join(parts, "/")
		return a
	}

	if parts[0] == "namespaces" && len(parts) > 1 {
		a.Namespace = parts[1]
		if len(parts) > 2 {
			parts = parts[2:]
		}
	}
	parts = append(parts, "", "")
	a.Resource, a.Name, a.Subresource = parts[0], parts[1], parts[2]

	switch {
	case r.Method == http.MethodPost:
		a.Verb = "create"
	case r.Method == http.MethodPut:
		a.Verb = "update"
	case r.Method == http.MethodGet && a.Name == "":
		a.Verb = "list"
	case r.Method == http.MethodDelete && a.Name == "":
		a.Verb = "deletecollection"
	}
	return a
}

// An Enforcer stands in front of an API server. It answers access reviews, and denies what its roles do not allow.
type Enforcer struct {
	Roles Roles
	Next  http.RoundTripper
}

// RoundTrip implements [http.RoundTripper].
func (e Enforcer) RoundTrip(r *http.Request) (*http.Response, error) {
	a := AccessOf(r)
	if a.Resource == "selfsubjectaccessreviews" {
		return e.review(r)
	}
	if e.Roles.Allows(a) {
		return e.Next.RoundTrip(r)
	}

	// k8s.io/apiserver v0.34.3:pkg/endpoints/handlers/responsewriters/errors.go
	why := fmt.Errorf("User %q cannot %s resource %q in API group %q", "operator", a.Verb, a.Resource+a.Path, a.Group) //nolint:staticcheck // Kubernetes's text
	status := apierrors.NewForbidden(schema.GroupResource{Group: a.Group, Resource: a.Resource}, a.Name, why).Status()
	status.APIVersion, status.Kind = "v1", "Status"
	return respond(http.StatusForbidden, status)
}

func (e Enforcer) review(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}

	var review struct{ Spec map[string]kube.Access }
	if err := json.Unmarshal(body, &review); err != nil {
		return nil, err
	}
	for _, a := range review.Spec {
		if !e.Roles.Allows(a) {
			return respond(http.StatusCreated, map[string]any{"status": map[string]bool{"allowed": false}})
		}
	}

	r = r.Clone(r.Context())
	r.Body = io.NopCloser(bytes.NewReader(body))
	return e.Next.RoundTrip(r)
}

func respond(code int, body any) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	err := json.NewEncoder(w).Encode(body)
	return w.Result(), err
}
