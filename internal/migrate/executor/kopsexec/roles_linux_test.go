package kopsexec_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/testing/accesstest"
)

// become gives the command's user other roles. Without any, the user is an administrator.
func (c *command) become(roles accesstest.Roles) {
	if earlier, isRestricted := c.backends.API.(accesstest.Enforcer); isRestricted {
		c.backends.API = earlier.Next
	}
	if roles != nil {
		c.backends.API = accesstest.Enforcer{Roles: roles, Next: c.backends.API}
	}
}

func releasedRoles(t *testing.T) accesstest.Roles {
	return accesstest.Parse(t, accesstest.Released)
}

func narrowRoles(t *testing.T) accesstest.Roles { return accesstest.Parse(t, accesstest.Narrow) }

func TestARestrictedUserMigratesAndRollsBack(t *testing.T) {
	for name, c := range map[string]struct {
		newCommand func(*testing.T) *command
		roles      func(*testing.T) accesstest.Roles
	}{
		"the released roles":                {commandViaKops, releasedRoles},
		"the released roles with Terraform": {commandViaTerraform, releasedRoles},
	} {
		t.Run(name, func(t *testing.T) {
			checkMigrationAndRollback(t, func(t *testing.T) *command {
				restricted := withSettingsAddon(c.newCommand(t)).command
				restricted.become(c.roles(t))
				return restricted
			})
		})
	}
}

func TestAMissingPermissionRefusesAStartButNoRunThatHasBegun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := commandViaKops(t)
		c.become(narrowRoles(t))
		err := c.check(journal.Forward)
		for _, text := range []string{"nothing was changed", "watch on nodes, pods", "\n  to tell why an evicted pod is missing", "\n  to find the admission webhooks", "muster iam operator-roles --changes"} {
			if !errors.As(err, new(*runner.InputError)) || !strings.Contains(err.Error(), text) {
				t.Errorf("got %v, want %q", err, text)
			}
		}

		c.become(nil)
		c.until(journal.Forward, plan.StepRollControlPlane)
		c.become(narrowRoles(t))
		if err := c.check(journal.Back); err != nil || !strings.Contains(c.trace.String(), "a step may stop") {
			t.Errorf("%v\n%s", err, c.trace)
		}
		c.wantEnd(journal.Back, runstate.EndedRolledBack, cluster.Gossip)
	})
}

func TestThePatchesOfDNSControllerAreTriedBeforeTheFirstStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := commandViaKops(t)
		c.backends.API = forbidding{c.kube, func(r *http.Request) bool {
			return r.Method == http.MethodPatch && strings.HasSuffix(r.URL.Path, "/kops:dns-controller")
		}}

		for _, c.dryRun = range []bool{true, false} {
			got := c.refusals(journal.Forward)
			if !strings.Contains(got, "clusterrole/kops:dns-controller: forbidden") || !strings.Contains(got, "clusterrolebinding/kops:dns-controller: forbidden") {
				t.Errorf("dry run %t: got %q", c.dryRun, got)
			}
		}
	})
}

func TestAnEditThatOneUserCouldSeeIsNotUndoneByANarrowerOne(t *testing.T) {
	const unknown, unseen = "it is unknown whether that would undo an edit of an add-on", "that you were not shown"
	type turn struct {
		roles func(*testing.T) accesstest.Roles
		stop  string
	}
	admin := func(*testing.T) accesstest.Roles { return nil }

	for name, turns := range map[string][]turn{
		"begun by an administrator":   {{admin, unseen}, {narrowRoles, unknown}, {admin, unseen}},
		"continued before it is seen": {{releasedRoles, "paused"}, {narrowRoles, unknown}, {releasedRoles, unseen}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := withSettingsAddon(commandViaKops(t))
				progress := a.progress
				for _, turn := range turns {
					a.become(turn.roles(t))
					a.progress = editsInFirstStep{progress, func() {
						a.edit("hunter2")
						a.setPaused(turn.stop == "paused")
					}}

					result, err := a.once(journal.Forward, false)
					if _, isApplied := a.state(); err != nil || isApplied || !strings.Contains(result.Why, turn.stop) {
						t.Fatalf("the edit is undone: %t; want a stop with %q, got %+v, %v\n%s", isApplied, turn.stop, result, err, a.trace)
					}
					a.setPaused(false)
				}

				// The last user was shown the edit, and can give it up.
				a.options.Allow = []string{settingsAddress}
				a.wantEnd(journal.Forward, runstate.EndedDone, cluster.None)
				a.wantSaved("hunter2")
			})
		})
	}
}

func (c *command) setPaused(paused bool) {
	err := runstate.UpdateControl(c.t.Context(), c.store, c.name, runstate.RunID(c.file), func(control *runstate.Control) {
		control.Paused = nil
		if paused {
			control.Paused = &runstate.Request{By: "test"}
		}
	})
	if err != nil {
		c.t.Fatal(err)
	}
}

// The fake cloud does not tell that setting, so balancer.json lacks it.
func TestARollbackSaysThatItCannotRestoreCrossZoneLoadBalancing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := commandViaKops(t)
		c.until(journal.Forward, plan.StepRollControlPlane)
		c.until(journal.Back, "")
		if !strings.Contains(c.trace.String(), "is left as it is, because the run has no record of its earlier setting") {
			t.Errorf("the rollback does not say so:\n%s", c.trace)
		}
	})
}
