// Package fleet executes a wave file and reports the status of its clusters.
//
// It changes no cluster itself: each is migrated as a single cluster is, with its own lock, journal and gates. Package
// wave decides which clusters are due.
//
// # Invariants
//
//   - The only state is the clusters' runs and one [Control]. A process may be killed at any point.
//   - Any number of processes may execute one file at once; together they keep its budget.
//   - A failed cluster is not retried until the operator asks for it.
package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/fleet/wave"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// Fleet is a wave file and the state stores of its clusters.
type Fleet struct {
	wave.File
	Stores map[string]store.Store // by [wave.Cluster.State]
}

// Control is the fleet's state that is in no cluster's journal. It is stored in the state store of the fleet's first
// cluster.
type Control struct {
	Fleet string     `json:"fleet"`
	Since time.Time  `json:"since"`
	Waves [][]string `json:"waves"` // names of clusters, for readers without the wave file
	// Passed counts the waves that have passed. Their journals need not be read again.
	Passed int               `json:"passed"`
	Paused *runstate.Request `json:"paused,omitempty"`
	// Failed has the reason of each failed cluster. A cluster whose run was refused has no journal to record it.
	Failed map[string]string `json:"failed,omitempty"`
	// Retried is the length of a cluster's journal when the operator asked to retry it.
	Retried map[string]int `json:"retried,omitempty"`
	Skipped []string       `json:"skipped,omitempty"`
}

// storeTimeout bounds each operation on a state store.
const storeTimeout = 2 * time.Minute

// controlLocation returns the store and key of the fleet-wide record of passed waves, pause and failed clusters.
func (f Fleet) controlLocation() (s store.Store, key string) {
	return f.Stores[f.Clusters()[0].State], store.Fleets + "/" + f.Short() + ".json"
}

// Controls returns each fleet's record of waves, pause and failed clusters from a state store, newest first.
func Controls(ctx context.Context, s store.Store) ([]Control, error) {
	keys, err := s.List(ctx, store.Fleets)
	if err != nil {
		return nil, err
	}
	all := make([]Control, len(keys))
	for i, key := range keys {
		if all[i], err = readControl(ctx, s, key); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(all, func(a, b Control) int { return b.Since.Compare(a.Since) })
	return all, nil
}

// loadControl reads the fleet's record of passed waves, pause and failed clusters from the state store.
func (f Fleet) loadControl(ctx context.Context) (Control, error) {
	s, key := f.controlLocation()
	return readControl(ctx, s, key)
}

// readControl reads a fleet's progress record. If there is none, it returns an empty one.
func readControl(ctx context.Context, s store.Store, key string) (Control, error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	object, err := s.Get(ctx, key)
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		return Control{}, err
	}
	return parseControl(store.Where(s, key), object.Data)
}

// parseControl decodes a fleet's progress record from JSON; where names the object in errors.
func parseControl(where string, data []byte) (Control, error) {
	c := Control{Failed: map[string]string{}, Retried: map[string]int{}}
	if len(data) > 0 && (json.Unmarshal(data, &c) != nil || c.Passed < 0 || c.Failed == nil || c.Retried == nil) {
		return c, &store.Error{Where: where, What: "not a valid record of a fleet's progress", Next: "inspect the object, and delete it"}
	}
	return c, nil
}

// updateControl changes the fleet's stored progress record with compare-and-swap. change may be called more than once.
func (f Fleet) updateControl(ctx context.Context, change func(*Control)) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	s, key := f.controlLocation()
	_, err := store.Update(ctx, s, key, func(old []byte) ([]byte, error) {
		c, err := parseControl(store.Where(s, key), old)
		if err != nil {
			return nil, err
		}
		if c.Fleet == "" {
			c.Fleet, c.Since, c.Waves = f.Short(), time.Now().UTC().Truncate(time.Second), make([][]string, len(f.Waves))
			for i, w := range f.Waves {
				for _, m := range w.Clusters {
					c.Waves[i] = append(c.Waves[i], m.Name)
				}
			}
		}
		change(&c)
		data, err := json.Marshal(c)
		return append(data, '\n'), err
	})
	if err != nil {
		return fmt.Errorf("update fleet %s: %w", f.Short(), err)
	}
	return nil
}
