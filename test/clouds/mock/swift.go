package mock

import (
	"net/http"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/store"
)

// serveSwift has one container, which is the state store of kOps's guide for OpenStack. Gossip workers can read no other, since only the
// control plane gets the variables S3_* (v1.35.1:pkg/model/resources/nodeup.go:356).
func (a *Account) serveSwift(r request, key string) response {
	if key == "" {
		return a.listSwift(r)
	}
	hash := func(data []byte) string { return strings.Trim(etag(data), `"`) }
	o, err := a.Store.Get(r.Context(), key)
	switch {
	case r.Method == http.MethodPut: // which has no precondition on the version
		_, _ = a.Store.Put(r.Context(), key, r.raw, store.Any) // fails only for a client that was killed
		return reply(http.StatusCreated, nil).withHeader("Etag", hash(r.raw))
	case err != nil:
		return reply(http.StatusNotFound, nil)
	case r.Method == http.MethodDelete:
		_ = a.Store.Delete(r.Context(), key, store.Any)
		return reply(http.StatusNoContent, nil)
	}
	return reply(http.StatusOK, o.Data).withHeader("Etag", hash(o.Data)).withHeader("Last-Modified", o.Modified.UTC().Format(http.TimeFormat))
}

func (a *Account) listSwift(r request) response {
	onlyObjects := r.query.Has("path") // those directly below it
	if onlyObjects {
		r.query.Set("prefix", r.query.Get("path"))
		r.query.Set("delimiter", "/")
	}
	keys, folders := a.listBucket(r)
	all := []object{}
	for _, name := range slices.Sorted(slices.Values(append(keys, folders...))) {
		switch {
		case name <= r.query.Get("marker"):
		case !strings.HasSuffix(name, "/"):
			all = append(all, object{"name": name})
		case !onlyObjects:
			all = append(all, object{"subdir": name})
		}
	}
	return reply(http.StatusOK, all)
}
