package image

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cli/release"
)

// The media types of the OCI Image Format Specification.
const (
	indexType    = "application/vnd.oci.image.index.v1+json"
	manifestType = "application/vnd.oci.image.manifest.v1+json"
	configType   = "application/vnd.oci.image.config.v1+json"
	layerType    = "application/vnd.oci.image.layer.v1.tar+gzip"
)

type object = map[string]any

type descriptor struct {
	MediaType   string `json:"mediaType"`
	Digest      string `json:"digest"`
	Size        int    `json:"size"`
	Platform    object `json:"platform,omitempty"`
	Annotations object `json:"annotations,omitempty"`
}

// A layout has the blobs of an image, by SHA-256.
type layout map[string][]byte

func (l layout) addBlob(mediaType string, blob []byte) descriptor {
	sum := fmt.Sprintf("%x", sha256.Sum256(blob))
	l[sum] = blob
	return descriptor{MediaType: mediaType, Digest: "sha256:" + sum, Size: len(blob)}
}

// addManifest adds the image for one architecture, with the files as its only layer.
func (l layout) addManifest(i Image, arch string, files []file) (descriptor, error) {
	var layer bytes.Buffer
	compressed, diffID := gzip.NewWriter(&layer), sha256.New()
	if err := cmp.Or(writeTar(io.MultiWriter(compressed, diffID), i.Created, files), compressed.Close()); err != nil {
		return descriptor{}, err
	}
	config := encode(object{
		"created": i.Created.UTC().Format(time.RFC3339), "os": "linux", "architecture": arch,
		"rootfs": object{"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", diffID.Sum(nil))}},
		"config": object{
			"Entrypoint": []string{"/muster"}, "User": cmp.Or(i.User, "0:0"), "Env": append([]string{"PATH=/"}, i.Env...),
			"Labels": object{
				"org.opencontainers.image.source":   release.Repository,
				"org.opencontainers.image.version":  i.Version,
				"org.opencontainers.image.licenses": "Apache-2.0",
			},
		},
	})
	manifest := l.addBlob(manifestType, encode(object{
		"schemaVersion": 2, "mediaType": manifestType,
		"config": l.addBlob(configType, config), "layers": []descriptor{l.addBlob(layerType, layer.Bytes())},
	}))
	manifest.Platform = object{"os": "linux", "architecture": arch}
	return manifest, nil
}

// write adds the index of the manifests, writes the archive, and returns the SHA-256 of that index.
func (l layout) write(w io.Writer, i Image, manifests []descriptor) (string, error) {
	index := l.addBlob(indexType, encodeIndex(manifests...))
	index.Annotations = object{"org.opencontainers.image.ref.name": i.Version, "io.containerd.image.name": i.Reference()}
	files := []file{
		{name: "oci-layout", mode: 0o644, data: encode(object{"imageLayoutVersion": "1.0.0"})},
		{name: "index.json", mode: 0o644, data: encodeIndex(index)},
		{name: "blobs/", mode: 0o755},
		{name: "blobs/sha256/", mode: 0o755},
	}
	for _, sum := range slices.Sorted(maps.Keys(l)) {
		files = append(files, file{name: "blobs/sha256/" + sum, mode: 0o644, data: l[sum]})
	}
	return strings.TrimPrefix(index.Digest, "sha256:"), writeTar(w, i.Created, files)
}

func encodeIndex(manifests ...descriptor) []byte {
	return encode(object{"schemaVersion": 2, "mediaType": indexType, "manifests": manifests})
}

// encode returns JSON with sorted keys.
func encode(o object) []byte {
	data, err := json.Marshal(o)
	if err != nil {
		panic(err) // strings, numbers and collections of them always encode
	}
	return data
}
