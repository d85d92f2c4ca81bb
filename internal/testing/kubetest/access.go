package kubetest

import (
	"encoding/json"
	"net/http"
	"path"
	"slices"
)

// DenyInReviews makes access reviews deny some requests, such as "create pods/eviction". The requests themselves still succeed.
func (s *Server) DenyInReviews(requests ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.denied = requests
}

// reviewAccess answers a SelfSubjectAccessReview.
func (s *Server) reviewAccess(w http.ResponseWriter, r *http.Request) {
	var review struct {
		Spec struct {
			ResourceAttributes struct{ Verb, Resource, Subresource string }
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch failure := decode(r.Body, &review); {
	case s.broken:
		w.WriteHeader(http.StatusInternalServerError)
	case failure != nil:
		w.WriteHeader(int(failure.Code))
	default:
		a := review.Spec.ResourceAttributes
		allowed := !slices.Contains(s.denied, a.Verb+" "+path.Join(a.Resource, a.Subresource))
		w.WriteHeader(http.StatusCreated)
		_ = json.NewEncoder(w).Encode(map[string]any{"status": map[string]bool{"allowed": allowed}}) // the client may have disconnected
	}
}
