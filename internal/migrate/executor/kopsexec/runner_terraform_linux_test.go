package kopsexec_test

import (
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// An applier does to the fake cloud what Terraform and the printed commands do, when a run prints a cue.
type applier struct {
	*trace
	cluster *setup
	kops    func(version string) *kopsbin.Kops // that updates the cloud
	cues    []string
	step    plan.StepID
	onStep  func(plan.StepID)
}

func (a *applier) Step(s plan.Planned) {
	a.trace.Step(s)
	a.step = s.ID
	a.onStep(s.ID)
}

func (a *applier) Output(line string) {
	a.trace.Output(line)
	for _, cue := range a.cues {
		if strings.Contains(line, cue) {
			a.apply()
		}
	}
}

func (a *applier) apply() {
	const keepRoles = "--lifecycle-overrides=IAMRolePolicy=ExistsAndWarnIfChanges"
	s, newKops := a.cluster, kopstest.Version
	switch a.step {
	case plan.StepExpose:
		lb, _ := s.see().Cloud.APIBalancer()
		a.must(s.operator.Expose(s.t.Context(), cloud.Exposure{Balancer: lb.ID}))
	case plan.StepSetNone:
		s.editObject("config", "type: Private", "type: None")
	case plan.StepUnsetNone:
		s.editObject("config", "type: None", "type: Private")
	case plan.StepUpdateWorkers:
		a.updateWithoutAddons(newKops, "--instance-group-roles=node", keepRoles)
	case plan.StepUpdateControlPlane:
		a.updateWithoutAddons(newKops, "--instance-group-roles=control-plane", keepRoles)
	case plan.StepRestoreWorkers:
		a.update("1.35.2", "--instance-group-roles=node", "--allow-kops-downgrade")
	case plan.StepRestoreControlPlane:
		a.update("1.35.2", "--instance-group-roles=control-plane", "--allow-kops-downgrade")
	case plan.StepRemoveDNSController:
		a.update(newKops, keepRoles)
	case plan.StepNarrow:
		a.update(newKops, "--phase=security")
	case plan.StepCanary:
		a.replace(cluster.RoleNode, 1)
	case plan.StepRollWorkers:
		a.replace(cluster.RoleNode, 2)
	case plan.StepRollControlPlane:
		a.replace(cluster.RoleControlPlane, 3)
	case plan.StepScrub:
		for _, g := range s.see().Cloud.Groups {
			_, err := s.operator.DropVersions(s.t.Context(), g.Template.ID, g.Template.Version)
			a.must(err)
		}
	}
}

func (a *applier) must(err error) {
	if err != nil {
		a.t.Errorf("apply %s: %v", a.step, err)
	}
}

func (a *applier) update(version string, flags ...string) {
	args := append([]string{"update", "cluster", "--name", a.cluster.name, "--create-kube-config=false", "--yes"}, flags...)
	a.must(a.kops(version).Run(a.t.Context(), args, func(string) {}))
}

// updateWithoutAddons leaves the add-ons as they are, as an apply does that is limited to launch templates.
func (a *applier) updateWithoutAddons(version string, flags ...string) {
	s := a.cluster
	keys, err := s.store.List(s.t.Context(), store.Paths(s.name).Addons())
	a.must(err)
	for _, key := range keys {
		defer s.write(key, s.read(key))
	}
	a.update(version, flags...)
}

// replace terminates up to n outdated instances of a role, one after the other.
func (a *applier) replace(role cluster.Role, n int) {
	s := a.cluster
	for _, g := range s.see().Cloud.Groups {
		for _, i := range g.Living() {
			if g.Role == role && i.Generation == cloud.GenerationOld && n > 0 {
				a.must(s.operator.Terminate(s.t.Context(), i.ID))
				s.kube.RemoveNode(i.ID)
				time.Sleep(time.Minute)
				n--
			}
		}
	}
}

func commandViaPrintedCommands(t *testing.T) *command {
	s, _ := slowSetup(t, 2)
	c := s.withEtcd().command(s.planFor(plan.Options{To: cluster.None, Via: plan.Terraform}), nil)
	c.progress = &applier{trace: c.trace, cluster: s, kops: s.find, cues: []string{"to do: "}, onStep: func(plan.StepID) {}}
	return c
}

func commandViaTerraform(t *testing.T) *command {
	base, _ := slowSetup(t, 2)
	updates := base.withEtcd().find
	s := withFakeTerraform(base)
	c := s.command(s.file, s)
	c.options.TargetDir, c.options.Terraform = s.config.Dir, runner.Terraform{Binary: s.config.Binary.Path}
	c.progress = &applier{trace: c.trace, cluster: base, kops: updates, cues: []string{"(the saved plan)", "Terraform has nothing left to apply"}, onStep: func(id plan.StepID) {
		s.plans(map[plan.StepID]map[string]string{
			plan.StepExpose:              {listenerAddress: "create"},
			plan.StepUpdateWorkers:       {workersAddress: "update"},
			plan.StepRestoreWorkers:      {workersAddress: "update"},
			plan.StepRemoveDNSController: {"aws_s3_object.lyra-k8s-local-addons-bootstrap": "update"},
		}[id])
	}}
	return c
}

func TestTheRunnerMigratesAndRollsBackWithPrintedCommands(t *testing.T) {
	checkMigrationAndRollback(t, commandViaPrintedCommands)
}

func TestTheRunnerMigratesAndRollsBackWithTerraform(t *testing.T) {
	checkMigrationAndRollback(t, commandViaTerraform)
}
