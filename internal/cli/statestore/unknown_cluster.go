package statestore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
)

// maxListedClusters bounds the names in one message.
const maxListedClusters = 5

// withClusterNames returns the error of a read. If the cluster does not exist, it names those that do.
func (f *Flags) withClusterNames(ctx context.Context, st store.Store, err error) error {
	if missing, ok := errors.AsType[*store.Error](err); !ok || !errors.Is(missing, store.ErrNotFound) {
		return err
	}
	if unknown := f.checkNameIsListed(ctx, st); unknown != nil {
		return unknown
	}
	return err
}

// checkNameIsListed returns an error with the store's clusters, the most similar name first, if the cluster is not among them. It
// returns nil if the store has none, or cannot be listed.
func (f *Flags) checkNameIsListed(ctx context.Context, st store.Store) error {
	names, err := store.Clusters(ctx, st)
	if err != nil || len(names) == 0 || slices.Contains(names, f.Name) {
		return nil
	}
	slices.SortStableFunc(names, func(a, b string) int { return humanize.Distance(a, f.Name) - humanize.Distance(b, f.Name) })
	next := "the state store has " + strings.Join(lists.Map(names[:min(len(names), maxListedClusters)], humanize.Line), ", ")
	if more := len(names) - maxListedClusters; more > 0 {
		next += fmt.Sprintf(" and %d more, which muster get clusters lists", more)
	}
	return &store.Error{Where: st.URL(), What: fmt.Sprintf("no cluster %q", f.Name), Next: next, Err: store.ErrNotFound}
}
