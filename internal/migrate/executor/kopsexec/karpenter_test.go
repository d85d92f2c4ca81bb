package kopsexec_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/karpenter"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

func (k *fakeKarpenter) config(f plan.File, c reconcile.Config) reconcile.Config {
	c.Plan, c.Store, c.Owner = f, k.store, "test"
	c.Executor = k.executor(f, func(c *kopsexec.Config) { c.Kube = kubetest.ClientBy(k.t, "", k) })
	return c
}

// start plans a migration to None, with every step approved.
func (k *fakeKarpenter) start() plan.File {
	f := k.plan(cluster.None)
	k.release(f)
	return f
}

// want runs a plan, and fails the test unless it ends as expected and without harm.
func (k *fakeKarpenter) want(ended string, f plan.File, c reconcile.Config) (reconcile.Result, *trace) {
	k.t.Helper()
	progress := &trace{t: k.t}
	c.Progress = progress
	result, err := reconcile.Run(k.t.Context(), k.config(f, c))
	if err != nil || result.Ended != ended || len(k.violations) > 0 {
		k.t.Fatalf("%+v, %v, faults %q; want %s\n%s", result, err, k.violations, ended, progress)
	}
	return result, progress
}

// wantSettled checks that burst has a number of nodes, all up to date, and that nothing temporary is left.
func (k *fakeKarpenter) wantSettled(nodes int) {
	k.t.Helper()
	seen := k.see()
	if g := seen.Cloud.Groups[0]; len(g.Instances) != nodes || len(k.list(karpenter.NodeClaimsPath)) != nodes || generations(seen.Cloud)[cloud.GenerationNew] != 5+nodes {
		k.t.Errorf("instances %+v, want %d that are up to date", g.Instances, nodes)
	}
	if !k.class("own").HasScript(k.script()) {
		k.t.Error("the EC2NodeClass does not have the state store's script")
	}
	for _, object := range k.list(karpenter.NodePoolsPath) {
		if pool := decodeAs[karpenter.NodePool](object); pool.HasPauseAnnotation() || len(pool.Spec.Disruption.Budgets) != 1 {
			k.t.Errorf("NodePool %s is still paused: %v", pool.Name, object)
		}
	}
}

// wantJoins checks that the audit knows that a new node of burst would join, and finds no node at risk.
func (k *fakeKarpenter) wantJoins() {
	k.t.Helper()
	in := k.see().Audit()
	in.Now = time.Now()
	r := audit.Run(in, nil)
	for _, g := range r.Groups {
		if g.Joinable != audit.Joins {
			k.t.Errorf("%s: %s", g.Name, g.DecidingReason())
		}
	}
	if risks := r.NodesAtRisk(); len(risks) > 0 || len(r.Groups) != 3 {
		k.t.Errorf("%d groups, findings %+v", len(r.Groups), risks)
	}
}

func TestAKarpenterGroupIsMigrated(t *testing.T) {
	for _, nodes := range []int{0, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				k := karpenterSetup(t, nodes)
				k.wantJoins()
				f := k.start()
				if len(f.Problem.Starts) != 1 {
					t.Errorf("the plan is for %d possible states, want the one that was observed", len(f.Problem.Starts))
				}
				_, progress := k.want(runstate.EndedDone, f, reconcile.Config{})
				k.wantSettled(nodes)
				k.wantJoins()
				if verified := strings.Contains(progress.String(), "has joined and passes validation"); verified != (nodes == 0) {
					t.Errorf("a node was launched only to verify the group: %t\n%s", verified, progress)
				}
				log := progress.String()
				if claims := strings.Count(log, "creating a NodeClaim"); claims != nodes || strings.Contains(log, " from burst: ") || strings.Count(log, "detaching ") != 2 {
					t.Errorf("%d NodeClaims were logged; want %d, and only the two nodes of the Auto Scaling group as detached\n%s", claims, nodes, progress)
				}
			})
		})
	}
}

func TestAStaticNodePoolIsMigratedWithoutSurge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := karpenterSetup(t, 2)
		k.apply(karpenter.NodePoolsPath+"/own", jsonObject{"spec": jsonObject{"replicas": 2}})
		k.want(runstate.EndedDone, k.start(), reconcile.Config{})
		k.wantSettled(2)
	})
}

func TestADryRunShowsTheChangeOfEachEC2NodeClass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := karpenterSetup(t, 1)
		preview, err := reconcile.DryRun(t.Context(), k.config(k.plan(cluster.None), reconcile.Config{}), false)
		const want = "ec2nodeclass/own: the nodeup script in spec.userData becomes lyra.k8s.local/igconfig/node/burst/nodeupscript.sh"
		if shown := fmt.Sprintf("%+v", preview); err != nil || k.writes > 0 || !strings.Contains(shown, want) {
			t.Errorf("%d writes, %v: %s", k.writes, err, shown)
		}
	})
}

