package gossip

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/timing"
)

// maxPolled bounds the peers that are polled for whether a write has arrived: each returns its whole state, and
// gossip that has reached sixteen random peers reaches the rest.
const maxPolled = 16

// Arrival lists the peers of one mesh that have received a write.
type Arrival struct {
	Mesh Mesh `json:"overlay"`
	// Have are the peers that have what was written, read over separate connections. Lack answered without it; Silent
	// did not answer.
	Have   []string `json:"have"`
	Lack   []string `json:"lack"`
	Silent []string `json:"silent"`
	// Known is the number of peers in the mesh, polled or not.
	Known int `json:"known"`
}

// Write writes changes to all meshes, as a leaf of each, and polls other peers until all that answer have them, or the
// given time has passed. The error names the changes that were not written and the peers that lack the rest. Nothing is
// rolled back.
func Write(ctx context.Context, connectors []Connector, changes []Change, within time.Duration) ([]Arrival, error) {
	var arrivals []Arrival
	err := withLeaves(ctx, connectors, within, func(ctx context.Context, leaves []Leaf) error {
		mine := make([][]Change, len(connectors))
		var errs []error
		for i, s := range connectors {
			mine[i] = slices.DeleteFunc(slices.Clone(changes), func(c Change) bool { return c.Mesh != s.Mesh })
			if err := writeChanges(ctx, leaves[i], mine[i], within); err != nil {
				errs = append(errs, fmt.Errorf("write to %s: %w", s.Mesh, err))
				mine[i] = nil
			}
		}
		for i, s := range connectors {
			if len(mine[i]) == 0 {
				continue
			}
			a, err := awaitArrival(ctx, s, mine[i], within)
			arrivals = append(arrivals, a)
			if err != nil {
				errs = append(errs, fmt.Errorf("%w%s", err, describeOverwrites(leaves[i], mine[i])))
			}
		}
		return joinErrors(errs)
	})
	return arrivals, err
}

// describeOverwrites describes the changes that another writer has replaced, and names that writer.
func describeOverwrites(leaf Leaf, changes []Change) (text string) {
	for _, e := range leaf.State() {
		for _, c := range changes {
			if e.Key == c.Key && !c.isAppliedIn(e.Record) {
				text += fmt.Sprintf("; %s is now %s, %s", sanitize(e.Key, maxName), valueText(e.Record), leaf.Source(e.Key))
			}
		}
	}
	return text
}

// joinErrors joins errors with "; " on one line.
func joinErrors(errs []error) error {
	if len(errs) < 2 {
		return errors.Join(errs...)
	}
	return fmt.Errorf("%w; %w", errs[0], joinErrors(errs[1:]))
}

func writeChanges(ctx context.Context, leaf Leaf, changes []Change, within time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	for _, c := range changes {
		var err error
		if c.tombstone {
			err = leaf.Delete(ctx, c.Key)
		} else {
			err = leaf.Put(ctx, c.Key, c.value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// minPollDelay is how long to wait for gossip to spread before polling again; it doubles each time, up to
// visitTimeout.
const minPollDelay = 250 * time.Millisecond

// awaitArrival polls peers, our own and others, each over a new connection, until all that answer have the changes.
func awaitArrival(ctx context.Context, s Connector, changes []Change, within time.Duration) (Arrival, error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	a := Arrival{Mesh: s.Mesh, Have: []string{}, Lack: []string{}, Silent: []string{}}
	seeds, failed := ReadAll(ctx, s.targets(), within)
	unreadable := lists.Map(failed, func(f Failure) string { return f.Addr.String() })
	polled := make(map[string]netip.AddrPort)
	known := make(map[string]bool)
	for _, v := range seeds {
		polled[v.Node] = v.Addr
	}
	for _, v := range seeds {
		for _, p := range v.Peers {
			if p.State.Gone() || p.State == Left || isCommand(p.NickName) {
				continue
			}
			known[p.ID] = true
			if p.Addr.IsValid() && len(polled) < maxPolled && !slices.Contains(slices.Collect(maps.Values(polled)), p.Addr) {
				polled[p.Label()] = p.Addr
			}
		}
	}
	a.Known = len(known)
	for wait := minPollDelay; ; wait = min(2*wait, visitTimeout) {
		var have []string
		have, a.Lack, a.Silent = pollPeers(ctx, s, polled, changes)
		a.Have = append(a.Have, have...)
		a.Silent = append(a.Silent, unreadable...)
		for _, label := range have {
			delete(polled, label) // each visit makes a real weave peer send a topology update
		}
		slices.Sort(a.Have)
		if len(a.Have) > 0 && len(a.Lack) == 0 {
			return a, nil
		}
		if timing.Sleep(ctx, wait) != nil {
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return a, fmt.Errorf("written to %s, but after %s only %s had the record (missing on: %s); check with muster gossip inspect",
					s.Mesh, humanize.Duration(within), humanize.Count(len(a.Have), "peer"), textOrNothing(strings.Join(a.Lack, ", ")))
			}
			return a, ctx.Err()
		}
	}
}

// visitTimeout bounds a visit to one peer. One that we cannot reach must not hold up the others.
const visitTimeout = 5 * time.Second

// pollPeers reads each peer and returns the labels of those that have all changes, lack some, or do not respond.
func pollPeers(ctx context.Context, s Connector, polled map[string]netip.AddrPort, changes []Change) (have, lack, silent []string) {
	var mu sync.Mutex // guards the results
	have, lack, silent = []string{}, []string{}, []string{}
	var group sync.WaitGroup
	slots := make(chan struct{}, maxReads)
	for label, addr := range polled {
		slots <- struct{}{}
		group.Go(func() {
			defer func() { <-slots }()
			visit, cancel := context.WithTimeout(ctx, visitTimeout)
			defer cancel()
			v, err := s.Reader.Read(visit, addr)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err != nil:
				silent = append(silent, label)
			case hasAllChanges(v.State, changes):
				have = append(have, label)
			default:
				lack = append(lack, label)
			}
		})
	}
	group.Wait()
	slices.Sort(have)
	slices.Sort(lack)
	slices.Sort(silent)
	return have, lack, silent
}

func hasAllChanges(state []legacy.Entry, changes []Change) bool {
	for _, c := range changes {
		if !slices.ContainsFunc(state, func(e legacy.Entry) bool { return e.Key == c.Key && c.isAppliedIn(e.Record) }) {
			return false
		}
	}
	return true
}
