package handover

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/lists"
)

// BootError reports that the successor cannot take over.
type BootError struct {
	why string
	// launchFailure is the cloud's reason, if the group could not launch the successor.
	launchFailure string
}

func (e *BootError) Error() string { return e.why + "; the old control-plane node was not terminated" }

// succession has what every replacement does to its group, whether the node is the only one or not.
type succession struct {
	Config
	cloud Cloud
	// earlierFailure is that of the group's last launch before it was enlarged.
	earlierFailure string
	// successor is zero until it has been launched.
	successor Instance
}

// enlargeGroup has the group launch the successor.
func (s *succession) enlargeGroup(ctx context.Context) error {
	s.earlierFailure, _ = s.cloud.LaunchFailure(ctx) // without it, only the timeout ends the wait

	return s.cloud.Enlarge(ctx)
}

// findSuccessor looks for the successor once. It returns a [*BootError] if waiting cannot help.
func (s *succession) findSuccessor(ctx context.Context, old string) error {
	g, err := s.cloud.Observe(ctx)
	if err != nil {
		return err
	}

	successor, launched := lists.Find(g.Instances, func(i Instance) bool { return i.Running && i.ID != old })
	switch {
	case !g.runs(old):
		return &BootError{why: "something else has stopped " + old + " while its successor was booting"}
	case s.successor.ID != "" && !g.runs(s.successor.ID):
		return &BootError{why: "something else has stopped the successor " + s.successor.ID + " while it was booting"}
	case !launched:
		failure, err := s.cloud.LaunchFailure(ctx)
		if failure != "" && failure != s.earlierFailure {
			return &BootError{why: g.Name + " could not launch an instance: " + failure, launchFailure: failure}
		}
		return err
	case s.successor.ID == "":
		s.Log("launched " + successor.ID + "; it gets no traffic while it boots")
	}

	s.successor = successor
	return nil
}

// checkSuccessor fails unless the successor is going to get all the volumes of the old instance.
func (s *succession) checkSuccessor(ctx context.Context, old string) error {
	g, err := s.cloud.Observe(ctx)
	if err != nil {
		return err
	}
	if !g.runs(s.successor.ID) {
		return &BootError{why: "the successor of " + old + " no longer runs"}
	}
	if !g.runs(old) {
		return nil
	}

	// Each etcd cluster has an etcd-manager of its own, so two instances that wait could each get one of the volumes.
	if rival, found := lists.Find(g.Instances, func(i Instance) bool { return i.Running && i.ID != old && i.ID != s.successor.ID }); found {
		return &BootError{why: fmt.Sprintf("both %s and %s of %s wait for the etcd volumes of %s", s.successor.ID, rival.ID, g.Name, old)}
	}

	volumes, err := s.cloud.EtcdVolumes(ctx, s.successor.ID)
	if err != nil {
		return fmt.Errorf("list the etcd volumes of %s: %w", s.successor.ID, err)
	}
	if len(volumes) > 0 {
		return &BootError{why: fmt.Sprintf("the successor %s has attached %s while %s still runs, so it does not have etcd's current data (see muster explain MU717)",
			s.successor.ID, strings.Join(volumes, ", "), old)}
	}

	return nil
}

// removeSurplus terminates all instances of an enlarged group but [Group.InstanceToKeep]. remarks continue the reasons, by instance ID.
func (s *succession) removeSurplus(ctx context.Context, g Group, remarks map[string]string) error {
	kept, _ := g.InstanceToKeep()

	for _, i := range g.Instances {
		if i.ID == kept.ID {
			continue
		}

		if i.Running {
			if err := s.Discarding(i.ID, "it was launched to succeed "+kept.ID+", and has never served"+remarks[i.ID]); err != nil {
				return err
			}
		}
		if err := s.retire(ctx, i.ID); err != nil {
			return err
		}
	}

	return nil
}

func (s *succession) retire(ctx context.Context, id string) error {
	if err := s.CheckLock(ctx); err != nil {
		return err
	}
	return s.cloud.Retire(ctx, id)
}

func (g Group) runs(id string) bool {
	return slices.ContainsFunc(g.Instances, func(i Instance) bool { return i.ID == id && i.Running })
}

// InstanceToKeep returns the running instance that has the etcd volumes, or is the first to get them: the old one, else one that
// serves, else the oldest.
func (g Group) InstanceToKeep() (_ Instance, found bool) {
	running := slices.DeleteFunc(slices.Clone(g.Instances), func(i Instance) bool { return !i.Running })
	if len(running) == 0 {
		return Instance{}, false
	}
	return slices.MinFunc(running, func(a, b Instance) int {
		return cmp.Or(lists.TrueFirst(a.Outdated, b.Outdated), lists.TrueFirst(a.Serving, b.Serving),
			lists.TrueFirst(!a.Launched.IsZero(), !b.Launched.IsZero()), a.Launched.Compare(b.Launched))
	}), true
}
