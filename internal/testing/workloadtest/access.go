package workloadtest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"

	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/yaml"

	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/testing/accesstest"
)

// Request is a request for a resource, as an authorizer sees it.
type Request = kube.Access

// Forbid makes the cluster answer 403 to the requests for which forbids is true, and deny them in access reviews. nil allows all.
func (c *Cluster) Forbid(forbids func(Request) bool) {
	defer c.enter()()
	c.forbids = forbids
}

var releasedRoles = sync.OnceValue(func() accesstest.Roles {
	var roles accesstest.Roles
	for document := range strings.SplitSeq(accesstest.Released, "---\n") {
		var role rbacv1.Role // a binding has no rules
		err := yaml.Unmarshal([]byte(document), &role)
		if err != nil {
			panic(err)
		}
		roles = append(roles, role)
	}

	return roles
})

// ReleasedRole forbids exactly what the roles of release a9bfe0d do not allow. Outside kube-system they cannot create or patch
// pods, and cannot read Secrets, claims, CronJobs or custom resources.
func ReleasedRole(r Request) bool { return !releasedRoles().Allows(r) }

// RestrictedRole forbids what the narrowest role for a migration does not allow. Outside kube-system it allows no more than
// [ReleasedRole], cannot read events or the owners of pods, and can evict pods but not delete them.
func RestrictedRole(r Request) bool {
	if r.Namespace == metav1.NamespaceSystem {
		return false
	}

	if ReleasedRole(r) {
		return true
	}

	isRead := r.Verb == "get" || r.Verb == "list"
	switch r.Resource {
	case "pods":
		return !isRead && r.Subresource != "eviction"
	case "events":
		return true
	}

	for _, kind := range ownerKinds {
		if r.Resource == kind.resource() {
			return true
		}
	}

	return false
}

// deny answers a request that is forbidden, or the access review of one, and reports whether it has done so.
func (c *Cluster) deny(w http.ResponseWriter, r *http.Request) bool {
	c.mu.Lock()
	forbids := c.forbids
	c.mu.Unlock()

	if forbids == nil {
		return false
	}

	asked := accesstest.AccessOf(r)
	if asked.Resource == "selfsubjectaccessreviews" {
		return denyInReview(w, r, forbids)
	}
	if asked.Resource == "" || !forbids(asked) {
		return false
	}

	// apiserver:pkg/endpoints/handlers/responsewriters/errors.go
	scope := "at the cluster scope"
	if asked.Namespace != "" {
		scope = fmt.Sprintf("in the namespace %q", asked.Namespace)
	}
	why := fmt.Errorf("User %q cannot %s resource %q in API group %q %s", "operator", asked.Verb, asked.Resource, asked.Group, scope) //nolint:staticcheck // Kubernetes's text
	writeAnswer(w, apierrors.NewForbidden(schema.GroupResource{Group: asked.Group, Resource: asked.Resource}, asked.Name, why))

	return true
}

func denyInReview(w http.ResponseWriter, r *http.Request, forbids func(Request) bool) bool {
	body, _ := io.ReadAll(r.Body) // it is in memory
	r.Body = io.NopCloser(bytes.NewReader(body))

	var review struct {
		Spec struct{ ResourceAttributes Request }
	}
	err := json.Unmarshal(body, &review)
	if err != nil || !forbids(review.Spec.ResourceAttributes) {
		return false
	}

	w.WriteHeader(http.StatusCreated)
	_ = json.NewEncoder(w).Encode(jsonObject{"status": jsonObject{"allowed": false}}) // into memory

	return true
}
