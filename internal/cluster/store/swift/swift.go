// Package swift is a state store in a container of OpenStack's object store.
//
// Swift has no conditional overwrite, so writes with a precondition need package guard. Reads ask for the newest of an object's replicas.
// Listings may lag behind writes even so.
package swift

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/openstack"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/lists"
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
	data, header, err := s.send(ctx, http.MethodGet, s.pathOf(key), nil)
	switch {
	case err != nil:
		return store.Object{}, s.classifyError(ctx, "read", key, err)
	case header.Get("Etag") == "":
		return store.Object{}, fmt.Errorf("read %s: the response has no ETag; a proxy may be removing headers", store.Where(s, key))
	}
	modified, _ := http.ParseTime(header.Get("Last-Modified")) // zero without one
	return store.Object{Key: key, Data: data, Version: versionIn(header), Modified: modified}, nil
}

// Put writes an object. Any precondition is [store.ErrUnsupported].
func (s *Store) Put(ctx context.Context, key string, data []byte, old store.Version) (store.Version, error) {
	header, err := s.change(ctx, "write", http.MethodPut, key, bytes.NewReader(data), old)
	return versionIn(header), err
}

// Delete removes an object. Any precondition is [store.ErrUnsupported].
func (s *Store) Delete(ctx context.Context, key string, old store.Version) error {
	_, err := s.change(ctx, "delete", http.MethodDelete, key, nil, old)
	return err
}

func (s *Store) change(ctx context.Context, verb, method, key string, body io.Reader, old store.Version) (http.Header, error) {
	if err := store.CheckKey(key); err != nil {
		return nil, err
	}
	if old != store.Any {
		return nil, fmt.Errorf("%s %s with a precondition: %w", verb, store.Where(s, key), store.ErrUnsupported)
	}
	_, header, err := s.send(ctx, method, s.pathOf(key), body)
	if err != nil {
		return nil, s.classifyError(ctx, verb, key, err)
	}
	return header, nil
}

// versionIn returns the ETag without the quotes that some servers add in some responses.
func versionIn(header http.Header) store.Version {
	return store.Version(strings.Trim(header.Get("Etag"), `"`))
}

func (s *Store) pathOf(key string) string {
	return "/" + strings.Join(lists.Map(strings.Split(s.prefix+key, "/"), url.PathEscape), "/")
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
	data, _, err := s.send(ctx, http.MethodGet, "?"+q.Encode(), nil)
	if err != nil || len(data) == 0 { // an empty list may have no content
		return nil, err
	}
	if err := json.Unmarshal(data, &page); err != nil {
		return nil, fmt.Errorf("%w: the response is not a list: %w", cloud.ErrTransient, err)
	}
	return page, nil
}

// send makes a request for an escaped path or query in the container.
func (s *Store) send(ctx context.Context, method, path string, body io.Reader) ([]byte, http.Header, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resp, err := s.client.Request(ctx, method, s.client.ServiceURL(url.PathEscape(s.container))+path, &gophercloud.RequestOpts{
		RawBody: body, KeepResponseBody: true, MoreHeaders: map[string]string{"Accept": "*/*", "X-Newest": "true"},
		OkCodes: []int{http.StatusOK, http.StatusCreated, http.StatusAccepted, http.StatusNoContent}, // 202: a later write has overtaken it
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
