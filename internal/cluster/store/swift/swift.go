// Package swift reads a state store in a container of OpenStack's object store.
//
// It does not write. Swift has no conditional overwrite and its listings lag behind its writes, so neither the server
// nor a lock made of plain objects could keep two writers apart. kOps writes there without such protection.
package swift

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/openstack"
	"github.com/muster-dev/muster/internal/cluster/store"
)

// requestTimeout bounds each request with its retries, if the caller's context has no earlier deadline.
const requestTimeout = time.Minute

// Config identifies the container and how to reach it.
type Config struct {
	// Container and Prefix are the base; the prefix may be empty.
	Container, Prefix string
	// Login is how to log in to OpenStack; its Cluster is ignored.
	Login openstack.Config
}

// Store is a store in a container. Make one with [Open].
type Store struct {
	client    *gophercloud.ServiceClient
	container string
	prefix    string // empty, or ends in a slash
	url       string
}

var _ store.Store = (*Store)(nil)

// Open logs in and checks that the container exists.
func Open(ctx context.Context, c Config) (*Store, error) {
	s := &Store{container: c.Container, url: "swift://" + c.Container}
	if c.Prefix = strings.Trim(c.Prefix, "/"); c.Prefix != "" {
		s.prefix = c.Prefix + "/"
		s.url += "/" + c.Prefix
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var err error
	if s.client, err = openstack.Objects(ctx, c.Login); err != nil {
		return nil, s.classifyError(ctx, "open", "", err)
	}
	if _, err := s.listPage(ctx, url.Values{"limit": {"1"}}); err != nil {
		if errors.Is(err, cloud.ErrNotFound) {
			return nil, &store.Error{Where: s.url, What: fmt.Sprintf("there is no container %q", s.container), Next: "correct --state or KOPS_STATE_STORE", Err: store.ErrNoStore}
		}
		return nil, s.classifyError(ctx, "list", "", err)
	}
	return s, nil
}

// URL returns the state store's base URL as kOps spells it, without credentials.
func (s *Store) URL() string { return s.url }

// Get reads the object at key. The version is the hash of the content.
func (s *Store) Get(ctx context.Context, key string) (store.Object, error) {
	if err := store.CheckKey(key); err != nil {
		return store.Object{}, err
	}
	parts := strings.Split(s.prefix+key, "/")
	for i, p := range parts {
		parts[i] = url.PathEscape(p)
	}
	data, header, err := s.read(ctx, strings.Join(parts, "/"), nil)
	switch {
	case err != nil:
		return store.Object{}, s.classifyError(ctx, "read", key, err)
	case header.Get("Etag") == "":
		return store.Object{}, fmt.Errorf("read %s: the response has no ETag; a proxy may be removing headers", store.Where(s, key))
	}
	modified, _ := http.ParseTime(header.Get("Last-Modified")) // zero without one
	return store.Object{Key: key, Data: data, Version: store.Version(header.Get("Etag")), Modified: modified}, nil
}

// Put always returns an error: Muster only reads state stores on Swift.
func (s *Store) Put(_ context.Context, key string, _ []byte, _ store.Version) (store.Version, error) {
	return "", s.errReadOnly("write", key)
}

// Delete always returns an error: Muster only reads state stores on Swift.
func (s *Store) Delete(_ context.Context, key string, _ store.Version) error {
	return s.errReadOnly("delete", key)
}

func (s *Store) errReadOnly(verb, key string) error {
	if err := store.CheckKey(key); err != nil {
		return err
	}
	return &store.Error{
		Where: store.Where(s, key), What: "muster does not " + verb + " in Swift, because it cannot prevent concurrent writes there",
		Next: "change the cluster with kops", Err: store.ErrUnsupported,
	}
}

// List returns the keys of all objects below prefix, at any depth.
func (s *Store) List(ctx context.Context, prefix string) ([]string, error) {
	return s.list(ctx, prefix, s.prefix, "")
}

// Names returns the names of the objects and common prefixes directly below prefix.
func (s *Store) Names(ctx context.Context, prefix string) ([]string, error) {
	cut := s.prefix
	if prefix != "" {
		cut += prefix + "/"
	}
	return s.list(ctx, prefix, cut, "/")
}

// entry is an object or a common prefix in a listing.
type entry struct{ Name, Subdir string }

// list returns the names below prefix from all pages, with cut trimmed from their beginning.
func (s *Store) list(ctx context.Context, prefix, cut, delimiter string) ([]string, error) {
	if err := store.CheckPrefix(prefix); err != nil {
		return nil, err
	}
	q := url.Values{"prefix": {s.prefix}}
	if prefix != "" {
		q.Set("prefix", s.prefix+prefix+"/")
	}
	if delimiter != "" {
		q.Set("delimiter", delimiter)
	}
	var names []string
	for {
		page, err := s.listPage(ctx, q)
		if err != nil {
			return nil, s.classifyError(ctx, "list", prefix, err)
		}
		if len(page) == 0 {
			slices.Sort(names)
			return slices.Compact(names), nil
		}
		for _, e := range page {
			names = append(names, strings.TrimSuffix(strings.TrimPrefix(e.Name+e.Subdir, cut), "/"))
		}
		last := page[len(page)-1]
		q.Set("marker", last.Name+last.Subdir)
	}
}

func (s *Store) listPage(ctx context.Context, q url.Values) (page []entry, err error) {
	q.Set("format", "json")
	data, _, err := s.read(ctx, "", q)
	if err != nil || len(data) == 0 { // an empty list may have no content
		return nil, err
	}
	if err := json.Unmarshal(data, &page); err != nil {
		return nil, fmt.Errorf("%w: the response is not a list: %w", cloud.ErrTransient, err)
	}
	return page, nil
}

// read gets what is at an escaped path in the container.
func (s *Store) read(ctx context.Context, path string, q url.Values) ([]byte, http.Header, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	at := s.client.ServiceURL(url.PathEscape(s.container))
	if path != "" {
		at += "/" + path
	}
	if len(q) > 0 {
		at += "?" + q.Encode()
	}
	resp, err := s.client.Request(ctx, http.MethodGet, at, &gophercloud.RequestOpts{
		KeepResponseBody: true, OkCodes: []int{http.StatusOK, http.StatusNoContent}, MoreHeaders: map[string]string{"Accept": "*/*"},
	})
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	data, err := store.ReadContent(resp.Body)
	return data, resp.Header, err
}

// classifyError adds a kind to an error and, where the user can correct it, the remedy.
func (s *Store) classifyError(ctx context.Context, verb, key string, err error) error {
	where := s.url
	if key != "" {
		where = store.Where(s, key)
	}
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("%s %s: %w", verb, where, ctx.Err())
	case errors.Is(err, cloud.ErrNotFound):
		return fmt.Errorf("%s %s: %w", verb, where, store.ErrNotFound)
	case errors.Is(err, store.ErrTooLarge):
		return fmt.Errorf("%s %s: %w", verb, where, err)
	case errors.Is(err, cloud.ErrDenied):
		return &store.Error{Where: where, What: err.Error(), Next: "load the project's openrc file, then repeat the command", Err: store.ErrDenied}
	case errors.Is(err, cloud.ErrUsage):
		return &store.Error{Where: where, What: err.Error(), Next: "load the project's openrc file, or correct it"}
	}
	return fmt.Errorf("%s %s: %w: %w", verb, where, store.ErrTransient, err)
}
