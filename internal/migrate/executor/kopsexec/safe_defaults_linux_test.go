package kopsexec_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
)

// untilStop approves and confirms each step, and returns the first result that waits for neither.
func (c *command) untilStop() (why string) {
	c.t.Helper()
	for approve := false; ; {
		result, err := c.once(journal.Forward, approve)
		if err != nil {
			c.t.Fatalf("%v\n%s", err, c.trace)
		}
		if result.Ended != runstate.EndedWaiting {
			return result.Why
		}

		approve = result.Prompt != nil
		if !approve {
			c.options.Confirmed = []string{string(result.StepID)}
		}
	}
}

func (c *command) accept(id string) {
	c.accepted = append(c.accepted, audit.Acceptance{ID: id, Reason: "a test", Until: time.Now().Add(24 * time.Hour)})
}

func TestPrintedCommandsReplaceNoControlPlaneWithoutABackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := commandViaPrintedCommands(t)
		c.approvesByScript = true
		if why := c.untilStop(); !strings.Contains(why, notReplaced) || !strings.Contains(why, "accept MU712") {
			t.Fatalf("the run has ended with %q\n%s", why, c.trace)
		}

		c.accept("MU712")
		c.wantEnd(journal.Forward, runstate.EndedDone, cluster.None)
	})
}

func TestTerraformUpdatesNoAddonToAnImageThatTheMirrorMayLack(t *testing.T) {
	for name, tt := range map[string]struct {
		newCommand func(*testing.T) *command
		lacksImage bool
		stop       string
	}{
		"the mirror has the image": {newCommand: commandViaPrintedCommands},
		"the mirror lacks it":      {newCommand: commandViaPrintedCommands, lacksImage: true, stop: "cannot pull mirror.example/coredns:v1.14.2"},
		"kOps makes no preview":    {newCommand: commandViaTerraform, stop: "it is unknown whether spec.assets.containerRegistry has"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := tt.newCommand(t)
				c.editObject("config", "spec:\n", "spec:\n  assets: {containerRegistry: mirror.example}\n")
				c.file = c.planFor(plan.Options{To: cluster.None, Via: plan.Terraform})
				c.watchKops().alsoLists = changesCoreDNS
				if tt.lacksImage {
					c.booter.RestrictPulls("registry.k8s.io")
				}

				if tt.stop != "" {
					if why := c.untilStop(); !strings.Contains(why, tt.stop) || !strings.Contains(why, "accept MU722") {
						t.Fatalf("the run has ended with %q\n%s", why, c.trace)
					}
					c.accept(audit.MirrorNeedsAssets)
				}
				c.wantEnd(journal.Forward, runstate.EndedDone, cluster.None)
			})
		})
	}
}

// readOnlyTemplates is an operator who may not change launch templates.
type readOnlyTemplates struct{ runner.AWSOperator }

func (readOnlyTemplates) DeniedTemplateWrites(context.Context, cloud.Template) ([]string, error) {
	return []string{"ec2:CreateLaunchTemplateVersion"}, nil
}

func denyTemplateWrites(c *command) (undo func()) {
	open := c.backends.AWS
	c.backends.AWS = func(ctx context.Context, spec *cluster.Cluster) (runner.AWSOperator, error) {
		operator, err := open(ctx, spec)
		return readOnlyTemplates{operator}, err
	}

	return nil
}
