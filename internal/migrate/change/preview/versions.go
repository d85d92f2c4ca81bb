package preview

import (
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/lists"
)

// Version is a component whose version changes.
type Version struct {
	Name string `json:"name"`
	From string `json:"from"`
	To   string `json:"to"`
}

// versionPatterns match a component's name and version in a line of a diff: a download of nodeup, etcd, and container images.
var versionPatterns = []*regexp.Regexp{
	regexp.MustCompile(`/(containerd|runc)/releases/download/v(\d[\d.]*)/`),
	regexp.MustCompile(`"(etcd)Version": "(\d[\d.]*)"`),
	regexp.MustCompile(`^[ -]*image: \S*/([\w.-]+):v?(\d[\w.-]*)`),
}

// cniImages are the names of the images of kOps's networking providers. An upgrade of one matters most, so a short list must have it.
var cniImages = []string{"amazon-k8s-cni", "calico", "cilium", "flannel", "kindnet", "kube-router"}

// calicoImage matches Calico's images, which have one version and names such as node. A mirror has them as calico-node.
var calicoImage = regexp.MustCompile(`^[ -]*image: \S*/calico[/-]`)

// versionsIn returns the components that are in a preview with an old and a new version: first the CNI, containerd, runc and etcd.
func versionsIn(resources []Resource) []Version {
	all := []Version{}
	for _, pattern := range versionPatterns {
		for _, r := range resources {
			isFile := r.Type == "AddonManifest" || r.Type == "ManagedFile"
			if !isFile || r.Name == "cluster-completed.spec" {
				continue
			}

			for _, f := range r.Fields {
				all = appendVersionChangesInDiff(all, pattern, f)
			}
		}
	}

	slices.SortStableFunc(all, func(a, b Version) int {
		return lists.TrueFirst(slices.Contains(cniImages, a.Name), slices.Contains(cniImages, b.Name))
	})
	return all
}

func appendVersionChangesInDiff(all []Version, pattern *regexp.Regexp, f Field) []Version {
	before := map[string]string{}
	lost, gained := f.Text.Lines()
	for _, line := range lost {
		if m := pattern.FindStringSubmatch(line); m != nil {
			before[m[1]] = m[2]
		}
	}

	for _, line := range gained {
		m := pattern.FindStringSubmatch(line)
		if m == nil || before[m[1]] == "" || before[m[1]] == m[2] {
			continue
		}

		name := strings.TrimSuffix(m[1], "-slim")
		if calicoImage.MatchString(line) {
			name = "calico"
		}

		isListed := slices.ContainsFunc(all, func(v Version) bool { return v.Name == name })
		if !isListed {
			all = append(all, Version{Name: name, From: before[m[1]], To: m[2]})
		}
	}

	return all
}
