package kopsexec_test

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// withLaunchTimes adds what every real cloud reports and the fake lacks. An instance is launched when it is first seen.
func withLaunchTimes(p cloud.Provider) cloud.Provider {
	var launches sync.Map
	return editedProvider{p, func(o *cloud.Observation) {
		for _, g := range o.Groups {
			for n, i := range g.Instances {
				launched, _ := launches.LoadOrStore(i.ID, time.Now())
				g.Instances[n].Launched = launched.(time.Time)
			}
		}
	}}
}

func TestEveryKindOfRunStopsWithoutANewBackupUntilThatIsAccepted(t *testing.T) {
	for name, newCommand := range map[string]func(*testing.T) *command{
		"kOps": commandViaKops, "Terraform": commandViaTerraform, "printed commands": commandViaPrintedCommands,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCommand(t)
				c.provider = withLaunchTimes(c.provider)
				c.addBackup()
				old := c.kube.Nodes()
				c.booter.BreakBackups(func(instance string) bool { return !slices.Contains(old, instance) })

				c.until(journal.Forward, plan.StepRollControlPlane)
				time.Sleep(time.Minute)
				if result, err := c.once(journal.Forward, true); err != nil || !strings.Contains(result.Why, noBackups) || !strings.Contains(result.Why, "accept MU712") {
					t.Fatalf("%+v, %v\n%s", result, err, c.trace)
				}

				c.accepted = []audit.Acceptance{{ID: "MU712", Reason: "we take snapshots", Until: time.Now().Add(24 * time.Hour)}}
				c.wantEnd(journal.Forward, runstate.EndedDone, cluster.None)
			})
		})
	}
}
