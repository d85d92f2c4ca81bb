package mock

import (
	"bytes"
	"crypto/md5" //nolint:gosec // Cloud Storage's md5Hash
	"encoding/json"
	"io"
	"maps"
	"mime"
	"mime/multipart"
	"net/http"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/lists"
)

// serveStorage answers as Cloud Storage's JSON API does, for a bucket with uniform access.
func (g *gce) serveStorage(r request) response {
	path := r.path[slices.Index(r.path, "b")+2:]
	switch {
	case len(path) == 0:
		enabled := object{"enabled": true}
		return reply(http.StatusOK, object{"name": "state", "iamConfiguration": object{"bucketPolicyOnly": enabled, "uniformBucketLevelAccess": enabled}})
	case path[0] == "iam":
		maps.Copy(g.bucketPolicy, r.body)
		return reply(http.StatusOK, g.bucketPolicy)
	case len(path) == 1 && r.Method == http.MethodPost:
		return g.upload(r)
	case len(path) == 1:
		keys, folders := g.listBucket(r)
		return reply(http.StatusOK, object{"items": lists.Map(keys, func(key string) object { return object{"name": key} }), "prefixes": folders})
	}
	o, err := g.Store.Get(r.Context(), strings.Join(path[1:], "/"))
	switch {
	case err != nil:
		return googleError(http.StatusNotFound, "notFound")
	case r.Method == http.MethodDelete && g.Store.Delete(r.Context(), o.Key, generationMatch(r)) != nil:
		return googleError(http.StatusPreconditionFailed, "conditionNotMet")
	case r.Method == http.MethodDelete:
		return reply(http.StatusNoContent, nil)
	case r.query.Get("alt") == "media":
		return reply(http.StatusOK, o.Data).withHeader("X-Goog-Generation", string(o.Version)).withHeader("Last-Modified", o.Modified.UTC().Format(http.TimeFormat))
	}
	return reply(http.StatusOK, describeStorageObject(o))
}

// upload takes a multipart upload, whose first part has the object's name.
func (g *gce) upload(r request) response {
	_, params, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	parts := multipart.NewReader(bytes.NewReader(r.raw), params["boundary"])
	var head struct{ Name string }
	var data []byte
	part, err := parts.NextPart()
	if err == nil {
		err = json.NewDecoder(part).Decode(&head)
	}
	if err == nil {
		part, err = parts.NextPart()
	}
	if err == nil {
		data, err = io.ReadAll(part)
	}
	if err != nil {
		return googleError(http.StatusBadRequest, "invalid")
	}
	version, err := g.Store.Put(r.Context(), head.Name, data, generationMatch(r))
	if err != nil {
		return googleError(http.StatusPreconditionFailed, "conditionNotMet")
	}
	return reply(http.StatusOK, describeStorageObject(store.Object{Key: head.Name, Data: data, Version: version}))
}

func generationMatch(r request) store.Version {
	switch generation := r.query.Get("ifGenerationMatch"); generation {
	case "":
		return store.Any
	case "0":
		return store.Absent
	default:
		return store.Version(generation)
	}
}

func describeStorageObject(o store.Object) object {
	sum := md5.Sum(o.Data) //nolint:gosec // as above
	return object{"name": o.Key, "generation": o.Version, "md5Hash": sum[:]}
}
