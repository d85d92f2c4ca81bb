//go:build linux

package e2e

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	elbv2 "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// sweep pauses a migration after steps that change something, and injects every fault. The plan is proven, so the
// cluster has to recover from each, and the run has to go on afterwards.
func sweep(c *cluster) {
	steps := c.plan("none")
	selected := c.selectSteps(steps)
	injected, recovered := 0, 0
	for n, id := range steps {
		if !slices.Contains(selected, id) {
			continue
		}
		c.runUntil(n + 1)
		var outcomes []outcome
		c.disturb(func() { outcomes = c.injectFaults() })
		for _, o := range outcomes {
			c.logOutcome("after "+id, o)
			if injected++; o.err == nil {
				recovered++
			}
		}
		if recovered < injected {
			break
		}
		// Until the plan removes it, dns-controller crashes on a control-plane node that no longer gossips.
		c.awaitHealthy(c.newKops(), "kube-system/dns-controller-")
	}
	c.figure("after", "%s", strings.Join(selected, ","))
	c.figure("recovered", "%d/%d", recovered, injected)
	if recovered < injected {
		c.Fatal("the cluster did not recover from every fault")
	}
	if !slices.Contains(selected, steps[len(steps)-1]) {
		c.runUntil(len(steps))
	}
	// A new kops-controller is ready some health checks before the load balancer says so, which the audit asks.
	c.await("healthy load balancer targets", time.Minute, c.targetsHealthy)
	c.wantMigrated()
}

// targetsHealthy returns an error unless every control-plane instance is healthy in every target group.
func (c *cluster) targetsHealthy() error {
	api := elbv2.NewFromConfig(c.operator)
	groups, err := api.DescribeTargetGroups(c.Context(), &elbv2.DescribeTargetGroupsInput{})
	if err != nil {
		return err
	}
	for _, g := range groups.TargetGroups {
		health, err := api.DescribeTargetHealth(c.Context(), &elbv2.DescribeTargetHealthInput{TargetGroupArn: g.TargetGroupArn})
		if err != nil {
			return err
		}
		for _, i := range c.running(controlPlane) {
			if !slices.ContainsFunc(health.TargetHealthDescriptions, func(t types.TargetHealthDescription) bool {
				return *t.Target.Id == i.ID && t.TargetHealth.State == types.TargetHealthStateEnumHealthy
			}) {
				return fmt.Errorf("%s is not healthy on port %d", i.ID, *g.Port)
			}
		}
	}
	return nil
}

// selectSteps returns the steps that $E2E_SWEEP names: all, a list of IDs, or by default two that the seed chooses.
func (c *cluster) selectSteps(steps []string) []string {
	changing := slices.DeleteFunc(slices.Clone(steps), func(id string) bool { return id == "prove" })
	choice := os.Getenv("E2E_SWEEP")
	switch choice {
	case "all":
		return changing
	case "":
		fixture.Rand().Shuffle(len(changing), func(i, j int) { changing[i], changing[j] = changing[j], changing[i] })
		c.logf("the seed has chosen E2E_SWEEP=%s", strings.Join(changing[:2], ","))
		return changing[:2]
	}
	named := strings.Split(choice, ",")
	for _, id := range named {
		if !slices.Contains(steps, id) {
			c.Fatalf("E2E_SWEEP: the plan has no step %q; it has %s", id, strings.Join(steps, ", "))
		}
	}
	return named
}

func (c *cluster) logOutcome(when string, o outcome) {
	result := "recovered"
	if o.err != nil {
		result = "NOT recovered: " + o.err.Error()
	}
	c.logf("fault | %s | %s | %v | %s", when, o.fault, o.took.Round(time.Second), result)
}
