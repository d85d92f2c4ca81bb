// Package liveaddons asks a cluster's API server about kOps's add-ons. [Read] returns their objects as they are, and a [Tester] finds out
// what the next manifests would make of them. It changes nothing: it only reads, and makes server-side dry runs.
package liveaddons

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/muster-dev/muster/internal/cluster/addons"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
)

const (
	// timeout bounds all reads together. A default cluster needs about 30 requests.
	timeout = 3 * time.Minute
	// maxResponse bounds one object, or the list of one kind, in bytes.
	maxResponse = 32 << 20
	// timeToApply is how long kOps may take to apply a new manifest, and its pods to become healthy.
	timeToApply = 15 * time.Minute
)

// API is a cluster's API server. It has no method that changes anything.
type API interface {
	// Get is [kube.Reader.Get].
	Get(ctx context.Context, path string, query url.Values, limit int64, answer any) error
	// Try is [kube.Reader.Try].
	Try(ctx context.Context, d kube.DryRun, limit int64, answer any) error
}

// Read returns the add-ons of a cluster's channel; none if kOps has never applied one. If the user may read only some of their objects, it
// returns the add-ons with those, and a [*PartialError].
func Read(ctx context.Context, api API, st store.Store, cluster string) (all []addondiff.Addon, _ error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	channel, err := st.Get(ctx, store.Paths(cluster).BootstrapChannel())
	if errors.Is(err, store.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the bootstrap channel: %w", err)
	}
	entries, err := addons.Parse(channel.Data)
	if err != nil {
		return nil, err
	}

	r := reader{client: newClient(api), store: st, cluster: cluster}
	if err := r.readRecords(ctx, entries); err != nil || len(r.recorded) == 0 {
		return nil, err
	}
	if err := r.listLabelled(ctx); err != nil {
		return nil, err
	}

	for _, entry := range entries {
		a, err := r.readAddon(ctx, entry)
		if errors.Is(err, store.ErrNotFound) { // which the audit reports
			continue
		}
		if err != nil {
			return nil, err
		}

		a.Overdue = time.Since(channel.Modified) > timeToApply
		all = append(all, a)
	}
	return all, r.denial(all)
}

// Get returns the live object that has the kind and the name of another; nil if there is none.
func Get(ctx context.Context, api API, like addondiff.Object) (addondiff.Object, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return newClient(api).getObject(ctx, like)
}

// PathOf returns the path of a live object in the API.
func PathOf(ctx context.Context, api API, live addondiff.Object) (string, error) {
	id := live.ID()
	collection, err := newClient(api).collection(ctx, live.APIVersion(), id.Kind, id.Namespace)
	if err == nil && collection == "" {
		err = fmt.Errorf("the API server lacks the kind %s", id.Kind)
	}
	return path.Join(collection, id.Name), err
}

// A reader reads the add-ons of one cluster, once.
type reader struct {
	*client
	store   store.Store
	cluster string

	recorded map[string]string  // the hash of the manifest that kOps has last applied, by add-on
	labelled []addondiff.Object // the objects that kOps may prune
	partial  PartialError
}

// readRecords sets r.recorded.
func (r *reader) readRecords(ctx context.Context, entries []addons.Addon) error {
	var namespace struct {
		Metadata struct{ Annotations map[string]string }
	}
	if err := r.get(ctx, "/api/v1/namespaces/kube-system", nil, &namespace); err != nil {
		return err
	}

	r.recorded = map[string]string{}
	for _, entry := range entries {
		var record struct{ ManifestHash string }
		annotation := namespace.Metadata.Annotations[entry.Annotation()]
		if json.Unmarshal([]byte(annotation), &record) == nil {
			r.recorded[entry.Name] = record.ManifestHash
		}
	}
	return nil
}

// listLabelled sets r.labelled.
func (r *reader) listLabelled(ctx context.Context) error {
	for _, apiVersion := range slices.Sorted(maps.Keys(addons.PrunedKinds)) {
		for _, kind := range addons.PrunedKinds[apiVersion] {
			err := r.list(ctx, apiVersion, kind)
			if kube.IsDenied(err) {
				r.addDenial("", kind, err)
			} else if err != nil {
				return err
			}
		}
	}
	return nil
}

