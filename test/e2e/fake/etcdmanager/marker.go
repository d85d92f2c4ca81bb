//go:build linux

package etcdmanager

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/muster-dev/muster/test/e2e/fake/cloudapi"
)

// The files in the folder control of the backup store (pkg/commands/vfs.go:34).
const (
	specFile   = "etcd-cluster-spec"
	markerFile = "etcd-cluster-created"
)

// backupStore returns BUCKET/KEY of the backup store.
func (c *cloud) backupStore() string {
	_, store, _ := strings.Cut(c.flags["backup-store"], "://")
	return store
}

func (c *cloud) controlFile(name string) string { return c.backupStore() + "/control/" + name }

func (c *cloud) markCreated(ctx context.Context) error {
	return c.WriteObject(ctx, c.controlFile(markerFile), fmt.Sprintf(`{"timestamp":%d}`, time.Now().UnixNano()))
}

// createClusterIfUnmarked has all members discard their data if the backup store has a spec and no marker, whatever they run
// (pkg/controller/controller.go:354, pkg/controller/newcluster.go:111). An empty marker is an error (pkg/commands/vfs.go:194).
func (c *cloud) createClusterIfUnmarked(ctx context.Context, discardAll func() error) error {
	switch marker, err := c.ReadObject(ctx, c.controlFile(markerFile)); {
	case err == nil && len(marker) == 0:
		return errors.New("the marker is empty")
	case !errors.Is(err, cloudapi.ErrNotFound):
		return err
	}
	if _, err := c.ReadObject(ctx, c.controlFile(specFile)); err != nil {
		return err
	}
	log.Print("creating a new cluster, because there is a spec and no marker")
	if err := discardAll(); err != nil {
		return err
	}
	return c.markCreated(ctx)
}

// moveToTrashcan moves etcd's data on a volume to where the real one keeps what it has discarded (pkg/etcd/etcdserver.go:547).
func moveToTrashcan(volumeDir string) error {
	trashcan := filepath.Join(volumeDir, "data-trashcan")
	if err := os.MkdirAll(trashcan, 0o755); err != nil {
		return err
	}
	err := os.Rename(filepath.Join(volumeDir, "data"), filepath.Join(trashcan, fmt.Sprint(time.Now().UnixNano())))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
