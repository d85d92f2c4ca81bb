package mesh

import (
	"maps"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/gossip/legacy"
)

// Put writes value at key in the mesh. It fails as legacy.State.Put does.
func (m *Mesh) Put(now time.Time, key, value string) error {
	return m.write(now, key, legacy.Record{Value: value})
}

// Delete writes a tombstone at key in the mesh.
func (m *Mesh) Delete(now time.Time, key string) error {
	return m.write(now, key, legacy.Record{Tombstone: true})
}

// Renew writes the record at key again, for peers that keep another value of its version.
func (m *Mesh) Renew(now time.Time, key string) error {
	changed, err := m.state.Renew(key, now)
	if err == nil && changed {
		m.recordChanged(key, RecordSource{From: m.table.self.name, Origin: true})
		m.sendOwn(now, key)
	}
	return err
}

// write sets or deletes the DNS record at key and, if that is a change, queues it for the connected peers.
func (m *Mesh) write(now time.Time, key string, r legacy.Record) error {
	put := m.state.Put
	if r.Tombstone {
		put = func(key, _ string, now time.Time) (bool, error) { return m.state.Delete(key, now) }
	}
	changed, err := put(key, r.Value, now)
	if _, tied := m.ties[key]; tied && !changed && err == nil {
		changed, err = m.state.Renew(key, now)
	}
	if err != nil {
		return err
	}
	m.own[key] = struct{}{}
	if !m.synced {
		m.writtenBeforeSync[key] = r
	}
	if !changed {
		return nil
	}
	m.recordChanged(key, RecordSource{From: m.table.self.name, Origin: true})
	m.sendOwn(now, key)
	return nil
}

// sendOwn sends a record of our own: a full participant as a broadcast of its whole state, as kOps does, which also
// repairs what its neighbors have missed; a leaf as gossip, because no broadcast tree has a leaf as its root.
func (m *Mesh) sendOwn(now time.Time, key string) {
	if m.cfg.Leaf {
		for _, l := range m.links {
			l.out.queueRecordKey(key)
			m.markReady(l)
		}
		return
	}
	self := m.table.self.name
	for _, l := range m.links {
		l.out.ensureQueuedBroadcast(self).stateAll = true
		m.markReady(l)
	}
	m.echoLater(now, []string{key})
}

// rewriteAfterSync rewrites our records that the first received state has overridden.
func (m *Mesh) rewriteAfterSync(now time.Time) {
	early := m.writtenBeforeSync
	m.writtenBeforeSync = nil
	for _, key := range slices.Sorted(maps.Keys(early)) {
		want := early[key]
		existing, _ := m.state.Get(key)
		if existing.Value == want.Value && existing.Tombstone == want.Tombstone {
			continue
		}
		if err := m.write(now, key, want); err != nil {
			m.warnf("lost a record that was written before joining the mesh: %v", err)
		}
	}
}
