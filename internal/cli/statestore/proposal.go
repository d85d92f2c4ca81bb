package statestore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
)

// Proposal is an unconfirmed change to a cluster's objects in a state store.
type Proposal struct {
	Store store.Store
	Was   *store.Cluster // nil for a new cluster
	Now   *store.Cluster
	// Writes are in order: groups first, so that a spec never names what is not
	// there yet.
	Writes []store.Write
}

// Check parses the proposed spec, and returns an error if kOps would refuse it or nodes could not reach the API.
// Problems that the cluster already had are left to muster validate.
func (p Proposal) Check() (*cluster.Cluster, error) {
	now, err := p.Now.Parse()
	if err != nil {
		return nil, console.FirstError(err)
	}
	r, ok, unknown := p.Now.Release()
	if !ok {
		r = kops.MigrationRelease
	}
	if unknown == nil { // a kOps that muster does not know may have fields that it does not know
		if err := p.refuseUnknown(now); err != nil {
			return nil, err
		}
	}
	accepted, gossiped := func(cluster.Refusal) bool { return false }, false
	if p.Was != nil {
		was, err := p.Was.Parse()
		if err != nil { // a spec that cannot be read may be replaced by any that can
			return now, nil
		}
		before := was.Refusals(was.DNSMode(r), r)
		accepted = func(f cluster.Refusal) bool {
			// A group may be without its list for a while: muster install and uninstall go one by one.
			existed := slices.ContainsFunc(before, func(old cluster.Refusal) bool { return old.String() == f.String() })
			return existed || f.Code == cluster.CodeNoLoadBalancer && was.UsesNoneDNS() && was.WorkersHaveBoothook()
		}
		gossiped = was.UsesLegacyGossip(kops.MigrationRelease)
	}
	if now.UsesLegacyGossip(kops.MigrationRelease) && !gossiped {
		return nil, console.Refusef("%s would use gossip, which kOps %s does not support; "+
			"set spec.topology.dns.type to None, which also works with names that end in .k8s.local", now.Name, kops.FirstReleaseWithoutGossip)
	}
	for _, f := range now.Refusals(now.DNSMode(r), r) {
		if !accepted(f) && (p.Was != nil || !f.KopsAccepts) {
			return nil, console.Refusef("%s: %s", now.Name, f)
		}
	}
	return now, nil
}

// refuseUnknown refuses fields that kOps does not have, as its own editor does: it would ignore them. Those that
// the cluster had before are left to muster validate.
func (p Proposal) refuseUnknown(now *cluster.Cluster) error {
	var before []cluster.UnknownField
	if p.Was != nil {
		if was, err := p.Was.Parse(); err == nil {
			before = was.Unknown
		}
	}
	for _, u := range now.Unknown {
		if !slices.ContainsFunc(before, u.Same) {
			return u.SpecError()
		}
	}
	return nil
}

func (p Proposal) writeDiff(w io.Writer) error {
	for _, c := range p.Writes {
		diff := redact.Diff(store.Where(p.Store, c.Old.Key), string(c.Old.Data), string(c.Data))
		if _, err := io.WriteString(w, humanize.Escape(diff)); err != nil {
			return err
		}
	}
	return nil
}

func (p Proposal) raiseGenerations() error {
	now, err := p.Now.Parse()
	if err != nil {
		return console.FirstError(err)
	}
	for i, w := range p.Writes {
		if p.Writes[i].Data, err = store.WithNextGeneration(now.Cloud, w.Old.Data, w.Data); err != nil {
			return console.Usagef("%s: %w", store.Where(p.Store, w.Old.Key), err)
		}
	}
	return nil
}

// Apply shows the change, asks for confirmation unless yes is true, and writes it. settled is true if nothing is left
// to write.
func (p Proposal) Apply(ctx context.Context, s console.Streams, yes bool) (settled bool, err error) {
	if err := p.raiseGenerations(); err != nil {
		return false, err
	}
	p.Writes = slices.DeleteFunc(p.Writes, func(w store.Write) bool {
		return w.Old.Version != store.Absent && string(w.Old.Data) == string(w.Data)
	})
	if len(p.Writes) == 0 {
		fmt.Fprintln(s.Err, "nothing to change")
		return true, nil
	}
	if err := p.writeDiff(s.Out); err != nil {
		return false, err // never write a change that could not be shown
	}
	p.warnIfLocked(ctx, s.Err)
	if agreed, err := Confirm(ctx, s, yes); !agreed || err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	if err := store.WriteAll(ctx, p.Store, p.Writes); err != nil {
		if errors.Is(err, store.ErrConflict) {
			return false, fmt.Errorf("%w: your change was not written; run the command again", err)
		}
		return false, err
	}
	for _, w := range p.Writes {
		fmt.Fprintf(s.Err, "wrote %s\n", store.Where(p.Store, w.Old.Key))
	}
	fmt.Fprintln(s.Err, "nodes change when kOps next updates the cluster")
	return true, nil
}

// warnIfLocked warns that a migration is running. It does not refuse: a run holds the lock while it waits for some edits.
func (p Proposal) warnIfLocked(ctx context.Context, w io.Writer) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	switch l, err := lock.Inspect(ctx, p.Store, runstate.LockKey(p.Now.Name)); {
	case err != nil:
		console.Warnf(w, "cannot tell whether a migration of %s is running: %v", p.Now.Name, err)
	case l.Held(time.Now()):
		console.Warnf(w, "a migration of %s is running, locked by %s; it will stop if the spec changes unexpectedly", p.Now.Name, console.Cell(l.String()))
	}
}

// Confirm asks on a terminal whether to write what was shown. Without a terminal it requires yes.
func Confirm(ctx context.Context, s console.Streams, yes bool) (bool, error) {
	if yes {
		return true, nil
	}
	if in, ok := s.In.(*os.File); ok && console.IsTerminal(in) {
		line, err := s.AskToType(ctx, "write this? [y/N]")
		if ctx.Err() != nil {
			fmt.Fprintln(s.Err, "\nnothing written")
			return false, ctx.Err()
		}
		if answer := strings.ToLower(strings.TrimSpace(line)); err == nil && (answer == "y" || answer == "yes") {
			return true, nil
		}
	}
	fmt.Fprintln(s.Err, "nothing written; repeat with --yes to write it")
	return false, nil
}
