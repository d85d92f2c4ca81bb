package cloudtest

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"

	"github.com/muster-dev/muster/internal/cluster/addons"
	"github.com/muster-dev/muster/internal/cluster/store"
)

// PutChannel writes a bootstrap channel and, as kOps does, a manifest for each of its hashes. Samples leave most manifests out, so
// one that the store does not have becomes a placeholder, and the channel gets the placeholder's hash.
func PutChannel(ctx context.Context, st store.Store, clusterName string, channel []byte) error {
	layout := store.Paths(clusterName)
	all, err := addons.Parse(channel)
	if err != nil {
		return err
	}
	for _, a := range all {
		if a.Manifest == "" {
			continue
		}
		key := layout.Addons() + "/" + a.Manifest
		stored, err := st.Get(ctx, key)
		if err == nil && a.Matches(stored.Data) {
			continue
		}
		if err != nil && !errors.Is(err, store.ErrNotFound) {
			return err
		}
		var manifest []byte
		if !a.Empty() {
			manifest = []byte("# " + a.Name + ", written by the fake kops")
			hash := regexp.MustCompile(`(manifest: ` + regexp.QuoteMeta(a.Manifest) + `,?\s+manifestHash: )\w+`)
			channel = hash.ReplaceAll(channel, fmt.Appendf(nil, "${1}%x", sha256.Sum256(manifest)))
		}
		if _, err := st.Put(ctx, key, manifest, store.Any); err != nil {
			return err
		}
	}
	_, err = st.Put(ctx, layout.BootstrapChannel(), channel, store.Any)
	return err
}
