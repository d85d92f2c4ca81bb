package kopsexec_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// migrateAndMark migrates until a step is next, and marks every Node as an add-on does.
func (s *setup) migrateAndMark(next plan.StepID) plan.File {
	s.t.Helper()
	f := s.plan(cluster.None)
	s.reconcileOnce(f, reconcile.Config{Gates: s.until(f, numberOf(f, next)-1)}, nil)
	for _, name := range s.kube.Nodes() {
		node := s.kube.Node(name)
		metav1.SetMetaDataAnnotation(&node.ObjectMeta, kops.NeedsUpdateAnnotation, "")
		node.ManagedFields = []metav1.ManagedFieldsEntry{{Manager: "kops", Time: new(metav1.Now()), FieldsV1: metav1.NewFieldsV1(`{"f:kops.k8s.io/needs-update":{}}`)}}
		s.kube.PutNode(*node)
	}
	return f
}

// rollBackBefore then rolls back. It returns what the last screen says about kept nodes.
func (s *setup) rollBackBefore(next plan.StepID, configure func(*kopsexec.Config)) (string, *trace) {
	s.t.Helper()
	f := s.migrateAndMark(next)
	r, progress := s.reconcileOnce(f, reconcile.Config{Direction: journal.Back}, configure)
	if r.Ended != runstate.EndedRolledBack {
		s.t.Fatalf("before %s: %+v\n%s", next, r, progress)
	}
	return s.executor(f, nil).DescribeKeptNodes(s.t.Context()), progress
}

func TestARollbackLeavesKopsNoNodeToReplace(t *testing.T) {
	for next, replaces := range map[plan.StepID]int{
		plan.StepCanary: 0, plan.StepRollWorkers: 1, plan.StepUpdateControlPlane: 2, plan.StepRollControlPlane: 2, plan.StepScrub: 5,
	} {
		synctest.Test(t, func(t *testing.T) {
			s, _ := controlPlaneSetup(t, 3)
			if kept, progress := s.rollBackBefore(next, nil); kept != "" || len(replacedBy(progress)) != replaces {
				t.Errorf("before %s: replaced %v, want %d; %s\n%s", next, replacedBy(progress), replaces, kept, progress)
			}
		})
	}
}

type refusingReverts struct{ step.Infrastructure }

func (refusingReverts) RevertTemplate(context.Context, string, string, time.Time) error {
	return errors.New("access denied")
}

func TestARollbackNamesTheNodesThatKopsStillLists(t *testing.T) {
	for _, controlPlaneNodes := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			s, _ := controlPlaneSetup(t, controlPlaneNodes)
			kept, progress := s.rollBackBefore(plan.StepRollControlPlane, func(c *kopsexec.Config) { c.Infrastructure = refusingReverts{c.Infrastructure} })
			if !strings.HasSuffix(kept, "kops rolling-update cluster --name lyra.k8s.local --yes") || strings.Contains(kept, "takes the API down") != (controlPlaneNodes == 1) ||
				!strings.Contains(progress.String(), "access denied") {
				t.Errorf("%d control-plane nodes: got %q\n%s", controlPlaneNodes, kept, progress)
			}
		})
	}
}

func TestARollbackRemovesTheListenerForWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := controlPlaneSetup(t, 1)
		_, progress := s.rollBackBefore(plan.StepCanary, nil)
		if lb, _ := s.see().Cloud.APIBalancer(); len(lb.Listeners) != 1 {
			t.Errorf("the load balancer has the listeners %+v\n%s", lb.Listeners, progress)
		}
	})
}

// withELBChecks gives every Auto Scaling group the health check type ELB.
type withELBChecks struct{ cloud.Provider }

func (p withELBChecks) Observe(ctx context.Context) (*cloud.Observation, error) {
	seen, err := p.Provider.Observe(ctx)
	for i := 0; err == nil && i < len(seen.Groups); i++ {
		seen.Groups[i].HealthCheckType = "ELB"
	}
	return seen, err
}

func TestARollbackLaunchesNoControlPlaneNodeThatItsGroupWouldTerminate(t *testing.T) {
	for next, isRefused := range map[plan.StepID]bool{plan.StepRollControlPlane: false, plan.StepScrub: true} {
		synctest.Test(t, func(t *testing.T) {
			s, _ := controlPlaneSetup(t, 1)
			c := s.command(s.migrateAndMark(next), nil)
			c.provider = withELBChecks{c.provider}
			if err := c.check(journal.Back); (err != nil) != isRefused || isRefused && !strings.Contains(err.Error(), "--health-check-type EC2") {
				t.Errorf("before %s: %v", next, err)
			}
		})
	}
}
