package preview

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/draft"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
)

// editTimeout bounds one kops edit, which validates the spec against the cloud.
const editTimeout = 5 * time.Minute

// Edit runs kops edit on a temporary copy of a cluster's specs, and returns a draft of the state store with the result. args are the
// arguments of kops, without those that name the cluster. The state store is not changed.
func Edit(ctx context.Context, kops *kopsbin.Kops, st store.Store, cluster string, args []string) (store.Store, error) {
	stored, err := store.Read(ctx, st, cluster) // before the copy, so that a change in between is a conflict
	if err != nil {
		return nil, err
	}

	dir, err := copySpecs(ctx, Request{Store: st, Cluster: cluster}, kops.State)
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)

	if err := runEdit(ctx, kops, slices.Concat(args, []string{"--name", cluster, "--state", "file://" + dir})); err != nil {
		return nil, err
	}

	var writes []store.Write
	for _, object := range append(stored.Groups, stored.Spec) {
		edited, err := os.ReadFile(filepath.Join(dir, filepath.FromSlash(object.Key)))
		if err != nil {
			return nil, fmt.Errorf("read the edited copy of the spec: %w", err)
		}
		if !bytes.Equal(edited, object.Data) {
			writes = append(writes, store.Write{Old: object, Data: edited})
		}
	}

	return draft.New(st, writes...), nil
}

func runEdit(ctx context.Context, kops *kopsbin.Kops, args []string) error {
	ctx, cancel := context.WithTimeout(ctx, editTimeout)
	defer cancel()
	out := &recorder{stalled: cancel}
	if err := kops.Start(ctx, args, out); err != nil {
		return errors.Join(ctx.Err(), classifyFailure(out.text.String(), err))
	}
	return nil
}
