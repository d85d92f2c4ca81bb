package observe

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"go.yaml.in/yaml/v3"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/addons"
)

const kopsController = "kops-controller"

// daemonSet is what the manifest and the API have of a DaemonSet's images.
type daemonSet struct {
	Kind string
	Spec struct {
		Template struct {
			Spec struct {
				Containers []struct{ Name, Image string }
			}
		}
	}
}

func (d daemonSet) kopsControllerImage() string {
	for _, c := range d.Spec.Template.Spec.Containers {
		if c.Name == kopsController {
			return c.Image
		}
	}
	return ""
}

// controllerImages returns the stored and the running image of kops-controller, if the cluster has recorded the stored manifest as
// applied. That manifest has the cluster's name in it, so the API of another cluster yields nothing.
func controllerImages(ctx context.Context, api API, all []addons.Addon, manifests map[string][]byte) (none audit.ControllerImages, _ error) {
	at := slices.IndexFunc(all, func(a addons.Addon) bool {
		return a.Name == kopsController+".addons.k8s.io" && a.Matches(manifests[a.Manifest])
	})
	if at < 0 {
		return none, nil
	}
	addon := all[at]
	stored := kopsControllerImageInManifest(manifests[addon.Manifest])
	if stored == "" {
		return none, nil
	}
	var namespace struct {
		Metadata struct{ Annotations map[string]string }
	}
	if err := getIfExists(ctx, api, "/api/v1/namespaces/kube-system", &namespace); err != nil {
		return none, err
	}
	var recorded struct{ ManifestHash string }
	_ = json.Unmarshal([]byte(namespace.Metadata.Annotations[addon.Annotation()]), &recorded) // kOps also treats a malformed annotation as absent
	if recorded.ManifestHash != addon.Hash {
		return none, nil
	}
	var running daemonSet
	err := getIfExists(ctx, api, "/apis/apps/v1/namespaces/kube-system/daemonsets/"+kopsController, &running)
	return audit.ControllerImages{Stored: stored, Running: running.kopsControllerImage()}, err
}

func kopsControllerImageInManifest(manifest []byte) string {
	decoder := yaml.NewDecoder(bytes.NewReader(manifest))
	for {
		var d daemonSet
		if decoder.Decode(&d) != nil {
			return ""
		}
		if d.Kind == "DaemonSet" {
			return d.kopsControllerImage()
		}
	}
}

// getIfExists leaves object unchanged if the API has none at a path.
func getIfExists(ctx context.Context, api API, path string, object any) error {
	err := api.Get(ctx, path, nil, maxPageBytes, object)
	if err == nil || apierrors.IsNotFound(err) {
		return nil
	}
	return fmt.Errorf("get %s: %w", path, err)
}
