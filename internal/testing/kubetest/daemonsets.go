package kubetest

import (
	"net/http"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// daemonSetRoutes keep DaemonSets, which start no pods.
func daemonSetRoutes(handle handleFunc) {
	const path = "/apis/apps/v1/namespaces/{ns}/daemonsets"
	sets := map[string]appsv1.DaemonSet{}
	write := func(r *http.Request) (any, *metav1.Status) {
		var d appsv1.DaemonSet
		if failure := decode(r.Body, &d); failure != nil {
			return nil, failure
		}
		if _, has := sets[d.Name]; has && r.Method == http.MethodPost {
			return nil, status(http.StatusConflict, metav1.StatusReasonAlreadyExists, "there is one")
		}
		sets[d.Name] = d
		return d, nil
	}
	handle("POST "+path, write)
	handle(path+"/{name}", func(r *http.Request) (any, *metav1.Status) {
		d, has := sets[r.PathValue("name")]
		switch {
		case !has:
			return nil, notFound("daemonsets", r.PathValue("name"))
		case r.Method == http.MethodPut:
			return write(r)
		case r.Method == http.MethodDelete:
			delete(sets, d.Name)
		}
		return d, nil
	})
}
