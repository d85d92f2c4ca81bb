package mirror

import (
	"encoding/json"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
)

// Host is the registry of the images that only tests use. Any other that is asked for serves the same.
const Host = "registry.test"

const mediaType = "application/vnd.oci.image."

// An image is an entry point, and the files that it has in addition to the base layer.
type image struct {
	entrypoint string
	user       string
	archive
}

// image returns the image of a name, without its repository, and of a release such as 1.36.
func (m *Mirror) image(name, release string) (image, bool) {
	binary := func(at, from string) image {
		return image{entrypoint: at, archive: archive{copies: map[string]string{at: from}}}
	}
	switch name {
	case "kube-apiserver", "kube-controller-manager", "kube-scheduler":
		return binary("/usr/local/bin/"+name, filepath.Join(m.Bin, name)), true
	case "kube-proxy":
		i := binary("/usr/local/bin/"+name, filepath.Join(m.Bin, name))
		m.addIptables(&i.archive)
		return i, true
	case "kops-controller", "channels", "kube-apiserver-healthcheck", "kops-utils-cp":
		return binary("/ko-app/"+name, m.kops(release, name)), true
	case "dns-controller":
		i := binary("/ko-app/"+name, m.kops(release, name))
		i.user = "65532" // its pod has runAsNonRoot and names no user
		return i, true
	case "muster":
		return binary("/usr/bin/muster", filepath.Join(m.Bin, name)), true
	case "etcd-manager-slim":
		return image{entrypoint: "/ko-app/etcd-manager", archive: archive{
			copies: map[string]string{"/etcd": filepath.Join(m.Bin, "etcd"), "/bin/busybox": m.debian("usr/bin/busybox")},
			// kOps 1.35 starts etcd-manager from a shell.
			links: map[string]string{"/ko-app/etcd-manager": "/fake", "/bin/sh": "busybox", "/bin/mkfifo": "busybox", "/bin/tee": "busybox"},
		}}, true
	case "busybox": // Debian's BusyBox has no nc -z, and its shell prefers its own nc to that in PATH
		return image{archive: archive{copies: map[string]string{"/bin/sh": m.debian("usr/bin/dash")}, links: map[string]string{"/bin/nc": "/fake"}}}, true
	case "etcd": // init containers copy these for the real etcd-manager
		return image{archive: archive{texts: map[string]string{"/usr/local/bin/etcd": "", "/usr/local/bin/etcdctl": ""}}}, true
	case "pause", "cloud-controller-manager", "cluster-proportional-autoscaler", "coredns", "karpenter", "node-probe", "web":
		return image{entrypoint: "/" + name, archive: archive{links: map[string]string{"/" + name: "/fake"}}}, true
	}
	return image{}, false
}

func (m *Mirror) addIptables(a *archive) {
	const tool = "/usr/sbin/xtables-nft-multi"
	a.copies[tool] = m.debian(tool)
	extensions, _ := filepath.Glob(m.debian(libraryDir + "/xtables/*")) // the pattern is valid
	for _, file := range extensions {
		a.copies[strings.TrimPrefix(file, m.RootFS)] = file
	}
	a.links = map[string]string{}
	for _, name := range []string{"iptables", "iptables-save", "iptables-restore", "ip6tables", "ip6tables-save", "ip6tables-restore"} {
		a.links["/usr/sbin/"+name] = tool
	}
}

// baseLayer is in every image.
func (m *Mirror) baseLayer() archive {
	return archive{
		copies: map[string]string{"/fake": filepath.Join(m.Bin, "e2e", "fake"), "/go-runner": filepath.Join(m.Bin, "kube-log-runner")},
		texts:  m.Files,
		dirs:   []string{"/tmp"},
	}
}

var (
	registryPath = regexp.MustCompile(`^/v2/(?:.*/)?([^/]+)/(manifests|blobs)/(.+)$`)
	minorRelease = regexp.MustCompile(`\d+\.\d+`)
)

// serveRegistry serves the part of the OCI distribution API that a pull uses.
func (m *Mirror) serveRegistry(w http.ResponseWriter, r *http.Request) {
	match := registryPath.FindStringSubmatch(r.URL.Path)
	if match == nil {
		return // the version check
	}
	name, kind, digest := match[1], match[2], match[3]
	if !strings.HasPrefix(digest, "sha256:") {
		release := minorRelease.FindString(match[3])
		i, ok := m.image(name, release)
		if !ok {
			http.NotFound(w, r)
			return
		}
		manifest, err := m.publish(name+":"+release, i)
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
	layer.addLibraries(m.RootFS)
	i.addLibraries(m.RootFS)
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
