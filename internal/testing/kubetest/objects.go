package kubetest

import (
	"net/http"
	"path"
	"reflect"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// objectRoutes keep the kinds that have no behaviour here, as JSON by their path.
func (s *Server) objectRoutes(handle handleFunc) {
	for _, collection := range []string{
		"/api/v1/namespaces",
		"/api/v1/namespaces/{ns}/serviceaccounts",
		"/apis/apps/v1/namespaces/{ns}/deployments",
		"/apis/rbac.authorization.k8s.io/v1/clusterroles",
		"/apis/rbac.authorization.k8s.io/v1/clusterrolebindings",
	} {
		handle("POST "+collection, s.createObject)
		for _, method := range []string{"GET ", "PATCH ", "DELETE "} {
			handle(method+collection+"/{name}", s.serveObject)
		}
	}
	handle("PATCH /apis/apps/v1/namespaces/{ns}/deployments/{name}/status", s.serveObject)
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
	case http.MethodPatch:
		patched, failure := applyPatch(&object, r.Body) // a copy: an earlier answer may still be encoded
		if failure != nil {
			return nil, failure
		}
		if !reflect.DeepEqual((*patched)["spec"], object["spec"]) {
			s.restarts[name]++
		}
		object, s.objects[key] = *patched, *patched
	}
	return object, nil
}
