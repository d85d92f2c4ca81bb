package labcmd

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/rehearse/evidence"
	"github.com/muster-dev/muster/internal/shell"
)

// passed returns the evidence of a plan that installs no daemon.
func passed() evidence.Rehearsal {
	r := evidence.New("cluster.yaml", "atlas.k8s.local", "none")
	r.From, r.Verdict, r.Workers, r.Probes.Sent, r.Took = "gossip", journal.Pass, 1, 2357, 74*time.Second
	r.Steps = []evidence.Step{{Title: "replace the workers", Took: 22400 * time.Millisecond, Actions: []evidence.Action{{Gates: make([]journal.GateResult, 3)}}}}
	r.PerNode = []evidence.Worker{{Name: "nodes-1", Paths: []probe.Figures{{Path: probe.ByName, Sent: 2357}}, GossipBefore: evidence.Gossip{Ports: []string{"tcp 3999"}}}}
	r.Rules = []evidence.Rule{{Name: "steady: every worker could always reach the API", Satisfied: true, Detail: "1 worker"}}
	return r
}

func printed(r evidence.Rehearsal) string {
	var out strings.Builder
	printRehearsal(console.Streams{Out: &out}, r, rehearsalTarget{onPass: shell.Command("muster audit cluster atlas.k8s.local")})
	return out.String()
}

func TestTheReportCallsItselfASimulationAndNamesNoDaemonThatIsNotInstalled(t *testing.T) {
	const want = `
STEP  TIME    CHECKS  TITLE
1     22.4 s  3       replace the workers

WORKER   PATH TO API  PROBES  FAILED  LONGEST GAP  GOSSIP
nodes-1  name         2,357   0       none         removed

RULES
  met      steady: every worker could always reach the API (1 worker)

This was a simulation on this machine, without kOps or your workloads.
The migration installs no Muster daemon on your nodes.

PASS  atlas.k8s.local: gossip -> None, simulated in 1 min 14 s.
0 of 1 worker lost the API. 2,357 probes, 0 failed.
next: muster audit cluster atlas.k8s.local
`
	if diff := cmp.Diff(want, printed(passed())); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestTheReportListsTheDaemonsThatAPlanInstalls(t *testing.T) {
	r := passed()
	r.Binaries = []evidence.Binary{{Name: "muster-agent", Role: "every node"}}
	if got := printed(r); !strings.Contains(got, "\nmuster-agent ") || !strings.Contains(got, "This was a simulation") || strings.Contains(got, "installs no") {
		t.Errorf("got:\n%s", got)
	}
}

func TestOnlyAPassExplainsItsFailedProbes(t *testing.T) {
	killed := &evidence.Fault{Kind: "control-plane-killed", What: "a node is killed", During: "step 1"}
	for _, tt := range []struct {
		verdict journal.Verdict
		fault   *evidence.Fault
		want    string // after the figures
	}{
		{journal.Pass, nil, "A probe can fail when a node restarts or is replaced. Each time, an immediate retry or another path reached the API.\n"},
		{journal.Pass, killed, "A probe can fail when the injected fault interrupts a connection. Each time, an immediate retry or another path reached the API.\n"},
		{journal.Fail, killed, ""},
	} {
		r := passed()
		r.Verdict, r.Fault, r.Probes.Failed = tt.verdict, tt.fault, 13
		var out strings.Builder
		writeVerdict(&out, r)
		if !strings.HasSuffix(out.String(), "2,357 probes, 13 failed.\n"+tt.want) {
			t.Errorf("got:%s\nwant it to end with %q", &out, tt.want)
		}
	}
}

func TestHelpDescribesASimulationWithoutDaemonsOrRoleChanges(t *testing.T) {
	root := NewRehearse(console.Streams{})
	misleading := regexp.MustCompile(`muster-agent|muster-peer|narrow|copy`)
	for _, cmd := range append(root.Commands(), root) {
		if !strings.HasPrefix(cmd.Short, "Simulate") || !strings.HasPrefix(cmd.Long, "Simulate") {
			t.Errorf("%s does not call itself a simulation", cmd.CommandPath())
		}
		if word := misleading.FindString(cmd.Long); word != "" {
			t.Errorf("the help of %s has %q", cmd.CommandPath(), word)
		}
	}
}
