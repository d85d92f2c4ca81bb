package kopsupdate

import (
	"context"
	"errors"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

type readOnlyStore struct{ store.Store }

func (readOnlyStore) Put(context.Context, string, []byte, store.Version) (store.Version, error) {
	return "", store.ErrDenied
}

func TestAnObjectThatCannotBeSavedStopsTheUpdate(t *testing.T) {
	env := &step.Env{Store: readOnlyStore{}}
	edited := addondiff.Copy{Object: addondiff.Object{"apiVersion": "v1", "kind": "ConfigMap", "metadata": map[string]any{"name": "coredns"}}}

	err := Save(t.Context(), env, []addondiff.Copy{edited}, nil, runstate.Decisions{})

	if !errors.Is(err, store.ErrDenied) {
		t.Errorf("got %v, want the store's error", err)
	}
}
