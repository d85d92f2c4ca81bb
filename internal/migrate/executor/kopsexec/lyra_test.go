package kopsexec_test

import (
	"context"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/testing/awstest"
)

const lyra = `apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata:
  name: lyra.k8s.local
spec:
  api:
    loadBalancer:
      class: Network
      type: Public
  cloudControllerManager:
    image: registry.k8s.io/provider-aws/cloud-controller-manager:v1.36.1
  cloudProvider: aws
  configBase: s3://kops-state/lyra.k8s.local
  kubernetesVersion: 1.34.2
  networkCIDR: 10.9.0.0/16
  subnets:
  - cidr: 10.9.0.0/20
    name: us-east-1a
    type: Public
    zone: us-east-1a
  topology:
    dns:
      type: Private
`

func instanceGroup(name, role string) string {
	return "apiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nmetadata:\n  labels:\n    kops.k8s.io/cluster: lyra.k8s.local\n  name: " + name +
		"\nspec:\n  maxSize: 3\n  minSize: 2\n  role: " + role + "\n  subnets:\n  - us-east-1a\n"
}

// Two groups: three control-plane nodes, two workers, all of kOps 1.35 and
// gossiping.
var (
	members = awstest.UserData{State: "kops-state/lyra.k8s.local", Release: "1.35.2", Group: "control-plane-a", Role: "ControlPlane"}
	workers = awstest.UserData{State: "kops-state/lyra.k8s.local", Release: "1.35.2", Group: "nodes-a", Role: "Node"}
)

func (s *setup) group(name string) cloud.Group {
	s.t.Helper()
	for _, g := range s.see().Cloud.Groups {
		if g.Name == name {
			return g
		}
	}
	s.t.Fatalf("no group %s", name)
	return cloud.Group{}
}

func running(g cloud.Group) (ids []string) {
	for _, i := range g.Instances {
		if i.State == "running" {
			ids = append(ids, i.ID)
		}
	}
	return ids
}

// newRoller returns the roll of a step to hybrid, outside a run. No instance is original, so each counts as launched by the run.
func (s *setup) newRoller(id plan.StepID, change func(*kopsexec.Config)) reconcile.Roller {
	s.t.Helper()
	p, facts, err := s.see().Problem(plan.Options{To: "hybrid"})
	if err != nil {
		s.t.Fatal(err)
	}
	actions, err := s.executor(plan.NewFile(plan.Plan{Problem: p}, facts), change).Actions(s.t.Context(), plan.Planned{ID: id})
	if err != nil {
		s.t.Fatal(err)
	}
	return actions[0].Roll.New(unsupervised{}, roll.Journal{Original: map[string]bool{}})
}

// unsupervised is a [reconcile.Supervisor] that allows everything, and records nothing.
type unsupervised struct{}

func (unsupervised) Controls(context.Context) (roll.Controls, error)                 { return roll.Controls{}, nil }
func (unsupervised) CheckLock(context.Context) error                                 { return nil }
func (unsupervised) Begin(roll.Replacement) error                                    { return nil }
func (unsupervised) Terminating(string, string) error                                { return nil }
func (unsupervised) Finish(context.Context, []roll.Replacement, roll.Progress) error { return nil }
func (unsupervised) APIDown(func() []journal.Successor) error                        { return nil }
func (unsupervised) FollowVolumes(func(string) bool) error                           { return nil }
func (unsupervised) Discarding(string, string) error                                 { return nil }
func (unsupervised) APIUp() error                                                    { return nil }
func (unsupervised) LeaveWorkloads([]roll.Absence)                                   {}
func (unsupervised) GiveUp(string, string) error                                     { return nil }
func (unsupervised) IsTerminating(string) bool                                       { return false }
func (unsupervised) Awaiting(roll.Wait)                                              {}
func (unsupervised) ReturnedToService([]string)                                      {}
func (unsupervised) NodeGates() *reconcile.NodeGates                                 { return nil }
func (unsupervised) Note(string)                                                     {}
func (unsupervised) Log(string)                                                      {}

func (unsupervised) Recording(ctx context.Context) context.Context { return ctx }
