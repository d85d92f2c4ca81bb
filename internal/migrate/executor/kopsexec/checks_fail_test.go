package kopsexec_test

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/karpenter"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/executor/step/dnscontroller"
	"github.com/muster-dev/muster/internal/migrate/executor/terraformexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/tfbin"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// A survey has the name of every check that was evaluated, and whether it has ever failed. Its verdicts come from observations of a
// cluster, never from a state that a test has made up.
type survey map[string]bool

// look evaluates the preconditions and the gates of every step that there is, whether or not the plan has it.
func (v survey) look(s *setup, f plan.File, change func(*kopsexec.Config)) {
	s.t.Helper()
	e, ctx := s.executor(f, change), s.t.Context()
	seen, err := e.ObserveCluster(ctx)
	if err == nil {
		seen.States, err = f.Problem.CompleteStates(nil, "", seen.States)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	gates := map[string]reconcile.Gate{}
	for _, id := range plan.StepIDs() {
		needs, err := f.Problem.Preconditions(id, seen.States)
		if err != nil {
			continue // this kind of plan has no such step
		}
		v.addPreconditions(needs)
		for _, reverts := range []bool{false, true} {
			all, _ := e.AllChecks(ctx, plan.Planned{ID: id, Reverts: reverts, Last: true}) // a step may have none until the steps before it have run
			for _, g := range all {
				gates[g.Name] = g
			}
		}
	}
	for name, g := range gates {
		if !v[name] {
			verdict, _ := g.Check(ctx)
			v[name] = verdict == journal.Fail
		}
	}
}

// lookAsARun evaluates the preconditions of the plan's remaining steps as the engine does, which also knows the journal.
func (v survey) lookAsARun(s *setup, f plan.File, change func(*kopsexec.Config)) {
	s.t.Helper()
	preview, err := reconcile.DryRun(s.t.Context(), reconcile.Config{Plan: f, Store: s.store, Executor: s.executor(f, change), Owner: "test", Direction: journal.Forward}, false)
	if err != nil {
		s.t.Fatal(err)
	}
	for _, step := range preview.Steps {
		v.addPreconditions(step.Preconditions)
	}
}

func (v survey) addPreconditions(needs []plan.Precondition) {
	for _, n := range needs {
		v[n.Description] = v[n.Description] || n.Met == cloud.No
	}
}

// migrate runs a plan, and looks before each step and at the end. operator does the manual actions, and may be nil.
func (v survey) migrate(s *setup, f plan.File, change func(*kopsexec.Config), operator func(reconcile.Result) bool) {
	s.t.Helper()
	s.release(f)
	look := func(*trace) { v.look(s, f, change) }
	progress := &trace{t: s.t, afterStep: look}
	for {
		look(nil)
		r, err := reconcile.Run(s.t.Context(), reconcile.Config{Plan: f, Store: s.store, Executor: s.executor(f, change), Owner: "test", Progress: progress})
		switch {
		case err == nil && r.Ended == runstate.EndedDone:
			look(nil)
			return
		case err != nil || operator == nil || !operator(r):
			s.t.Fatalf("%+v, %v\n%s", r, err, progress)
		}
	}
}

func observing(edit func(*cloud.Observation)) func(*kopsexec.Config) {
	return func(c *kopsexec.Config) { c.Provider = editedProvider{c.Provider, edit} }
}

// updateWorkersToNone does what a pipeline might: it applies None with kOps 1.36, with no preparation.
func (s *setup) updateWorkersToNone() {
	s.t.Helper()
	s.editObject("config", "type: Private", "type: None")
	args := []string{"update", "cluster", "--name", s.name, "--create-kube-config=false", "--instance-group-roles=node", "--yes"}
	if err := s.find(kopstest.Version).Run(s.t.Context(), args, func(string) {}); err != nil {
		s.t.Fatal(err)
	}
}

// surveyedClusters make checks fail. Most checks fail on a sound cluster until their step has run, and need nothing here.
var surveyedClusters = map[string]func(*testing.T, survey){
	"a migration from a Classic Load Balancer, with the boothook": func(t *testing.T, v survey) {
		s, _ := classicSetup(t)
		s.useDebian11()
		v.migrate(s, s.plan(cluster.None), nil, nil)
	},
	"a name of the operator's leads to the Classic Load Balancer": func(t *testing.T, v survey) {
		s, _ := fakeSetup(t, withClassic, classicSpec+"  additionalSans:\n  - k8s.example.com\n")
		zone := cnames{"k8s.example.com": s.see().Cloud.ClassicBalancers()[0].DNSName}
		v.look(s, s.plan(cluster.None), func(c *kopsexec.Config) { c.Resolver = zone })
	},
	"a migration to floating IPs": func(t *testing.T, v survey) {
		s, _ := listSetup(t)
		v.migrate(s, s.planList(), nil, nil)
	},
	"Karpenter is paused, and then kOps writes another nodeup script": func(t *testing.T, v survey) {
		k := karpenterSetup(t, 1)
		f, withKarpenter := k.start(), func(c *kopsexec.Config) { c.Kube = kubetest.ClientBy(t, "", k) }
		k.apply(karpenter.NodePoolsPath+"/own", jsonObject{"metadata": jsonObject{"annotations": jsonObject{karpenter.PausedAnnotation: "true"}}})
		v.look(k.setup, f, withKarpenter)
		k.updateWorkersToNone()
		v.look(k.setup, f, withKarpenter)
	},
	"a migration with kOps 1.37": func(t *testing.T, v survey) {
		s, _ := fakeSetup(t, nil, "")
		v.migrate(s, s.planFor(plan.Options{ToKops: kops.Release137}), nil, nil)
	},
	"someone applies None too early": func(t *testing.T, v survey) {
		s, _ := fakeSetup(t, nil, "")
		s.useDebian11()
		s.editObject("instancegroup/nodes-a", "  role:", "  rollingUpdate: {drainAndTerminate: false}\n  role:")
		f := s.plan(cluster.None)
		s.updateWorkersToNone()
		v.look(s, f, nil)
	},
	"Terraform has applied nothing but the control plane's launch templates": func(t *testing.T, v survey) {
		s, _ := classicSetup(t)
		f := s.planFor(plan.Options{To: cluster.None, Via: plan.Terraform, CreateBalancer: true})
		s.editObject("igconfig/control-plane/control-plane-a/nodeupconfig.yaml", "usesLegacyGossip: true", "usesLegacyGossip: false")
		v.look(s, f, func(c *kopsexec.Config) { c.Terraform = &terraformexec.Config{Binary: &tfbin.Binary{}} })
	},
	"an earlier release has left its gossip record": func(t *testing.T, v survey) {
		s, _ := fakeSetup(t, nil, "")
		f := s.plan(cluster.None)
		s.editObject("backups/muster/kops/bridge.json", "", `{"names": ["api.internal.lyra.k8s.local"]}`)
		v.look(s, f, nil)
	},
	"on OpenStack, None is set too early, and a worker is gone": func(t *testing.T, v survey) {
		s := setupOn(t, gossipOn(t, cluster.OpenStack, "1"), "1.35.2")
		f := s.planFor(plan.Options{To: cluster.None, CreateBalancer: true})
		s.edit("config", "dns:\n      type: Private", "dns:\n      type: None")
		v.look(s.setup, f, observing(func(o *cloud.Observation) {
			workers := &o.Groups[slices.IndexFunc(o.Groups, func(g cloud.Group) bool { return g.Role == cluster.RoleNode })]
			workers.Instances = workers.Instances[1:]
		}))
	},
	"a migration on Hetzner, after which the load balancer has no working target, and an add-on is deleted": func(t *testing.T, v survey) {
		s := hybridOn(t, cluster.Hetzner)
		f := s.plan(cluster.None)
		v.migrate(s.setup, f, nil, nil)
		if err := s.store.Delete(t.Context(), s.name+"/addons/coredns.addons.k8s.io/k8s-1.12.yaml", store.Any); err != nil {
			t.Fatal(err)
		}
		v.look(s.setup, f, observing(func(o *cloud.Observation) {
			for _, l := range o.LoadBalancers[0].Listeners {
				for n := range l.Targets {
					l.Targets[n].Health = cloud.TargetUnhealthy
				}
			}
		}))
	},
	"a control-plane node is missing, and someone edits the spec": func(t *testing.T, v survey) {
		s, _ := fakeSetup(t, nil, "")
		f := s.runToEndOf(plan.StepSetNone)
		s.editObject("config", "  subnets:", "  sshAccess: [10.0.0.0/8]\n  subnets:")
		v.lookAsARun(s, f, observing(func(o *cloud.Observation) { o.Groups[0].Instances = o.Groups[0].Instances[1:] }))
	},
	"a rollback has pinned dns-controller": func(t *testing.T, v survey) {
		s, _ := fakeSetup(t, nil, "")
		f := s.plan(cluster.None)
		if err := dnscontroller.Pin(t.Context(), s.kube.Client(t), s.group("control-plane-a").Instances[0].ID, func(string) {}); err != nil {
			t.Fatal(err)
		}
		v.look(s, f, nil)
	},
}

// The journal records each check that passes. That is worth something only if a real cluster can make the check fail.
func TestEveryCheckCanFail(t *testing.T) {
	t.Parallel()
	v := survey{}
	for name, run := range surveyedClusters {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { run(t, v) }) })
	}
	failed := slices.DeleteFunc(slices.Collect(maps.Keys(v)), func(name string) bool { return !v[name] })
	declared := declaredChecks(t)
	for _, c := range declared {
		if !slices.ContainsFunc(failed, c.pattern.MatchString) && failsElsewhere[c.name] == "" {
			t.Errorf("%s: no cluster makes the check %s fail; add one to surveyedClusters", c.position, c.name)
		}
	}
	// A name that is passed on in a variable shows only when a step has its check.
	for name, hasFailed := range v {
		if !hasFailed && !slices.ContainsFunc(declared, func(c declaredCheck) bool { return c.pattern.MatchString(name) }) {
			t.Errorf("no cluster makes the check %q fail; add one to surveyedClusters", name)
		}
	}
}
