package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// delayBoots makes every instance that is launched from now on take bootTime to become a node.
func (s *simulation) delayBoots() {
	launched := map[string]time.Time{} // only the booter's goroutine uses it
	s.booter.Refuse(func(_ cloud.Group, i cloud.Instance) bool {
		if launched[i.ID].IsZero() {
			launched[i.ID] = time.Now()
		}
		return time.Since(launched[i.ID]) < bootTime
	})
}

// check returns an error unless the cluster has DNS mode None, and every instance is a node that was launched from the current template.
// It asks the simulation, and not Muster's journal.
func (s *simulation) check(ctx context.Context) error {
	seen, err := s.aws.Observe(ctx)
	if err != nil {
		return err
	}
	for _, g := range seen.Groups {
		for _, i := range g.Instances {
			if s.api.Node(i.ID) == nil || i.Generation != cloud.GenerationNew || g.Template.Boot.KopsVersion == oldVersion {
				return fmt.Errorf("instance %s of %s is not a migrated node", i.ID, g.Name)
			}
		}
	}
	stored, err := store.Read(ctx, s.store, clusterName)
	if err != nil {
		return err
	}
	spec, err := stored.Parse()
	if err == nil && !spec.UsesNoneDNS() {
		err = errors.New("the spec still has gossip")
	}
	return err
}

// addWorkerDuringAnUpdate runs the update with which the first kops reconcile of kOps's guide begins, and then launches a worker, as
// the scenario guide-faults-1 does on real nodes. It returns that worker's ID, and why it has not joined.
func (s *simulation) addWorkerDuringAnUpdate(ctx context.Context) (id, why string, err error) {
	err = errors.Join(
		s.update(ctx, newVersion, "--instance-group-roles=control-plane,apiserver"),
		s.aws.Resize(ctx, workerGroup, workers+1),
	)
	if err != nil {
		return "", "", err
	}
	if err := sleep(ctx, bootTime+time.Minute); err != nil {
		return "", "", err
	}
	seen, err := s.aws.Observe(ctx)
	if err != nil {
		return "", "", err
	}
	g := seen.Groups[len(seen.Groups)-1]
	id = g.Instances[workers].ID
	denied := kopstest.AuthorizeBoot(seen, g, g.Template.Boot)
	if denied == nil || s.api.Node(id) != nil {
		return "", "", fmt.Errorf("worker %s can join, although its role should have lost the permissions of gossip", id)
	}
	return id, denied.Error(), nil
}
