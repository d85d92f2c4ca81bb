// Package moved finds Muster's own objects at their legacy location, CLUSTER/muster.
//
// They belong under CLUSTER/backups/muster, since `kops delete cluster` refuses a cluster with an unknown file but
// deletes backups (v1.36.2:pkg/client/simple/vfsclientset/clientset.go, DeleteAllClusterState). [Store] reads them at both
// places, and moves them with the first write. While the legacy lock is held, they stay where its holder expects them.
package moved

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
)

// Store is a store whose clusters may have legacy objects.
type Store struct {
	store.Store

	mu       sync.Mutex                 // guards what follows; held while objects are moved
	migrated map[string]bool            // clusters without objects at the old place
	copies   map[original]store.Version // versions of copies
}

// original is a version of an object at the old place, by its key at the new one.
type original struct {
	key     string
	version store.Version
}

// New wraps st so that Muster's objects are also found at the legacy keys, and moved on the first write.
func New(st store.Store) *Store {
	return &Store{Store: st, migrated: make(map[string]bool), copies: make(map[original]store.Version)}
}

// legacyKey returns the legacy key or prefix of one of Muster's own; ok is false for any other
// key.
func legacyKey(key string) (place, cluster string, ok bool) {
	cluster, rest, _ := strings.Cut(key, "/")
	const now, then = "backups/muster", "muster"
	if rest != now && !strings.HasPrefix(rest, now+"/") {
		return "", "", false
	}
	return cluster + "/" + then + strings.TrimPrefix(rest, now), cluster, true
}

// Get reads the object at key. If one of Muster's own is missing, it tries the legacy key.
func (s *Store) Get(ctx context.Context, key string) (store.Object, error) {
	o, err := s.Store.Get(ctx, key)
	place, cluster, own := legacyKey(key)
	if !own || !errors.Is(err, store.ErrNotFound) || s.hasMovedLegacyObjects(cluster) {
		return o, err
	}
	if o, err = s.Store.Get(ctx, place); err == nil {
		o.Key = key
	}
	return o, err
}

// List returns the sorted keys below prefix, including Muster's objects that are still at the legacy keys.
func (s *Store) List(ctx context.Context, prefix string) ([]string, error) {
	keys, err := s.Store.List(ctx, prefix)
	place, cluster, own := legacyKey(prefix)
	if err != nil || !own || s.hasMovedLegacyObjects(cluster) {
		return keys, err
	}
	there, err := s.Store.List(ctx, place)
	for _, key := range there {
		keys = append(keys, prefix+strings.TrimPrefix(key, place))
	}
	return sortedUnique(keys), err
}

// Names returns the sorted names directly below prefix, including those still at the legacy keys.
func (s *Store) Names(ctx context.Context, prefix string) ([]string, error) {
	names, err := s.Store.Names(ctx, prefix)
	place, cluster, own := legacyKey(prefix)
	if err != nil || !own || s.hasMovedLegacyObjects(cluster) {
		return names, err
	}
	there, err := s.Store.Names(ctx, place)
	return sortedUnique(append(names, there...)), err
}

func sortedUnique(keys []string) []string {
	slices.Sort(keys)
	return slices.Compact(keys)
}

// Put writes the object if its version is was. For Muster's own, it first moves the legacy objects, if it can.
func (s *Store) Put(ctx context.Context, key string, data []byte, was store.Version) (store.Version, error) {
	key, was, err := s.prepareWrite(ctx, key, was)
	if err != nil {
		return "", err
	}
	return s.Store.Put(ctx, key, data, was)
}

// Delete removes the object if its version is was. For Muster's own, it first tries to move the legacy objects.
func (s *Store) Delete(ctx context.Context, key string, was store.Version) error {
	key, was, err := s.prepareWrite(ctx, key, was)
	if err != nil {
		return err
	}
	return s.Store.Delete(ctx, key, was)
}

// hasMovedLegacyObjects reports whether s has moved a cluster's objects from the legacy keys.
func (s *Store) hasMovedLegacyObjects(cluster string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.migrated[cluster]
}

// prepareWrite moves the cluster's objects from the legacy keys if it can, and returns the key to
// write and the version to expect there.
func (s *Store) prepareWrite(ctx context.Context, key string, was store.Version) (string, store.Version, error) {
	before, cluster, own := legacyKey(key)
	if !own {
		return key, was, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.migrated[cluster] {
		busy, err := s.isLegacyLockHeld(ctx, cluster)
		if err != nil {
			return "", "", err
		}
		if busy {
			return before, was, nil
		}
		if err := s.moveLegacyObjects(ctx, cluster); err != nil {
			return "", "", fmt.Errorf("move Muster's objects of %s to backups/muster/: %w", cluster, err)
		}
		s.migrated[cluster] = true
	}
	if copied, ok := s.copies[original{key, was}]; ok {
		was = copied
	}
	return key, was, nil
}

// isLegacyLockHeld reports whether a process holds the cluster's lock at its legacy key.
func (s *Store) isLegacyLockHeld(ctx context.Context, cluster string) (bool, error) {
	o, err := s.Store.Get(ctx, cluster+"/muster/lock")
	if errors.Is(err, store.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	var lock struct {
		Expires  time.Time
		Released bool
	}
	if err := json.Unmarshal(o.Data, &lock); err != nil {
		return false, fmt.Errorf("read %s: %w", store.Where(s.Store, o.Key), err)
	}
	return !lock.Released && time.Now().Before(lock.Expires), nil
}

// moveLegacyObjects copies all objects and then removes the originals, so it can be killed at any point. An existing
// copy is from an earlier attempt.
func (s *Store) moveLegacyObjects(ctx context.Context, cluster string) error {
	keys, err := s.Store.List(ctx, cluster+"/muster")
	if err != nil {
		return err
	}
	for _, key := range keys {
		o, err := s.Store.Get(ctx, key)
		if err != nil {
			return err
		}
		to := store.Paths(cluster).Muster(strings.TrimPrefix(key, cluster+"/muster/"))
		version, err := s.Store.Put(ctx, to, o.Data, store.Absent)
		if errors.Is(err, store.ErrConflict) {
			continue
		}
		if err != nil {
			return err
		}
		s.copies[original{to, o.Version}] = version
	}
	for _, key := range keys {
		if err := s.Store.Delete(ctx, key, store.Any); err != nil && !errors.Is(err, store.ErrNotFound) {
			return err
		}
	}
	return nil
}
