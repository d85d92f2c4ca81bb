package labcmd

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/rehearse/evidence"
	"github.com/muster-dev/muster/internal/rehearse/lab/fault"
)

// printRehearsal prints the report of a rehearsal. The rules, the verdict and the next command come last, so that they stay on
// the screen.
func printRehearsal(s console.Streams, r evidence.Rehearsal, of rehearsalTarget) {
	if r.Refused != "" {
		fmt.Fprint(s.Out, s.Fit(fmt.Sprintf("REFUSED  %s: %s\n", r.Cluster, r.Refused)))
		return
	}
	if r.Inconclusive != "" && len(r.Rules) == 0 { // nothing was measured
		fmt.Fprint(s.Out, s.Fit(describeInconclusive(r)))
		return
	}
	printRehearsedSteps(s, r.Steps)
	printWorkers(s, r.PerNode)
	printBinaries(s, r.Binaries)
	var page strings.Builder
	writeScale(&page, r.Scale)
	writePassCriteria(&page, r)
	writeContext(&page, r)
	writeVerdict(&page, r)
	fmt.Fprint(s.Out, s.Fit(page.String()))
	next := of.onFail
	if r.Verdict == journal.Pass {
		next = of.onPass
	}
	if !next.IsZero() {
		fmt.Fprint(s.Out, console.Next(next))
	}
}

func printRehearsedSteps(s console.Streams, steps []evidence.Step) {
	var rows [][]string
	for i, step := range steps {
		checks := 0
		for _, a := range step.Actions {
			checks += len(a.Gates)
		}
		rows = append(rows, []string{strconv.Itoa(i + 1), humanize.Duration(step.Took), humanize.Thousands(checks), step.Title})
	}
	s.OptionalTable([]string{"STEP", "TIME", "CHECKS", "TITLE"}, rows)
}

// printWorkers prints each simulated worker's API probe results, by path to the API, and whether it still gossips.
func printWorkers(s console.Streams, workers []evidence.Worker) {
	var rows [][]string
	for _, w := range workers {
		name, gossip := w.Name, describeFinalGossip(w)
		for _, f := range w.Paths {
			gap := "none"
			if f.Longest > 0 {
				gap = humanize.Duration(f.Longest)
			}
			rows = append(rows, []string{name, string(f.Path), humanize.Thousands(f.Sent), humanize.Thousands(f.Failed), gap, gossip})
			name, gossip = "", ""
		}
	}
	s.OptionalTable([]string{"WORKER", "PATH TO API", "PROBES", "FAILED", "LONGEST GAP", "GOSSIP"}, rows)
}

// describeFinalGossip describes a worker's gossip at the end; -o json lists the processes and ports.
func describeFinalGossip(w evidence.Worker) string {
	switch {
	case w.GossipAfter.Any():
		return "running"
	case w.GossipBefore.Any():
		return "removed"
	}
	return "not used"
}

// printBinaries prints which of Muster's binaries the plan runs on nodes; -o json lists their modules.
func printBinaries(s console.Streams, binaries []evidence.Binary) {
	var rows [][]string
	for _, b := range binaries {
		size := fmt.Sprintf("%.1f MiB", float64(b.Bytes)/(1<<20))
		rows = append(rows, []string{b.Name, size, strconv.Itoa(len(b.Modules)), strconv.Itoa(len(b.GossipLibraries)), strconv.Itoa(len(b.Clouds)), b.Role})
	}
	s.OptionalTable([]string{"BINARY", "SIZE", "GO MODULES", "GOSSIP LIBRARIES", "CLOUD SDKS", "RUNS ON"}, rows)
}

// writePassCriteria writes each rule that a simulated migration must meet to pass, and whether it was met.
func writePassCriteria(w io.Writer, r evidence.Rehearsal) {
	fmt.Fprintln(w, "\nRULES")
	for _, rule := range r.Rules {
		result := "met"
		if rule.Unknown {
			result = "unknown"
		} else if !rule.Satisfied {
			result = "FAILED"
		}
		fmt.Fprintf(w, "  %-7s  %s (%s)\n", result, rule.Name, rule.Detail)
	}
}

// writeContext writes what a reader has to know to interpret the verdict.
func writeContext(w io.Writer, r evidence.Rehearsal) {
	if len(r.Assumed) > 0 {
		fmt.Fprintf(w, "\nASSUMPTIONS\n  %s\n", strings.Join(r.Assumed, "\n  "))
	}
	fmt.Fprintln(w, "\nThis was a simulation on this machine, without kOps or your workloads.")
	if len(r.Binaries) == 0 {
		fmt.Fprintln(w, "The migration installs no Muster daemon on your nodes.")
	}
	if f := r.Fault; f != nil && f.During == "" {
		fmt.Fprintf(w, "The fault %s was not injected.\n", f.Kind)
	} else if f != nil {
		fmt.Fprintf(w, "Injected fault: %s, during %s.\n", fault.Describe(f.What, f.Target), f.During)
	}
	if n := len(r.Discarded); n > 0 && r.Inconclusive == "" {
		fmt.Fprintf(w, "This is the result of attempt %d. Before that, this machine was overloaded.\n", n+1)
	}
	if r.Dir != "" {
		fmt.Fprintf(w, "Logs, configurations and probe samples: %s\n", r.Dir)
	}
}

func writeVerdict(w io.Writer, r evidence.Rehearsal) {
	if r.Inconclusive != "" {
		fmt.Fprint(w, describeInconclusive(r))
		return
	}
	fmt.Fprintf(w, "\n%s  %s, simulated in %s.\n", strings.ToUpper(string(r.Verdict)), describeMigration(r), humanize.Duration(r.Took))
	fmt.Fprintf(w, "%d of %s lost the API. %s, %s failed.\n",
		r.Lost, humanize.Count(r.Workers, "worker"), humanize.Count(r.Probes.Sent, "probe"), humanize.Thousands(r.Probes.Failed))
	if r.Verdict != journal.Pass || r.Probes.Failed == 0 {
		return
	}
	cause := "a node restarts or is replaced"
	if r.Fault != nil {
		cause = "the injected fault interrupts a connection"
	}
	fmt.Fprintf(w, "A probe can fail when %s. Each time, an immediate retry or another path reached the API.\n", cause)
}

// describeInconclusive returns the verdict of a rehearsal that could not be evaluated.
func describeInconclusive(r evidence.Rehearsal) string {
	return fmt.Sprintf("\nINCONCLUSIVE  %s, %s.\nIn the last attempt, %s.\nThis is neither a pass nor a failure of the cluster.\n",
		describeMigration(r), humanize.Count(len(r.Discarded)+1, "attempt"), r.Inconclusive)
}

// describeMigration names what was rehearsed: "atlas.k8s.local: gossip -> None".
func describeMigration(r evidence.Rehearsal) string {
	return fmt.Sprintf("%s: %s -> %s", r.Cluster, cluster.DNSMode(r.From).Display(), cluster.DNSMode(r.To).Display())
}
