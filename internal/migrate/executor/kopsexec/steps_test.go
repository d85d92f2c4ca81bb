package kopsexec

import (
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/floatingip"
	"github.com/muster-dev/muster/internal/migrate/executor/step/replace"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

func TestEveryStepIsHandledOrRefusedByName(t *testing.T) {
	withoutFloatingIPs := []plan.StepID{plan.StepPublish, plan.StepHoldAddresses, plan.StepServe, plan.StepAddAgent, plan.StepRemoveAgent}
	for name, tt := range map[string]struct {
		via       plan.Executor
		endpoints plan.Endpoints
		refused   []plan.StepID
	}{
		"kOps":                    {plan.Kops, plan.Balancer, withoutFloatingIPs},
		"kOps, floating IPs":      {plan.Kops, plan.Addresses, []plan.StepID{plan.StepPublish}},
		"Terraform":               {plan.Terraform, plan.Balancer, withoutFloatingIPs},
		"Terraform, floating IPs": {plan.Terraform, plan.Addresses, withoutFloatingIPs}, // only a plan via kOps holds them
	} {
		t.Run(name, func(t *testing.T) {
			e := &Executor{env: step.NewEnv(step.Config{Problem: plan.Problem{Cloud: cluster.AWS, Via: tt.via, Endpoints: tt.endpoints}})}
			e.replacer = replace.New(e.env, replace.Options{})
			e.steps = e.assembleSteps(floatingip.Config{})
			for _, id := range plan.StepIDs() {
				_, handled := e.steps[id]
				refused := !handled
				if want := slices.Contains(tt.refused, id); refused != want {
					t.Errorf("step %s: refused = %v, want %v", id, refused, want)
				}
				if !refused {
					continue
				}
				if _, err := e.Actions(t.Context(), plan.Planned{ID: id}); err == nil || !strings.Contains(err.Error(), string(id)) {
					t.Errorf("step %s: error = %v, want one that names the step", id, err)
				}
			}
		})
	}
}
