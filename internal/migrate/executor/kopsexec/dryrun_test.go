package kopsexec_test

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/runstate"
)

func (s *scene) dryRun(f plan.File, d journal.Direction, e reconcile.Executor) reconcile.Preview {
	s.t.Helper()
	p, err := reconcile.DryRun(s.t.Context(), reconcile.Config{Plan: f, Store: s.store, Owner: "test", Direction: d, Executor: e}, false)
	if err != nil || len(p.Steps) == 0 {
		s.t.Fatalf("dry run: %+v, %v", p, err)
	}
	return p
}

// recordKops gives each kOps release a path of its own, and collects the commands that change something.
func (s *scene) recordKops() *[]string {
	var ran []string
	find := s.find
	s.find = func(version string) *kopsbin.Kops {
		k := find(version)
		start := k.Start
		k.Path = "./kops-" + version
		k.Start = func(ctx context.Context, args []string, out io.Writer) error {
			if slices.Contains(args, "--yes") {
				ran = append(ran, k.Path+" "+strings.Join(args, " "))
			}
			return start(ctx, args, out)
		}
		return k
	}
	return &ran
}

// announced returns the kops commands of a dry run, and the instances that it would replace, sorted.
func announced(p reconcile.Preview) (commands, instances []string) {
	for _, step := range p.Steps {
		for _, command := range step.Commands {
			if strings.Contains(command, " --name ") && !strings.HasSuffix(command, "if its preview lists changes") {
				commands = append(commands, command)
			}
		}
		for _, i := range step.Instances {
			instances = append(instances, i.Name)
		}
	}
	return commands, slices.Sorted(slices.Values(instances))
}

func TestADryRunNamesTheCommandsAndInstancesOfTheRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeScene(t, nil, "")
		ran := s.recordKops()
		f := s.plan(cluster.None)
		s.release(f)
		for _, c := range []reconcile.Config{
			{Direction: journal.Forward, Gates: s.until(f, numberOf(f, plan.StepRollControlPlane))},
			{Direction: journal.Back},
		} {
			commands, instances := announced(s.dryRun(f, c.Direction, s.executor(f, nil)))
			*ran = nil
			_, progress := s.runPass(f, c, nil)
			if diff := cmp.Diff(*ran, commands); diff != "" || len(commands) < 2 {
				t.Errorf("%s: commands (-run +dry run):\n%s\n%s", c.Direction, diff, progress)
			}
			if diff := cmp.Diff(slices.Sorted(maps.Keys(replacedBy(progress))), instances); diff != "" || len(instances) != 5 {
				t.Errorf("%s: instances (-run +dry run):\n%s\n%s", c.Direction, diff, progress)
			}
		}
	})
}

func TestElsewhereADryRunNamesTheCommandsAndInstancesOfTheRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := hybridOn(t, cluster.Hetzner)
		ran := s.recordKops()
		f := s.plan(cluster.None)
		var all []string
		for _, m := range reconcile.RunningMachines(s.see().Cloud.Groups) {
			all = append(all, m.Name)
		}
		commands, instances := announced(s.dryRun(f, journal.Forward, s.executor(f, nil)))
		s.runPlan(f, reconcile.Config{}, runstate.EndedDone)
		s.checkArrived(len(all))
		if slices.Sort(all); !slices.Equal(instances, all) {
			t.Errorf("the dry run names the instances %v; want %v", instances, all)
		}
		for n, command := range *ran {
			if fields := strings.Fields(command); fields[1] == "delete" {
				(*ran)[n] = strings.Replace(command, " "+fields[3]+" ", " INSTANCE ", 1)
			}
		}
		if diff := cmp.Diff(slices.Compact(*ran), slices.Compact(commands)); diff != "" {
			t.Errorf("commands (-run +dry run):\n%s", diff)
		}
	})
}

// resources describes what an observation shows of the resources that a dry run names, by kind and name.
func resources(o *cloud.Observation) map[string]string {
	all := map[string]string{}
	for _, lb := range o.LoadBalancers {
		for _, l := range lb.Listeners {
			all[fmt.Sprintf("listener %s:%d", lb.Name, l.Port)] = l.Protocol
		}
	}
	for _, g := range o.Groups {
		all["launch template "+g.ID] = g.Template.Hash
	}
	for _, r := range o.Roles {
		for name, document := range r.Policies {
			if name == r.Name {
				all["IAM role "+name] = document
			} else {
				all["IAM policy "+name+" in role "+r.Name] = document
			}
		}
	}
	return all
}

func TestADryRunNamesTheResourcesThatEachStepChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeScene(t, nil, "")
		f := s.plan(cluster.None)
		s.release(f)
		for _, step := range s.dryRun(f, journal.Forward, s.executor(f, nil)).Steps {
			var want, got []string
			for _, c := range step.Changes {
				switch name := fmt.Sprintf("%s %s %s", c.Verb, c.Kind, c.Name); c.Kind {
				case "IAM policy":
					got = append(got, name+" "+c.Detail)
				case "listener", "launch template", "IAM role":
					got = append(got, name)
				}
			}
			before := resources(s.see().Cloud)
			s.runPass(f, reconcile.Config{Gates: s.until(f, step.Number)}, nil)
			after := resources(s.see().Cloud)
			for name, is := range after {
				if was, existed := before[name]; !existed {
					want = append(want, "create "+name)
				} else if was != is {
					want = append(want, "update "+name)
				}
				delete(before, name)
			}
			for name := range before {
				want = append(want, "delete "+name)
			}
			if diff := cmp.Diff(slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(got))); diff != "" {
				t.Errorf("step %s (-run +dry run):\n%s", step.ID, diff)
			}
			if len(step.Changes)+len(step.Instances) == 0 && step.ID != plan.StepProve && step.ID != plan.StepSetNone {
				t.Errorf("the dry run names nothing that step %s changes", step.ID)
			}
		}
	})
}
