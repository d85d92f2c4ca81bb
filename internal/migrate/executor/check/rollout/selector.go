package rollout

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster/addons"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
)

// A workload is a Deployment or a DaemonSet, in a manifest or in the cluster.
type workload struct {
	Kind     string
	Metadata struct{ Name, Namespace, UID string }
	Spec     struct {
		Selector struct {
			MatchLabels map[string]string `yaml:"matchLabels"`
		}
	}
}

// deleteWorkloadsWithOtherSelectors lets the control plane apply an add-on whose selectors have changed, which it then recreates. Selectors are
// immutable. While an add-on cannot be applied, kops-channels is not ready, and no new control-plane node passes validation.
//
// It deletes nothing until the control plane has applied kops-controller, which changes with every version: that shows that it applies add-ons.
func (a Addons) deleteWorkloadsWithOtherSelectors(ctx context.Context, unapplied []addons.Addon, logf func(string)) error {
	if slices.ContainsFunc(unapplied, func(addon addons.Addon) bool { return addon.Name == kops.ControllerAddon }) {
		return nil
	}
	for _, addon := range unapplied {
		if !kops.ChangesSelectors(addon.Name) {
			continue
		}
		manifest, err := a.Store.Get(ctx, path.Join(store.Paths(a.Cluster).Addons(), addon.Manifest))
		if err != nil {
			return fmt.Errorf("read the add-on %s: %w", addon.Name, err)
		}
		for _, document := range spec.Documents(manifest.Data) {
			var want workload
			if spec.Decode(document.Data, &want) != nil || want.Kind != "Deployment" && want.Kind != "DaemonSet" {
				continue
			}
			if err := a.deleteIfSelectorDiffers(ctx, want, logf); err != nil && !apierrors.IsNotFound(err) {
				return fmt.Errorf("replace %s: %w", want, err)
			}
		}
	}
	return nil
}

func (a Addons) deleteIfSelectorDiffers(ctx context.Context, want workload, logf func(string)) error {
	api, at := a.Kube.CoreV1().RESTClient(), path.Join("/apis/apps/v1/namespaces", want.Metadata.Namespace, strings.ToLower(want.Kind)+"s", want.Metadata.Name)
	var has workload
	data, err := api.Get().AbsPath(at).SetHeader("Accept", "application/json").DoRaw(ctx)
	if err == nil {
		err = json.Unmarshal(data, &has)
	}
	if err != nil || maps.Equal(has.Spec.Selector.MatchLabels, want.Spec.Selector.MatchLabels) {
		return err
	}
	if err := api.Delete().AbsPath(at).Body(metav1.NewPreconditionDeleteOptions(has.Metadata.UID)).Do(ctx).Error(); err != nil {
		return err
	}
	logf(fmt.Sprintf("deleted %s, whose selector has changed; the control plane creates it again", want))
	return nil
}

func (w workload) String() string { return w.Kind + " " + w.Metadata.Namespace + "/" + w.Metadata.Name }
