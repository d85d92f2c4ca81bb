package mirror

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
)

// Host is the registry of the images that only tests use. Any other that is asked for serves the same.
const Host = "registry.test"

const mediaType = "application/vnd.oci.image."

var registryPath = regexp.MustCompile(`^/v2/(?:.*/)?([^/]+)/(manifests|blobs)/(.+)$`)

// serveRegistry serves the part of the OCI distribution API that a pull uses, and kOps's look-up of a digest.
func (m *Mirror) serveRegistry(w http.ResponseWriter, r *http.Request) {
	match := registryPath.FindStringSubmatch(r.URL.Path)
	if match == nil {
		return // the version check
	}
	name, kind, digest := match[1], match[2], match[3]
	if !strings.HasPrefix(digest, "sha256:") {
		if m.isThrottled(name, r) {
			http.Error(w, `{"errors":[{"code":"TOOMANYREQUESTS","message":"too many requests"}]}`, http.StatusTooManyRequests)
			return
		}
		tag := match[3]
		i, ok := m.image(name, tag)
		if !ok || has(&m.missing, name+":"+tag) {
			http.NotFound(w, r)
			return
		}
		if has(&m.empty, name+":"+tag) {
			for at := range i.copies {
				i.copies[at] = os.DevNull
			}
		}
		manifest, err := m.publish(name+":"+tag, i)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		digest = manifest.Digest
	}
	b, ok := m.digests.Load(digest)
	if !ok {
		http.NotFound(w, r)
		return
	}
	if kind == "manifests" {
		w.Header().Set("Content-Type", mediaType+"manifest.v1+json")
	}
	w.Header().Set("Docker-Content-Digest", digest)
	b.(*blob).serve(w, r)
}

type descriptor struct {
	MediaType string `json:"mediaType"`
	Digest    string `json:"digest"`
	Size      int64  `json:"size"`
}

// publish makes an image's blobs available by digest, and returns its manifest.
func (m *Mirror) publish(name string, i image) (manifest descriptor, err error) {
	add := func(name, kind string, write func(io.Writer) error) descriptor {
		b, failed := m.blob(name, write)
		if failed != nil {
			err = failed
			return descriptor{}
		}
		m.digests.Store("sha256:"+b.sha256, b)
		return descriptor{MediaType: mediaType + kind, Digest: "sha256:" + b.sha256, Size: b.size}
	}
	type object = map[string]any
	encode := func(o object) func(io.Writer) error {
		return func(w io.Writer) error { return json.NewEncoder(w).Encode(o) }
	}

	layer := m.baseLayer()
	layer.addLibraries(m.RootFS, nil)
	i.addLibraries(m.RootFS, i.libraries)
	if err := m.shareLargeFiles(i.archive); err != nil {
		return descriptor{}, err
	}
	base, own := add("base", "layer.v1.tar", layer.write), add(name+" layer", "layer.v1.tar", i.write)
	config := add(name+" config", "config.v1+json", encode(object{
		"architecture": "amd64", "os": "linux",
		"config": object{"Entrypoint": strings.Fields(i.entrypoint), "User": i.user, "Env": append([]string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin:/bin"}, m.Env...)},
		"rootfs": object{"type": "layers", "diff_ids": []string{base.Digest, own.Digest}},
	}))
	manifest = add(name, "manifest.v1+json", encode(object{
		"schemaVersion": 2, "mediaType": mediaType + "manifest.v1+json", "config": config, "layers": []descriptor{base, own},
	}))
	return manifest, err
}
