//go:build linux

package etcdmanager

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/muster-dev/muster/test/e2e/fake/cloudapi"
)

// bucket is a cloud that has only objects.
type bucket struct {
	provider
	objects map[string]string
}

func (b bucket) ReadObject(_ context.Context, path string) ([]byte, error) {
	if text, ok := b.objects[path]; ok {
		return []byte(text), nil
	}
	return nil, cloudapi.ErrNotFound
}

func (b bucket) WriteObject(_ context.Context, path, text string) error {
	b.objects[path] = text
	return nil
}

func TestASpecWithoutAMarkerDiscardsTheData(t *testing.T) {
	const spec, marker = "backups/main/control/etcd-cluster-spec", "backups/main/control/etcd-cluster-created"
	for name, tt := range map[string]struct {
		objects          map[string]string
		discards, marked bool
	}{
		"both files":      {objects: map[string]string{spec: "{}", marker: "{}"}, marked: true},
		"both expired":    {objects: map[string]string{}},
		"an empty marker": {objects: map[string]string{spec: "{}", marker: ""}},
		"only the spec":   {objects: map[string]string{spec: "{}"}, discards: true, marked: true},
	} {
		t.Run(name, func(t *testing.T) {
			volume := t.TempDir()
			if err := os.MkdirAll(filepath.Join(volume, "data", "member"), 0o755); err != nil {
				t.Fatal(err)
			}
			c := &cloud{provider: bucket{objects: tt.objects}, flags: flags{"backup-store": "s3://backups/main"}}
			err := c.createClusterIfUnmarked(t.Context(), func() error { return moveToTrashcan(volume) })
			trashed, _ := filepath.Glob(filepath.Join(volume, "data-trashcan", "*", "member"))
			if discards, marked := len(trashed) > 0, tt.objects[marker] != ""; discards != tt.discards || marked != tt.marked || (err == nil) != marked {
				t.Errorf("discarded: %t, marked: %t, error: %v; want %t and %t", discards, marked, err, tt.discards, tt.marked)
			}
		})
	}
}
