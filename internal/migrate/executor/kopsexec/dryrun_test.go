package kopsexec_test

import (
	"context"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
)

func (s *setup) dryRun(f plan.File, d journal.Direction, e reconcile.Executor) reconcile.Preview {
	s.t.Helper()
	p, err := reconcile.DryRun(s.t.Context(), reconcile.Config{Plan: f, Store: s.store, Owner: "test", Direction: d, Executor: e}, false)
	if err != nil || len(p.Steps) == 0 {
		s.t.Fatalf("dry run: %+v, %v", p, err)
	}
	return p
}

// recordKops gives each kOps release a path of its own, and collects the commands that change something.
func (s *setup) recordKops() *[]string {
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
			if strings.HasPrefix(command, "# Only if its preview lists changes") {
				break
			}
			if strings.Contains(command, " --name ") {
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
		s, _ := fakeSetup(t, nil, "")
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

func TestOutsideAWSADryRunNamesTheCommandsAndInstancesOfTheRun(t *testing.T) {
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
