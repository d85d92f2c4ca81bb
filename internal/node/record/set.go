package record

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"
)

// Key identifies the records that replace each other: those of one publisher for one name.
type Key struct {
	Name      string
	Publisher string
}

// Key returns r's key in a Set.
func (r Record) Key() Key { return Key{r.Name, r.Publisher} }

// Set is a gossip mesh's state: for each key the greatest record by [Signed.Compare]. The zero value is empty and ready
// to use. Not safe for concurrent use.
type Set struct {
	records map[Key]Signed
}

// Add adds s if it is newer than what the set has, and reports whether it was. It does not verify s; the caller has
// done that.
func (t *Set) Add(s Signed) bool {
	if old, ok := t.records[s.Key()]; ok && old.Compare(s) >= 0 {
		return false
	}
	if t.records == nil {
		t.records = make(map[Key]Signed)
	}
	t.records[s.Key()] = s
	return true
}

// Merge adds all records of o. Merging is commutative, associative and idempotent in the sense of [Set.Equal].
func (t *Set) Merge(o Set) {
	for _, s := range o.records {
		t.Add(s)
	}
}

// Equal reports whether both sets hold the same records.
func (t Set) Equal(o Set) bool {
	return maps.EqualFunc(t.records, o.records, func(a, b Signed) bool { return a.Compare(b) == 0 })
}

// Expire drops the records that have expired at time now, and reports whether one of them had addresses. Withdrawals
// are kept until they expire as well: without them, an older record still in transit would bring the addresses back.
// Records more than MaxSkew in the future are dropped too. They are this node's own, from before its clock was
// corrected; no other node accepts them, and no new record could replace them.
func (t *Set) Expire(now time.Time) (lost bool) {
	for k, s := range t.records {
		if !s.Expired(now) && s.Clock.Time().Sub(now) <= MaxSkew {
			continue
		}
		lost = lost || !s.Withdrawn()
		delete(t.records, k)
	}
	return lost
}

// Get returns the record with key k.
func (t Set) Get(k Key) (Signed, bool) {
	s, ok := t.records[k]
	return s, ok
}

// Len returns the number of records, including withdrawals.
func (t Set) Len() int { return len(t.records) }

// All returns the records ordered by name and publisher.
func (t Set) All() []Signed {
	return slices.SortedFunc(maps.Values(t.records), func(a, b Signed) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Publisher, b.Publisher))
	})
}

// Resolve returns the addresses of the live records of name at time now, sorted, without duplicates. The result may
// be empty; package endpoint never lets that take effect.
func (t Set) Resolve(name string, now time.Time) []netip.AddrPort {
	var addrs []netip.AddrPort
	for k, s := range t.records {
		if k.Name == name && s.Live(now) {
			addrs = append(addrs, s.Addrs...)
		}
	}
	slices.SortFunc(addrs, netip.AddrPort.Compare)
	return slices.Compact(addrs)
}
