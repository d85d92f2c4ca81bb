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

	"github.com/muster-dev/muster/internal/disk/atomicfile"
	"github.com/muster-dev/muster/internal/node/discovery"
	"github.com/muster-dev/muster/internal/node/endpoint"
)

// endpointCache is what a node keeps across restarts, so that it can start after every configured server has been
// replaced. Lists from live sources replace older ones; nothing empties them. Safe for concurrent use.
type endpointCache struct {
	path string

	mu      sync.Mutex
	addrs   map[string][]netip.AddrPort // by service; guarded by mu
	unsaved bool                        // guarded by mu; the file is out of date
}

// openEndpointCache reads what an earlier run saved. A damaged file is reported but not
// fatal: the configuration still has the addresses of the first boot.
func openEndpointCache(stateDir string) (*endpointCache, error) {
	m := &endpointCache{path: filepath.Join(stateDir, "endpoints.json"), addrs: make(map[string][]netip.AddrPort)}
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
		m.addrs = kept
	}
	return m, nil
}

// get returns the last good addresses of a service; it may be empty.
func (m *endpointCache) get(service string) []netip.AddrPort {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.addrs[service])
}

// hasEntries reports whether an earlier run left anything.
func (m *endpointCache) hasEntries() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.addrs) > 0
}

// adopt saves server addresses that were found in the hosts file, and returns all such addresses of the service. The
// latest maxCachedAddrs are kept beside the last good ones: a stale one fails certificate checks and does no harm.
func (m *endpointCache) adopt(service string, addrs []netip.AddrPort) ([]netip.AddrPort, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	key := service + " adopted"
	all := m.addrs[key]
	for _, a := range addrs {
		if !slices.Contains(all, a) {
			all = append(slices.Clone(all[max(0, len(all)-maxCachedAddrs+1):]), a)
		}
	}
	if slices.Equal(all, m.addrs[key]) {
		return all, nil // update retries a failed save
	}
	m.addrs[key] = all
	return all, m.save()
}

// maxCachedAddrs bounds the addresses that a hosts file, or DNS, can make the node keep and check. kOps writes one
// address per zone, or per control-plane node.
const maxCachedAddrs = 64

// update saves each service's current endpoints to disk. They replace the cached ones only if trustworthy says so.
func (m *endpointCache) update(sets map[string]endpoint.Set, trustworthy func(service string, set endpoint.Set) bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	changed := false
	for name, set := range sets {
		if set.Isolated() {
			continue
		}
		if now := addrsToCache(m.addrs[name], set, trustworthy(name, set)); !slices.Equal(now, m.addrs[name]) {
			m.addrs[name] = now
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
func addrsToCache(kept []netip.AddrPort, set endpoint.Set, trustworthy bool) []netip.AddrPort {
	uncheckable := trustworthy && !discovery.HasHealthyLiveServer(set) // so the live sources are the only information
	var live, unchecked, found []netip.AddrPort
	for _, e := range set.Endpoints() {
		known := slices.Contains(kept, e.Addr)
		switch {
		case e.Live() && (known || discovery.HasPassedCheck(e) || uncheckable):
			live = append(live, e.Addr)
		case e.Live():
			unchecked = append(unchecked, e.Addr)
		case e.Health == endpoint.Up && slices.Contains(e.Sources, endpoint.DNS) && !known:
			found = append(found, e.Addr)
		}
	}
	if trustworthy && len(live) > 0 {
		slices.SortFunc(live, netip.AddrPort.Compare) // the order of preference changes with every check
		return live
	}
	all := slices.Concat(found, kept, unchecked)
	return all[:min(len(all), maxCachedAddrs)]
}

// save writes the cached addresses to disk as JSON. The caller holds mu.
func (m *endpointCache) save() error {
	m.unsaved = true
	data, err := json.MarshalIndent(m.addrs, "", "  ")
	if err != nil {
		return err
	}
	if err = os.MkdirAll(filepath.Dir(m.path), 0o755); err == nil {
		err = atomicfile.Write(m.path, append(data, '\n'), 0o644)
	}
	if err != nil {
		return fmt.Errorf("save the last good endpoints: %w", err)
	}
	m.unsaved = false
	return nil
}
