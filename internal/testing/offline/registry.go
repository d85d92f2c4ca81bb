package offline

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
)

// registryHosts are where kOps looks up the digests of its add-ons' images. The last two are mirrors that the specs of test/order name.
var registryHosts = []string{"registry.k8s.io", "public.ecr.aws", "quay.io", "ghcr.io", "index.docker.io", "kops.k8s.io", "images.example.com"}

// Registry is a fake of the public registries, which gives every image a digest (OCI Distribution Specification, "Pulling manifests").
type Registry struct {
	mu      sync.Mutex
	refuses func(path string) bool
}

// Refuse makes the registry answer with 429 while refuses is true for a request's path, which has the image's name. Calls of refuses
// do not overlap.
func (g *Registry) Refuse(refuses func(path string) bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.refuses = refuses
}

// ServeHTTP implements [http.Handler].
func (g *Registry) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case !strings.Contains(r.URL.Path, "/manifests/"): // which tells a client that it needs no credentials
	case g.refuses != nil && g.refuses(r.URL.Path):
		http.Error(w, `{"errors":[{"code":"TOOMANYREQUESTS","message":"Rate exceeded"}]}`, http.StatusTooManyRequests)
	default:
		index := fmt.Sprintf(`{"schemaVersion":2,"annotations":{"name":%q},"manifests":[]}`, r.URL.Path)
		w.Header().Set("Content-Type", "application/vnd.oci.image.index.v1+json")
		w.Header().Set("Content-Length", strconv.Itoa(len(index)))
		w.Header().Set("Docker-Content-Digest", fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(index))))
		_, _ = io.WriteString(w, index) // the client has gone
	}
}
