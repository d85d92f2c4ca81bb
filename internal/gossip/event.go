package gossip

import (
	"fmt"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/gossip/legacy"
)

// EventKind says what an event is about.
type EventKind string

// The kinds of events.
const (
	RecordFound     EventKind = "is"       // as found at the start
	RecordChanged   EventKind = "changed"  // From -> To
	PeerJoined      EventKind = "joined"   // or returned
	PeerGone        EventKind = "went"     // unreachable, dead or left
	LinkLost        EventKind = "cut off"  // no connection to any peer
	LinkRestored    EventKind = "back"     // connected again
	Replaced        EventKind = "replaced" // a maintained record, by another writer
	Republished     EventKind = "written"  // a maintained record, by us
	WriteConflict   EventKind = "fight"    // another writer keeps replacing a maintained record
	MaintainPaused  EventKind = "paused"   // the published addresses do not answer; other writers win
	MaintainResumed EventKind = "resumed"
)

// Event is one thing that happened.
type Event struct {
	Time    time.Time `json:"time"`
	Mesh    Mesh      `json:"overlay,omitempty"`
	Kind    EventKind `json:"kind"`
	Name    string    `json:"name,omitempty"` // of a record, else of a peer
	Type    string    `json:"type,omitempty"`
	From    string    `json:"from,omitempty"`
	To      string    `json:"to,omitempty"`
	Version uint64    `json:"version,omitempty"`
	// Source is the peer that wrote the record or sent it to us first, as far as the mesh shows. Records are not
	// signed, so a writer can use any name.
	Source string `json:"told,omitempty"`
	Note   string `json:"note,omitempty"`
}

// String returns the event as one line, without the day.
func (e Event) String() string {
	parts := []string{e.Time.Local().Format(time.TimeOnly)}
	if e.Mesh != "" {
		parts = append(parts, string(e.Mesh))
	}
	parts = append(parts, string(e.Kind))
	if e.Name != "" {
		parts = append(parts, strings.TrimSpace(e.Name+" "+e.Type))
	}
	switch {
	case e.From != "" && e.To != "":
		parts = append(parts, e.From+" -> "+e.To)
	case e.To != "":
		parts = append(parts, e.To)
	}
	if e.Version != 0 {
		parts = append(parts, fmt.Sprintf("version %d", e.Version))
	}
	for _, s := range []string{e.Source, e.Note} {
		if s != "" {
			parts = append(parts, s)
		}
	}
	return strings.Join(parts, "  ")
}

// withKey fills in Name and Type from the record's key.
func (e Event) withKey(key string) Event {
	if k, err := legacy.ParseKey(key); err == nil {
		e.Name, e.Type = sanitize(k.Name, maxName), sanitize(k.Type, maxName)
	} else {
		e.Name = sanitize(key, maxName)
	}
	return e
}
