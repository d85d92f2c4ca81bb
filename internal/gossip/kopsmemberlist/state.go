package kopsmemberlist

import (
	"maps"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/gossip/kopsmemberlist/wire"
	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/lists"
)

// maxTies bounds the ties that are remembered.
const maxTies = 64

// sharedState is the mesh's state and its metadata. It is pure: no I/O, no clock.
type sharedState struct {
	state  legacy.State
	ties   map[string]legacy.Tie
	synced bool // another member's full state was received

	// writtenBeforeSync holds the records written without knowing the version to exceed.
	writtenBeforeSync map[string]legacy.Record

	stats Stats
}

// outcome is what to do after a change.
type outcome struct {
	changed bool // the state has changed
	synced  bool // the first full state was received
	send    bool // a record of ours must be sent
	relay   bool // a change was received that other members may lack
	errs    []error
}

// write sets or deletes the record at key with a new version, and returns whether the state changed and must be sent.
func (b *sharedState) write(now time.Time, key string, r legacy.Record) (outcome, error) {
	put := b.state.Put
	if r.Tombstone {
		put = func(key, _ string, now time.Time) (bool, error) { return b.state.Delete(key, now) }
	}
	changed, err := put(key, r.Value, now)
	if _, tied := b.ties[key]; tied && !changed && err == nil {
		changed, err = b.state.Renew(key, now)
	}
	if err != nil {
		return outcome{}, err
	}
	if !b.synced {
		if b.writtenBeforeSync == nil {
			b.writtenBeforeSync = make(map[string]legacy.Record)
		}
		b.writtenBeforeSync[key] = r
	}
	if changed {
		delete(b.ties, key)
	}
	return outcome{changed: changed, send: changed}, nil
}

// receiveMessage handles a message that a member sent after a change.
func (b *sharedState) receiveMessage(message []byte) outcome {
	b.stats.Messages++
	p, err := wire.ParsePart(message)
	if err != nil {
		return b.countMalformed(err)
	}
	if p.Key != legacy.Channel {
		return outcome{} // another user of the mesh
	}
	out, err := b.merge(p.Data)
	if err != nil {
		return b.countMalformed(err)
	}
	out.relay = out.changed
	return out
}

// receiveState handles a member's full state. alone says that there is no other member: then a seed has led back to
// us.
func (b *sharedState) receiveState(now time.Time, message []byte, alone bool) outcome {
	var out outcome
	found := false
	err := wire.ScanFullState(message, func(p wire.Part) error {
		if p.Key != legacy.Channel {
			return nil
		}
		part, err := b.merge(p.Data)
		found = found || err == nil
		out.changed = out.changed || part.changed
		return err
	})
	if err != nil {
		out.errs = append(out.errs, b.countMalformed(err).errs...)
	}
	if !found || alone || b.synced {
		out.relay = out.changed && b.synced
		return out
	}
	b.synced, out.synced = true, true
	rewritten := b.rewriteAfterSync(now)
	out.changed, out.send = out.changed || rewritten.changed, rewritten.send
	out.errs = append(out.errs, rewritten.errs...)
	return out
}

// countMalformed counts a malformed message in the statistics, and returns an outcome with only err.
func (b *sharedState) countMalformed(err error) outcome {
	b.stats.Malformed++
	return outcome{errs: []error{err}}
}

// merge merges a member's encoded records into the state, and notes ties: different values with the same version.
func (b *sharedState) merge(data []byte) (outcome, error) {
	merged, err := b.state.Merge(data)
	if err != nil {
		return outcome{}, err
	}
	if b.ties == nil {
		b.ties = make(map[string]legacy.Tie)
	}
	for _, tie := range merged.Ties {
		if len(b.ties) < maxTies {
			b.ties[tie.Local.Key] = tie
		}
	}
	for _, key := range merged.Changed {
		delete(b.ties, key)
	}
	return outcome{changed: len(merged.Changed) > 0}, nil
}

// rewriteAfterSync rewrites our records that the first full state has overridden.
func (b *sharedState) rewriteAfterSync(now time.Time) (out outcome) {
	early := b.writtenBeforeSync
	b.writtenBeforeSync = nil
	for _, key := range slices.Sorted(maps.Keys(early)) {
		want := early[key]
		if current, _ := b.state.Get(key); current.Value == want.Value && current.Tombstone == want.Tombstone {
			continue
		}
		rewritten, err := b.write(now, key, want)
		if err != nil {
			out.errs = append(out.errs, err)
		}
		out.changed, out.send = out.changed || rewritten.changed, out.send || rewritten.send
	}
	return out
}

// encodeBroadcast returns the message sent after a change: the whole state.
func (b *sharedState) encodeBroadcast() []byte {
	return wire.AppendPart(nil, wire.Part{Key: legacy.Channel, Data: b.state.Append(nil)})
}

// fullState returns our side of an exchange of full states.
func (b *sharedState) fullState() []byte {
	return wire.AppendFullState(nil, wire.Part{Key: legacy.Channel, Data: b.state.Append(nil)})
}

func (b *sharedState) tiesSortedByKey() []legacy.Tie {
	return lists.Map(slices.Sorted(maps.Keys(b.ties)), func(key string) legacy.Tie { return b.ties[key] })
}
