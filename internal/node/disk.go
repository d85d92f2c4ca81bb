package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/google/renameio/v2/maybe"

	"github.com/muster-dev/muster/internal/node/discovery"
	"github.com/muster-dev/muster/internal/node/endpoint"
)

// endpointCache is what a node keeps across restarts, so that it can start after every configured server has been
// replaced. Lists from live sources replace older ones; nothing empties them. Safe for concurrent use.
type memory struct {
	path string

	mu      sync.Mutex
	kept    map[string][]netip.AddrPort // by service; guarded by mu
	unsaved bool                        // guarded by mu; the file is out of date
}

// openMemory reads what an earlier run saved. A damaged file is reported but not
// fatal: the configuration still has the addresses of the first boot.
func openMemory(stateDir string) (*memory, error) {
	m := &memory{path: filepath.Join(stateDir, "endpoints.json"), kept: make(map[string][]netip.AddrPort)}
	data, err := os.ReadFile(m.path)
	if errors.Is(err, fs.ErrNotExist) {
		return m, nil
	}
	if err != nil {
		return m, fmt.Errorf("read the last good endpoints: %w", err)
	}
	var kept map[string][]netip.AddrPort
	if err := json.Unmarshal(data, &kept); err != nil {
		return m, fmt.Errorf("read the last good endpoints %s: %w", m.path, err)
	}
	if kept != nil {
		m.kept = kept
	}
	return m, nil
}

// recall returns the last good addresses of a service; it may be empty.
func (m *memory) recall(service string) []netip.AddrPort {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.kept[service])
}

// lived reports whether an earlier run left anything.
func (m *memory) lived() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.kept) > 0
}

// adopt adds addresses to those that were adopted for a service, and returns them all. The latest maxCachedAddrs are
// kept beside the last good ones: a stale address fails certificate verification and does no harm.
func (m *memory) adopt(service string, addrs []netip.AddrPort) ([]netip.AddrPort, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	key := service + " adopted"
	all := m.kept[key]
	for _, a := range addrs {
		if !slices.Contains(all, a) {
			all = append(slices.Clone(all[max(0, len(all)-maxKept+1):]), a)
		}
	}
	if slices.Equal(all, m.kept[key]) {
		return all, nil // update retries a failed save
	}
	m.kept[key] = all
	return all, m.save()
}

// maxCachedAddrs bounds the addresses that a hosts file, or DNS, can make the node keep and check. kOps writes one
// address per zone, or per control-plane node.
const maxKept = 64

// update merges every serving set into the cache and saves it; see addrsToCache. trustworthy is [view.isTrustworthy].
func (m *memory) keep(sets map[string]endpoint.Set, vouched func(service string, set endpoint.Set) bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	changed := false
	for name, set := range sets {
		if set.Isolated() {
			continue
		}
		if now := merge(m.kept[name], set, vouched(name, set)); !slices.Equal(now, m.kept[name]) {
			m.kept[name] = now
			changed = true
		}
	}
	if !changed && !m.unsaved {
		return nil
	}
	return m.save()
}

// addrsToCache returns the addresses to keep for a service: the live servers of a trustworthy set, except new ones that
// have not answered yet. Otherwise the cached addresses stay and new ones are appended. Verified servers from DNS go
// first, so that a node that found its control plane in DNS finds it again without DNS.
func merge(kept []netip.AddrPort, set endpoint.Set, vouched bool) []netip.AddrPort {
	unasked := vouched && !discovery.Proven(set) // so the live sources are the only information
	var live, unchecked, found []netip.AddrPort
	for _, e := range set.Endpoints() {
		known := slices.Contains(kept, e.Addr)
		switch {
		case e.Live() && (known || discovery.Answers(e) || unasked):
			live = append(live, e.Addr)
		case e.Live():
			unchecked = append(unchecked, e.Addr)
		case e.Health == endpoint.Up && slices.Contains(e.Sources, endpoint.DNS) && !known:
			found = append(found, e.Addr)
		}
	}
	if vouched && len(live) > 0 {
		slices.SortFunc(live, netip.AddrPort.Compare) // the order of preference changes with every check
		return live
	}
	all := slices.Concat(found, kept, unchecked)
	return all[:min(len(all), maxKept)]
}

// save is called with mu held.
func (m *memory) save() error {
	m.unsaved = true
	data, err := json.MarshalIndent(m.kept, "", "  ")
	if err != nil {
		return err
	}
	if err = os.MkdirAll(filepath.Dir(m.path), 0o755); err == nil {
		err = maybe.WriteFile(m.path, append(data, '\n'), 0o644)
	}
	if err != nil {
		return fmt.Errorf("save the last good endpoints: %w", err)
	}
	m.unsaved = false
	return nil
}