// list adds the labelled objects of a kind to r.labelled.
func (r *reader) list(ctx context.Context, apiVersion, kind string) error {
	collection, err := r.collection(ctx, apiVersion, kind, "")
	if collection == "" {
		return err
	}

	var list struct{ Items []addondiff.Object }
	selector := url.Values{"labelSelector": {addons.NameLabel + "," + addons.ManagedByLabel + "=kops"}}
	if err := r.get(ctx, collection, selector, &list); err != nil {
		return err
	}

	for _, o := range list.Items {
		o["apiVersion"], o["kind"] = apiVersion, kind
	}
	r.labelled = append(r.labelled, list.Items...)
	return nil
}

func (r *reader) readAddon(ctx context.Context, entry addons.Addon) (addondiff.Addon, error) {
	a := addondiff.Addon{Addon: entry, Live: map[addondiff.ID]addondiff.Object{}, Unread: map[addondiff.ID]bool{}}

	key := path.Join(store.Paths(r.cluster).Addons(), entry.Manifest)
	manifest, err := r.store.Get(ctx, key)
	if err == nil {
		a.Objects, err = addondiff.Parse(manifest.Data)
	}
	if err != nil {
		return a, fmt.Errorf("read %s: %w", store.Where(r.store, key), err)
	}

	hash, isRecorded := r.recorded[entry.Name]
	a.New = !isRecorded
	a.Behind = isRecorded && hash != entry.Hash
	a.Applied = isRecorded && hash == entry.Hash && entry.Matches(manifest.Data)

	for _, o := range r.labelled {
		if o.Addon() == a.Name {
			a.Live[o.ID()] = o
		}
	}
	return a, r.readOthers(ctx, a)
}

// readOthers adds the objects of an add-on's manifest that no list has had.
func (r *reader) readOthers(ctx context.Context, a addondiff.Addon) error {
	for _, wanted := range a.Objects {
		id := wanted.ID()
		if a.Live[id] != nil {
			continue
		}

		o, err := r.getObject(ctx, wanted)
		switch {
		case kube.IsDenied(err):
			a.Unread[id] = true
			if !a.New { // which has no edits to lose
				r.addDenial(a.Name, id.Kind, err)
			}
		case err != nil:
			return err
		case o != nil:
			delete(a.Live, o.ID()) // a manifest may give a namespace to an object of a kind that has none
			a.Live[id] = o
		}
	}
	return nil
}

// A client finds and reads objects of any kind.
type client struct {
	api       API
	resources map[string][]resource // by apiVersion
}

// resource is an entry of the API server's discovery.
type resource struct {
	Name, Kind string
	Namespaced bool
}

func newClient(api API) *client { return &client{api: api, resources: map[string][]resource{}} }

// collection returns the path of the objects of a kind in a namespace, or in all. It is empty if the API server lacks the kind.
func (c *client) collection(ctx context.Context, apiVersion, kind, namespace string) (string, error) {
	root := "/apis/" + apiVersion
	if apiVersion == "v1" {
		root = "/api/v1"
	}

	_, isKnown := c.resources[apiVersion]
	if !isKnown {
		var list struct{ Resources []resource }
		if err := c.get(ctx, root, nil, &list); err != nil {
			return "", err
		}
		c.resources[apiVersion] = list.Resources
	}

	for _, r := range c.resources[apiVersion] {
		isSubresource := strings.Contains(r.Name, "/")
		switch {
		case r.Kind != kind || isSubresource:
		case r.Namespaced && namespace != "":
			return path.Join(root, "namespaces", namespace, r.Name), nil
		default:
			return path.Join(root, r.Name), nil
		}
	}
	return "", nil
}

// getObject returns the live object for one of a manifest; nil if there is none.
func (c *client) getObject(ctx context.Context, wanted addondiff.Object) (live addondiff.Object, _ error) {
	id := wanted.ID()
	collection, err := c.collection(ctx, wanted.APIVersion(), id.Kind, id.Namespace)
	if collection == "" {
		return nil, err
	}

	err = c.get(ctx, path.Join(collection, id.Name), nil, &live)
	return live, err
}

// get leaves answer as it is if the path does not exist.
func (c *client) get(ctx context.Context, path string, query url.Values, answer any) error {
	err := c.api.Get(ctx, path, query, maxResponse, answer)
	if err == nil || apierrors.IsNotFound(err) {
		return nil
	}

	return fmt.Errorf("get %s: %w", path, err)
}
