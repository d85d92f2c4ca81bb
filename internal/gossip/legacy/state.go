package legacy

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/muster-dev/muster/internal/lists"
)

// Bounds on a state. A weave peer can send its state only in a single frame of at most 10 MiB, so a larger one could
// never be passed on; and without a bound anybody in the mesh could fill every node's memory. Records beyond a bound
// are left out and counted.
const (
	MaxRecordBytes = 64 << 10 // one entry, encoded
	MaxStateBytes  = 8 << 20  // all entries, encoded
)

// ErrAheadOfClock is returned for a key that was written in this second or has a version from the future: a greater
// version would be ahead of the clock, and until then no writer that uses the plain time could replace it.
var ErrAheadOfClock = errors.New("a higher version would be ahead of the clock")

// ErrMaxVersion is returned for a key with the greatest possible version, which this protocol cannot overwrite. The
// record goes away only when all peers are stopped at the same time.
var ErrMaxVersion = errors.New("version cannot be exceeded")

// Record is one record of the state (KVStateRecord).
type Record struct {
	Value     string // addresses are joined with commas
	Tombstone bool   // deleted: readers do not see it
	Version   uint64 // by convention Unix seconds
}

// Ahead returns how far the version is ahead of the clock, at most a century. It is negative if a record written now
// would replace this one.
func (r Record) Ahead(now time.Time) time.Duration {
	const century = 100 * 365 * 24 * 3600
	seconds := uint64(max(now.Unix(), 0))
	if r.Version < seconds {
		return -time.Second
	}
	return time.Duration(min(r.Version-seconds, century)) * time.Second
}

// Entry is a record with its key.
type Entry struct {
	Key string
	Record
}

// MergeResult is the result of a merge.
type MergeResult struct {
	Changed []string // keys with a new record, in the order of the message
	Ties    []Tie    // at most maxTies; see Tie
	Refused int      // records left out because of the bounds above
}

// Tie is an incoming record with the same version as the local one but other content. By the wire rule each side keeps
// its own, so the two never converge until the key is written again.
type Tie struct {
	Local, Remote Entry
}

const maxTies = 64

// State is the state of a gossip mesh. The zero value is empty and ready to use. It is not safe for concurrent use.
type State struct {
	records map[string]Record
	size    int // bytes of all entries, encoded
}

// Merge merges an encoded state by kOps's rule: a record is taken if its key is unknown or its version greater than the
// current one. If message does not decode, nothing is taken. Nothing is allocated for records that are not taken.
func (s *State) Merge(message []byte) (MergeResult, error) {
	var m MergeResult
	if err := scan(message, func(rawEntry) {}); err != nil {
		return m, fmt.Errorf("merge gossip state: %w", err)
	}
	err := scan(message, func(e rawEntry) {
		current, known := s.records[string(e.key)]
		if known && e.version <= current.Version {
			if len(m.Ties) < maxTies && e.version == current.Version && (string(e.data) != current.Value || e.tombstone != current.Tombstone) {
				m.Ties = append(m.Ties, Tie{Local: Entry{string(e.key), current}, Remote: e.entry()})
			}
			return
		}
		if !s.storeIfFits(e.entry()) {
			m.Refused++
			return
		}
		m.Changed = append(m.Changed, string(e.key))
	})
	return m, err
}

// Put sets the record at key to value, with the version max(now, current+1). It reports whether anything changed; an
// equal value changes nothing. It fails if the record is too large, or with ErrMaxVersion.
func (s *State) Put(key, value string, now time.Time) (bool, error) {
	return s.write(key, Record{Value: value}, now)
}

// Delete writes a tombstone at key, even if the key is unknown: it may be known elsewhere.
func (s *State) Delete(key string, now time.Time) (bool, error) {
	return s.write(key, Record{Tombstone: true}, now)
}

// Renew writes the record at key again with a greater version, which resolves a Tie in its favor. Without a record it
// does nothing.
func (s *State) Renew(key string, now time.Time) (bool, error) {
	current, known := s.records[key]
	if !known {
		return false, nil
	}
	return s.replace(key, current, now)
}

// write stores r at key with a new version, unless the record there has the same content.
func (s *State) write(key string, r Record, now time.Time) (changed bool, err error) {
	if !utf8.ValidString(key) {
		return false, fmt.Errorf("write %q: %w", key, errKeyText)
	}
	current, known := s.records[key]
	if known && current.Value == r.Value && current.Tombstone == r.Tombstone {
		return false, nil
	}
	return s.replace(key, r, now)
}

// replace writes r with the clock's version, or the next one.
func (s *State) replace(key string, r Record, now time.Time) (changed bool, err error) {
	current, known := s.records[key]
	r.Version = uint64(max(now.Unix(), 0))
	if known {
		if current.Version == math.MaxUint64 {
			return false, fmt.Errorf("write %q: %w", key, ErrMaxVersion)
		}
		r.Version = max(r.Version, current.Version+1)
	}
	if !s.storeIfFits(Entry{key, r}) {
		return false, fmt.Errorf("write %q: exceeds the limit of %d bytes for a record or %d bytes for all records", key, MaxRecordBytes, MaxStateBytes)
	}
	return true, nil
}

// storeIfFits stores e unless that would exceed MaxRecordBytes or MaxStateBytes, and reports whether it did.
func (s *State) storeIfFits(e Entry) bool {
	n := e.encodedSize()
	var old int
	if current, ok := s.records[e.Key]; ok {
		old = Entry{e.Key, current}.encodedSize()
	}
	// A record that shrinks always fits, because deletions must never be refused.
	if n > old && (n > MaxRecordBytes || s.size+n-old > MaxStateBytes) {
		return false
	}
	if s.records == nil {
		s.records = make(map[string]Record)
	}
	s.records[e.Key] = e.Record
	s.size += n - old
	return true
}

// Get returns the record at key, which may be a tombstone.
func (s *State) Get(key string) (Record, bool) {
	r, ok := s.records[key]
	return r, ok
}

// Len returns the number of records, tombstones included.
func (s *State) Len() int { return len(s.records) }

// Size returns the length of the encoded state in bytes.
func (s *State) Size() int { return s.size }

// Entries returns all records, tombstones included, ordered by key.
func (s *State) Entries() []Entry {
	return lists.Map(slices.Sorted(maps.Keys(s.records)), func(k string) Entry { return Entry{k, s.records[k]} })
}

// Append appends the whole encoded state to dst. Equal states give equal bytes.
func (s *State) Append(dst []byte) []byte {
	return Append(slices.Grow(dst, s.size), s.Entries()...)
}

// AppendKeys appends the encoded records at keys to dst, leaving out unknown
// keys.
func (s *State) AppendKeys(dst []byte, keys []string) []byte {
	for _, k := range keys {
		if r, ok := s.records[k]; ok {
			dst = Append(dst, Entry{k, r})
		}
	}
	return dst
}
