package kubetest

import (
	"maps"
	"net/http"
	"path"
	"reflect"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
)

// objectRoutes keep the kinds that have no behaviour here, as JSON by their path.
func (s *Server) objectRoutes(handle handleFunc) {
	for _, collection := range []string{
		"/api/v1/namespaces",
		"/api/v1/namespaces/{ns}/serviceaccounts",
		"/apis/apps/v1/namespaces/{ns}/daemonsets",
		"/apis/apps/v1/namespaces/{ns}/deployments",
		"/apis/apps/v1/namespaces/{ns}/replicasets",
		"/apis/rbac.authorization.k8s.io/v1/clusterroles",
		"/apis/rbac.authorization.k8s.io/v1/clusterrolebindings",
	} {
		handle("POST "+collection, s.createObject)
		for _, method := range []string{"GET ", "PUT ", "PATCH ", "DELETE "} {
			handle(method+collection+"/{name}", s.serveObject)
		}
	}
	handle("PATCH /apis/apps/v1/namespaces/{ns}/deployments/{name}/status", s.serveObject)
	handle("GET /apis/apps/v1/namespaces/{ns}/daemonsets", s.listObjects)
	handle("GET /apis/apps/v1/namespaces/{ns}/deployments", s.listObjects)
	handle("GET /apis/apps/v1/namespaces/{ns}/replicasets", s.listObjects)
	handle("GET /api/v1/services", s.listObjects)
}

// listObjects lists a collection, by a label selector.
func (s *Server) listObjects(r *http.Request) (any, *metav1.Status) {
	selector, err := labels.Parse(r.URL.Query().Get("labelSelector"))
	if err != nil {
		return nil, status(http.StatusBadRequest, metav1.StatusReasonBadRequest, err.Error())
	}
	var items []map[string]any
	for _, key := range slices.Sorted(maps.Keys(s.objects)) {
		object := unstructured.Unstructured{Object: s.objects[key]}
		if path.Dir(key) == r.URL.Path && selector.Matches(labels.Set(object.GetLabels())) {
			items = append(items, object.Object)
		}
	}
	return map[string]any{"items": items}, nil
}

func (s *Server) createObject(r *http.Request) (any, *metav1.Status) {
	var object map[string]any
	if failure := decode(r.Body, &object); failure != nil {
		return nil, failure
	}
	metadata, _ := object["metadata"].(map[string]any)
	name, _ := metadata["name"].(string)
	key := r.URL.Path + "/" + name
	if s.objects[key] != nil {
		return nil, status(http.StatusConflict, metav1.StatusReasonAlreadyExists, "there is one")
	}
	s.objects[key] = object
	return object, nil
}

func (s *Server) serveObject(r *http.Request) (any, *metav1.Status) {
	key, name := strings.TrimSuffix(r.URL.Path, "/status"), r.PathValue("name")
	object := s.objects[key]
	if object == nil {
		return nil, notFound(path.Base(path.Dir(key)), name)
	}
	switch r.Method {
	case http.MethodDelete:
		delete(s.objects, key)
		return metav1.Status{Status: metav1.StatusSuccess}, nil
	case http.MethodPut:
		object = nil
		if failure := decode(r.Body, &object); failure != nil {
			return nil, failure
		}
		s.objects[key] = object
	case http.MethodPatch:
		patched, failure := applyPatch(&object, r.Body) // a copy: an earlier answer may still be encoded
		if failure != nil {
			return nil, failure
		}
		if r.URL.Query().Has("dryRun") {
			return *patched, nil
		}
		if !reflect.DeepEqual((*patched)["spec"], object["spec"]) {
			s.restarts[name]++
		}
		object, s.objects[key] = *patched, *patched
	}
	return object, nil
}