func TestAKarpenterCanaryThatDoesNotJoinCostsNoNode(t *testing.T) {
	for _, nodes := range []int{0, 2} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				k := karpenterSetup(t, nodes)
				k.booter.Refuse(func(g cloud.Group, _ cloud.Instance) bool { return g.Karpenter })
				f := k.start()
				if result, _ := k.want(runstate.EndedStopped, f, reconcile.Config{}); !strings.Contains(result.Why, "has not registered as a Node") {
					t.Errorf("stopped for %s", result.Why)
				}
				if claims := fmt.Sprint(k.list(karpenter.NodeClaimsPath)); strings.Count(claims, "name:own-") != nodes || strings.Contains(claims, "muster-") {
					t.Errorf("NodeClaims %s, want the original ones alone", claims)
				}
				k.want(runstate.EndedRolledBack, f, reconcile.Config{Direction: journal.Back})
				k.wantSettled(nodes)
			})
		})
	}
}

func TestARevertedKarpenterObjectStopsTheRoll(t *testing.T) {
	for kind, collection := range map[string]string{"EC2NodeClass": karpenter.NodeClassesPath, "NodePool": karpenter.NodePoolsPath} {
		synctest.Test(t, func(t *testing.T) {
			k := karpenterSetup(t, 2)
			original := jsonObject{"spec": k.objects[collection+"/own"]["spec"]}
			k.afterWrite = func() {
				if len(k.list(karpenter.NodeClaimsPath)) > 2 {
					k.apply(collection+"/own", original)
				}
				k.violations = slices.DeleteFunc(k.violations, func(v string) bool { return strings.Contains(v, "has drifted") }) // by the sync
			}
			f := k.start()
			if r, _ := k.want(runstate.EndedStopped, f, reconcile.Config{}); !strings.Contains(r.Why, kind+" own") || !strings.Contains(r.Why, "GitOps") {
				t.Errorf("stopped for %s; want the reverted %s", r.Why, kind)
			}
			k.afterWrite = func() {}
			k.want(runstate.EndedDone, f, reconcile.Config{})
			k.wantSettled(2)
		})
	}
}

// interruptAt runs a plan until its nth change of a Karpenter object, and keeps it from cleaning up after that.
func (k *fakeKarpenter) interruptAt(f plan.File, n int) {
	ctx, kill := context.WithCancel(k.t.Context())
	defer kill()
	k.afterWrite = func() {
		if k.down = k.writes == n; k.down {
			kill()
		}
	}
	result, err := reconcile.Run(ctx, k.config(f, reconcile.Config{Progress: &trace{t: k.t}}))
	if !k.down {
		k.t.Fatalf("the run ended after %d changes: %+v, %v", k.writes, result, err)
	}
	k.afterWrite, k.down = func() {}, false
}

//tier:full
func TestKarpenterIsRestoredAfterAnInterruption(t *testing.T) {
	t.Parallel()
	// The changes of a run, by their number.
	const paused, beforeNodeClass, surged, halfResumed = 1, 2, 4, 6
	ends := map[journal.Direction]string{journal.Forward: runstate.EndedDone, journal.Back: runstate.EndedRolledBack}
	for direction, changes := range map[journal.Direction][]int{
		journal.Forward: {beforeNodeClass, surged, halfResumed},
		journal.Back:    {paused, beforeNodeClass, surged, halfResumed},
	} {
		for _, n := range changes {
			t.Run(fmt.Sprint(direction, " after change ", n), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					k := karpenterSetup(t, 1)
					before := [][]jsonObject{k.list(karpenter.NodeClassesPath), k.list(karpenter.NodePoolsPath)}
					f := k.start()
					k.interruptAt(f, n)
					k.want(ends[direction], f, reconcile.Config{Direction: direction})
					k.wantSettled(1)
					after := [][]jsonObject{k.list(karpenter.NodeClassesPath), k.list(karpenter.NodePoolsPath)}
					if diff := cmp.Diff(before, after); direction == journal.Back && diff != "" {
						t.Errorf("(-before +after):\n%s", diff)
					}
				})
			})
		}
	}
}

// In the rollback to hybrid, kOps 1.36 updates only the control plane, which would prune its NodePool.
func TestAKarpenterGroupIsMigratedThroughHybrid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := karpenterSetup(t, 1)
		f := k.plan(cluster.Hybrid)
		k.release(f)
		k.want(runstate.EndedDone, f, reconcile.Config{})
		f = k.start()
		reversible := slices.IndexFunc(f.Steps, func(s plan.Planned) bool { return s.Irreversible })
		k.want(runstate.EndedStopped, f, reconcile.Config{Gates: k.until(f, reversible)})
		k.want(runstate.EndedRolledBack, f, reconcile.Config{Direction: journal.Back})
		k.want(runstate.EndedDone, k.start(), reconcile.Config{})
		k.wantSettled(1)
	})
}

func TestOnlyAPlanViaKopsWithALoadBalancerMigratesKarpenter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := karpenterSetup(t, 1)
		for _, options := range []plan.Options{{Via: plan.Terraform}, {Endpoints: plan.Addresses}} {
			problem, _, err := k.see().Problem(options)
			if err != nil || !strings.Contains(strings.Join(problem.Blocked, "\n"), "Karpenter manages instance group burst") {
				t.Errorf("%+v: blockers %q, %v", options, problem.Blocked, err)
			}
		}
	})
}
