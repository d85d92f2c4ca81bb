// Package liveaddons reads kOps's add-ons from the state store, and their objects from the cluster's API. It only reads.
package liveaddons

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster/addons"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
)

const (
	// timeout bounds all reads together. A default cluster needs about 30 requests.
	timeout = 3 * time.Minute
	// maxResponse bounds one object, or the list of one kind, in bytes.
	maxResponse = 32 << 20
)

// API is a cluster's API server.
type API interface {
	// Get is [kube.Client.Get].
	Get(ctx context.Context, path string, query url.Values, limit int64, answer any) error
}

// IsDenied reports whether [Read] has failed because the kubeconfig's user lacks a permission.
func IsDenied(err error) bool {
	refusal, ok := errors.AsType[*kube.StatusError](err)
	return ok && refusal.Denied()
}

// Read returns the add-ons of a cluster's channel that kOps has ever applied.
func Read(ctx context.Context, api API, st store.Store, cluster string) (all []addondiff.Addon, _ error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	channel, err := st.Get(ctx, store.Paths(cluster).BootstrapChannel())
	if errors.Is(err, store.ErrNotFound) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("read the bootstrap channel: %w", err)
	}
	entries, err := addons.Parse(channel.Data)
	if err != nil {
		return nil, err
	}
	r := reader{api: api, resources: map[string][]resource{}}
	var namespace struct {
		Metadata struct{ Annotations map[string]string }
	}
	if err := r.get(ctx, "/api/v1/namespaces/kube-system", nil, &namespace); err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(entries, func(a addons.Addon) bool { return namespace.Metadata.Annotations[a.Annotation()] != "" }) {
		return nil, nil
	}
	if err := r.listLabelled(ctx); err != nil {
		return nil, err
	}
	for _, entry := range entries {
		var recorded struct{ ManifestHash string }
		if json.Unmarshal([]byte(namespace.Metadata.Annotations[entry.Annotation()]), &recorded) != nil {
			continue
		}
		key := path.Join(store.Paths(cluster).Addons(), entry.Manifest)
		manifest, err := st.Get(ctx, key)
		if errors.Is(err, store.ErrNotFound) { // which the audit reports
			continue
		}
		a := addondiff.Addon{Addon: entry, Applied: recorded.ManifestHash == entry.Hash && entry.Matches(manifest.Data)}
		if err == nil {
			a.Objects, err = addondiff.Parse(manifest.Data)
		}
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", store.Where(st, key), err)
		}
		if a.Live, err = r.readObjects(ctx, a); err != nil {
			return nil, err
		}
		all = append(all, a)
	}
	return all, nil
}

type reader struct {
	api       API
	resources map[string][]resource // by apiVersion
	labelled  []addondiff.Object    // those that kOps may prune
}

// resource is an entry of the API server's discovery.
type resource struct {
	Name, Kind string
	Namespaced bool
}

// readObjects returns the value of [addondiff.Addon.Live].
func (r *reader) readObjects(ctx context.Context, a addondiff.Addon) (map[addondiff.ID]addondiff.Object, error) {
	live := map[addondiff.ID]addondiff.Object{}
	for _, o := range r.labelled {
		if o.Addon() == a.Name {
			live[o.ID()] = o
		}
	}
	for _, wanted := range a.Objects {
		id := wanted.ID()
		if live[id] != nil {
			continue
		}
		collection, err := r.collection(ctx, wanted.APIVersion(), id.Kind, id.Namespace)
		var o addondiff.Object
		if collection != "" {
			err = r.get(ctx, path.Join(collection, id.Name), nil, &o)
		}
		if err != nil {
			return nil, err
		}
		if o != nil {
			delete(live, o.ID()) // a manifest may give a namespace to an object of a kind that has none
			live[id] = o
		}
	}
	return live, nil
}

// listLabelled sets r.labelled.
func (r *reader) listLabelled(ctx context.Context) error {
	selector := url.Values{"labelSelector": {addons.NameLabel + "," + addons.ManagedByLabel + "=kops"}}
	for apiVersion, kinds := range addons.PrunedKinds {
		for _, kind := range kinds {
			collection, err := r.collection(ctx, apiVersion, kind, "")
			var list struct{ Items []addondiff.Object }
			if collection != "" {
				err = r.get(ctx, collection, selector, &list)
			}
			if err != nil {
				return err
			}
			for _, o := range list.Items {
				o["apiVersion"], o["kind"] = apiVersion, kind
			}
			r.labelled = append(r.labelled, list.Items...)
		}
	}
	return nil
}

// collection returns the path of the objects of a kind in a namespace, or in all. It is empty if the API server lacks the kind.
func (r *reader) collection(ctx context.Context, apiVersion, kind, namespace string) (string, error) {
	root := "/apis/" + apiVersion
	if apiVersion == "v1" {
		root = "/api/v1"
	}
	if _, known := r.resources[apiVersion]; !known {
		var list struct{ Resources []resource }
		if err := r.get(ctx, root, nil, &list); err != nil {
			return "", err
		}
		r.resources[apiVersion] = list.Resources
	}
	switch found, ok := lists.Find(r.resources[apiVersion], func(r resource) bool { return r.Kind == kind && !strings.Contains(r.Name, "/") }); {
	case !ok:
		return "", nil
	case found.Namespaced && namespace != "":
		return path.Join(root, "namespaces", namespace, found.Name), nil
	default:
		return path.Join(root, found.Name), nil
	}
}

// get leaves answer as it is if the path does not exist.
func (r *reader) get(ctx context.Context, path string, query url.Values, answer any) error {
	err := r.api.Get(ctx, path, query, maxResponse, answer)
	if status, ok := errors.AsType[*kube.StatusError](err); err == nil || ok && status.NotFound() {
		return nil
	}
	return fmt.Errorf("get %s: %w", path, err)
}
