package protokube

import (
	"context"
	"log/slog"
	"os"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestTheHostsBlockDoesNotWaitForTheSavedAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f fabric
		m, writer := newTestNode(t), f.join("writer")
		d, err := newDaemon(m.config("n1"), func(MeshConfig) (Mesh, error) { return f.join("n1"), nil }, func(string) {}, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		diskIdle := make(chan struct{})
		d.writeFile = func(path string, data []byte, perm os.FileMode) error {
			<-diskIdle
			return os.WriteFile(path, data, perm)
		}
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() {
			if err := d.run(ctx); err != nil {
				t.Error(err)
			}
		})
		for _, addr := range []string{"10.0.0.1", "10.0.0.2"} {
			time.Sleep(time.Second) // versions count seconds
			if err := writer.Publish(testKey.String(), addr); err != nil {
				t.Error(err)
			}
			synctest.Wait()
			if got := m.lookup(t, testName); !slices.Equal(got, []string{addr}) {
				t.Errorf("while the disk is busy the hosts file has %v, want %s", got, addr)
			}
		}
		stop()
		close(diskIdle)
		running.Wait()
		if saved, err := readSaved(d.cfg.savedAddressesPath()); err != nil || len(saved.entries) != 1 || saved.entries[0].Value != "10.0.0.2" {
			t.Errorf("saved %+v, %v; want the last address", saved, err)
		}
	})
}
