package protokube

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"time"

	"github.com/muster-dev/muster/internal/gossip/legacy"
)

const (
	// saveInterval is how often the accepted addresses are saved without a change: the time of the file says how old they are.
	saveInterval = time.Hour
	// maxSaved bounds the file of saved addresses, in bytes.
	maxSaved = 1 << 20

	// The file maps the keys of records to their values. Older releases ignore these two, which are not the key of any record.
	savedNodeKey    = "node"
	savedClusterKey = "cluster"
)

// savedState is what a daemon has saved for its next start.
type savedState struct {
	node, cluster string // empty if an older release saved it
	entries       []legacy.Entry
	at            time.Time
}

func (c Config) savedAddressesPath() string { return filepath.Join(c.StateDir, "legacy-belief.json") }

// saveLoop saves the accepted addresses whenever they change, until ctx ends. It holds no lock while it syncs, so the hosts block does
// not wait for the disk.
func (d *daemon) saveLoop(ctx context.Context) {
	var saved map[string]string
	for {
		records, changed := d.table.acceptedRecords()
		wait := saveInterval
		if !maps.Equal(records, saved) {
			if saved = records; !d.save(records) {
				saved, wait = nil, refreshInterval
			}
		}
		select {
		case <-changed:
		case <-time.After(wait):
			saved = nil
		case <-ctx.Done():
			if records, _ = d.table.acceptedRecords(); !maps.Equal(records, saved) {
				d.save(records)
			}
			return
		}
	}
}

// save writes records with the names of the node and its cluster, and reports whether that succeeded.
func (d *daemon) save(records map[string]string) bool {
	content := map[string]string{savedNodeKey: d.cfg.Node, savedClusterKey: d.cfg.Cluster}
	maps.Copy(content, records)
	data, err := json.MarshalIndent(content, "", "  ")
	if err == nil {
		err = d.writeFile(d.cfg.savedAddressesPath(), append(data, '\n'), 0o644)
	}
	if d.saveErr.set(err) && err != nil {
		d.log.Error("cannot save the addresses for the next start", "err", err)
	}
	return err == nil
}

// readSaved reads what save has written. A missing file is an empty state.
func readSaved(path string) (savedState, error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return savedState{}, nil
	}
	if err != nil {
		return savedState{}, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return savedState{}, err
	}
	var content map[string]string
	if err := json.NewDecoder(io.LimitReader(f, maxSaved)).Decode(&content); err != nil {
		return savedState{}, fmt.Errorf("read %s: %w", path, err)
	}
	saved := savedState{node: content[savedNodeKey], cluster: content[savedClusterKey], at: info.ModTime()}
	for key, value := range content {
		if key != savedNodeKey && key != savedClusterKey {
			saved.entries = append(saved.entries, legacy.Entry{Key: key, Value: value})
		}
	}
	return saved, nil
}
