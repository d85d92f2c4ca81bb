package kopsexec_test

import (
	"context"
	"maps"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// verdicts evaluates each check of some steps once, by name.
func verdicts(t *testing.T, e *kopsexec.Executor, steps []plan.Planned) map[string]journal.Verdict {
	t.Helper()
	all := map[string]journal.Verdict{}
	for _, s := range steps {
		checks, err := e.AllChecks(t.Context(), s)
		if err != nil {
			t.Logf("step %s has no checks yet: %v", s.ID, err)
		}
		for _, c := range checks {
			verdict, reason := c.Check(t.Context())
			if reason == "" {
				t.Errorf("%q is %s without a reason", c.Name, verdict)
			}
			all[c.Name] = verdict
		}
	}
	return all
}

// wantPassing fails unless exactly the named checks of a plan pass before it has begun.
func wantPassing(t *testing.T, e *kopsexec.Executor, f plan.File, want ...string) {
	t.Helper()
	all := verdicts(t, e, f.Steps)
	passing := slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool { return all[name] != journal.Pass })
	if diff := cmp.Diff(slices.Sorted(slices.Values(want)), passing); diff != "" || len(passing) == len(all) {
		t.Errorf("the checks that pass before the migration (-want +got):\n%s\nall: %v", diff, all)
	}
}

// A check that passes before its step has run must have a name that is true then, since --shadow shows it.
func TestOnlyChecksThatAreTruePassOnAnUntouchedCluster(t *testing.T) {
	const (
		joins    = "a new node would join"
		noPolicy = "no IAM role of the cluster has the temporary policy"
		notAgain = "no node is outdated again"
	)
	// These clusters were never updated.
	noOldVersions := func(groups ...string) (names []string) {
		for _, g := range groups {
			names = append(names, "the launch template of "+g+" has no old versions")
		}
		return names
	}
	lyra := append(noOldVersions("control-plane-a", "nodes-a"), joins, noPolicy, notAgain)
	for name, test := range map[string]func(*testing.T){
		"gossip": func(t *testing.T) {
			s, _ := fakeSetup(t, nil, "")
			f := s.plan(cluster.None)
			wantPassing(t, s.executor(f, nil), f, lyra...)
		},
		"gossip to hybrid, with the control plane's own instance profile": func(t *testing.T) {
			s, _ := fakeSetup(t, nil, "")
			f := s.plan(cluster.Hybrid)
			s.editObject("instancegroup/control-plane-a", "spec:\n", "spec:\n  iam: {profile: 'arn:aws:iam::123456789012:instance-profile/own'}\n")
			wantPassing(t, s.executor(f, nil), f, joins, noPolicy)
		},
		"hybrid": func(t *testing.T) {
			s, _ := fakeSetup(t, nil, "")
			f := s.plan(cluster.Hybrid)
			s.release(f)
			s.wantDone(f, nil)
			f = s.plan(cluster.None)
			wantPassing(t, s.executor(f, nil), f, joins, notAgain, "the workers' launch templates have IP addresses for the API", "workers have reached every address of the load balancer")
		},
		"floating IPs": func(t *testing.T) {
			s, _ := listSetup(t)
			f := s.planList()
			wantPassing(t, s.executor(f, nil), f, append(noOldVersions("control-plane-b", "control-plane-c"), append(lyra, "the state store lists no temporary gossip record")...)...)
		},
		"Karpenter": func(t *testing.T) {
			k := karpenterSetup(t, 1)
			f := k.start()
			wantPassing(t, k.config(f, reconcile.Config{}).Executor.(*kopsexec.Executor), f, append(lyra,
				"the EC2NodeClasses in use are Ready and have the state store's nodeup script", "Karpenter's disruption is not paused in instance groups that are up to date")...)
		},
		"hybrid on Hetzner": func(t *testing.T) {
			s := hybridOn(t, cluster.Hetzner)
			f := s.plan(cluster.None)
			wantPassing(t, s.executor(f, nil), f, "the audit finds nothing that keeps a new node from joining")
		},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
	}
}

func TestTheChecksOfARollbackDoNotPassBeforeIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		f := s.runToEndOf(plan.StepUpdateControlPlane)
		var back plan.File
		for _, id := range []plan.StepID{plan.StepUnsetNone, plan.StepRestoreWorkers, plan.StepRestoreControlPlane, plan.StepRemovePolicy, plan.StepReleaseDNSController} {
			back.Steps = append(back.Steps, plan.Planned{ID: id, Reverts: true})
		}
		wantPassing(t, s.executor(f, nil), back, "a new node would join")
	})
}

func TestWhatIsUnreadableIsNotReportedAsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		f, denied := s.plan(cluster.None), false
		e := s.executor(f, func(c *kopsexec.Config) {
			c.Provider = editedProvider{c.Provider, func(o *cloud.Observation) {
				if denied {
					o.Groups[1].Template, o.Roles[1].Policies = cloud.Template{}, nil
					o.Gaps = append(o.Gaps, cloud.Gap{What: cloud.GapPermissions, Subject: o.Roles[1].Name, Why: "denied"})
				}
			}}
		})
		lastCheck := func(id plan.StepID) reconcile.Gate {
			checks, err := e.AllChecks(context.Background(), plan.Planned{ID: id})
			if err != nil {
				t.Fatal(err)
			}
			return checks[len(checks)-1]
		}
		checks := []reconcile.Gate{lastCheck(plan.StepRemovePolicy), lastCheck(plan.StepScrub)}
		denied = true
		for _, c := range checks {
			if verdict, reason := c.Check(t.Context()); verdict != journal.Unknown {
				t.Errorf("%q is %s: %s; want unknown", c.Name, verdict, reason)
			}
		}
	})
}
