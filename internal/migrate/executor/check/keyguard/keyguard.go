// Package keyguard tells whether a cluster's keysets, secrets and etcd volumes are still the same.
//
// Lifecycle overrides keep kops update cluster from writing them, but kops delete instance and Terraform take none. So a run compares
// them before and after each of these commands. It keeps only a checksum of each key and secret.
package keyguard

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
)

// Guard reads the keysets, secrets and etcd volumes of one cluster.
type Guard struct {
	Store   store.Store
	Cluster string
	Cloud   cluster.Cloud
	// Provider lists the volumes, if it is a [cloud.EtcdVolumeLister].
	Provider cloud.Provider
}

// Fingerprints identify objects without revealing them. A nil map stands for objects that were not read, and is equal to any other.
type Fingerprints struct {
	// Keysets and Secrets have the SHA-256 of each object, by URL. It is empty if Muster may list the object, but not read it.
	Keysets map[string]string `json:"keysets"`
	Secrets map[string]string `json:"secrets"`
	// Volumes have the member that each volume is tagged for, by ID.
	Volumes map[string]string `json:"volumes"`

	// NotChecked says what Muster is unable to read, however often it tries.
	NotChecked []string `json:"-"`
}

// ReadKeysets returns the fingerprints of the keysets alone.
func (g Guard) ReadKeysets(ctx context.Context) (f Fingerprints, _ error) {
	keysets, _, err := g.folders(ctx)
	if err != nil {
		return f, err
	}

	f.Keysets, err = g.checksums(ctx, keysets, &f.NotChecked)
	return f, err
}

// ReadAll returns all fingerprints. If a read fails, it returns those that it has so far, with the error.
func (g Guard) ReadAll(ctx context.Context) (f Fingerprints, _ error) {
	keysets, secrets, err := g.folders(ctx)
	if err != nil {
		return f, err
	}

	if f.Keysets, err = g.checksums(ctx, keysets, &f.NotChecked); err != nil {
		return f, err
	}
	if f.Secrets, err = g.checksums(ctx, secrets, &f.NotChecked); err != nil {
		return f, err
	}

	f.Volumes, err = g.volumes(ctx, &f.NotChecked)
	return f, err
}

// folders returns the URLs below which kOps keeps the keysets and the secrets (v1.36.2:pkg/client/simple/vfsclientset/clientset.go:94).
func (g Guard) folders(ctx context.Context) (keysets, secrets string, _ error) {
	key := store.Paths(g.Cluster).Config()
	config, err := g.Store.Get(ctx, key)
	var spec kops.Spec
	if err == nil {
		spec, err = cluster.ParseKopsSpec(config.Data)
	}
	if err != nil {
		return "", "", fmt.Errorf("read %s: %w", store.Where(g.Store, key), err)
	}

	folder := func(field, standard string) string {
		return strings.TrimRight(cmp.Or(spec.Cluster.At(field).Text(), store.Where(g.Store, g.Cluster+"/"+standard)), "/")
	}
	return folder("keyStore", "pki") + "/private", folder("secretStore", "secrets"), nil
}

// checksums returns those of the objects in a folder, and adds to notChecked what is out of Muster's reach.
func (g Guard) checksums(ctx context.Context, folder string, notChecked *[]string) (map[string]string, error) {
	st, prefix, err := store.Locate(ctx, g.Store, folder)
	var keys []string
	if err == nil {
		keys, err = st.List(ctx, prefix)
	}
	switch {
	case errors.Is(err, store.ErrDenied), errors.Is(err, store.ErrUnsupported):
		*notChecked = append(*notChecked, "the objects in "+folder+", which Muster cannot list")
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("list %s: %w", folder, err)
	}

	sums, isDenied := map[string]string{}, false
	for _, key := range keys {
		url := folder + path.Join("/", strings.TrimPrefix(key, prefix))
		switch object, err := st.Get(ctx, key); {
		case err == nil:
			sum := sha256.Sum256(object.Data)
			sums[url] = hex.EncodeToString(sum[:])
		case errors.Is(err, store.ErrDenied):
			sums[url], isDenied = "", true
		case !errors.Is(err, store.ErrNotFound): // a listing may lag
			return nil, fmt.Errorf("read %s: %w", url, err)
		}
	}

	if isDenied {
		*notChecked = append(*notChecked, "the contents of the objects in "+folder+", which Muster may not read")
	}
	return sums, nil
}

// volumes returns the member of each volume that etcd-manager would find, and adds to notChecked if the cloud refuses to list them.
func (g Guard) volumes(ctx context.Context, notChecked *[]string) (map[string]string, error) {
	lister, canList := g.Provider.(cloud.EtcdVolumeLister)
	if !canList { // which the audit reports
		return nil, nil
	}

	listed, err := lister.EtcdVolumes(ctx)
	mayPass := g.Cloud == cluster.AWS || ctx.Err() != nil || errors.Is(err, cloud.ErrTransient)
	switch {
	case err != nil && mayPass && !errors.Is(err, cloud.ErrDenied):
		return nil, fmt.Errorf("%w: %w", ErrVolumesUnknown, err)
	case err != nil:
		*notChecked = append(*notChecked, "etcd's volumes: "+humanize.Line(err.Error()))
		return nil, nil
	}

	members := map[string]string{}
	for _, v := range listed {
		members[v.ID] = "member " + cmp.Or(v.Member, v.Group) + " of etcd " + v.Etcd
	}
	return members, nil
}

// ErrVolumesUnknown is the error of [Guard.ReadAll] if it has read all but the volumes.
var ErrVolumesUnknown = errors.New("list etcd's volumes")
