package labcmd

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/report"
)

// printEvidence prints the figures, then the rules and the verdict, which so stay on the
// screen, and what to type next.
func printEvidence(s console.Streams, r report.Rehearsal, of subject) {
	if r.Refused != "" {
		fmt.Fprint(s.Out, s.Fit(fmt.Sprintf("REFUSED  %s   %s\n", r.Cluster, r.Refused)))
		return
	}
	if r.Inconclusive != "" && len(r.Rules) == 0 { // nothing was measured
		fmt.Fprint(s.Out, s.Fit(inconclusive(r)))
		return
	}
	var page strings.Builder
	writeScale(&page, r.Scale)
	writeWorkers(&page, r)
	writeCourse(&page, r)
	writeVerdict(&page, r)
	fmt.Fprint(s.Out, s.Fit(page.String()))
	next := of.onFail
	if r.Verdict == report.Pass {
		next = of.onPass
	}
	if next != "" {
		fmt.Fprint(s.Out, console.Next(next))
	}
}

// writeVerdict writes the verdict below what it rests on.
func writeVerdict(w io.Writer, r report.Rehearsal) {
	if f := r.Fault; f != nil && f.During == "" {
		fmt.Fprintf(w, "\nFAULT    %s was not injected\n", f.Kind)
	} else if f != nil {
		fmt.Fprintf(w, "\nFAULT    %s, during %s\n", strings.TrimSuffix(f.What+": "+f.Target, ": "), f.During)
	}
	fmt.Fprintln(w, "\nRULES")
	for _, rule := range r.Rules {
		mark := "held"
		if rule.Unknown {
			mark = "unknown"
		} else if !rule.Held {
			mark = "BROKEN"
		}
		fmt.Fprintf(w, "  %-7s %s (%s)\n", mark, rule.Name, rule.Detail)
	}
	if len(r.Assumed) > 0 {
		fmt.Fprintf(w, "\ntaken for granted: %s\n", strings.Join(r.Assumed, "; "))
	}
	if r.Inconclusive != "" {
		fmt.Fprint(w, inconclusive(r))
		return
	}
	if n := len(r.Discarded); n > 0 {
		fmt.Fprintf(w, "\nThis is the result of attempt %d. Before that, this machine stalled.\n", n+1)
	}
	fmt.Fprintf(w, "\n%s  %s   %s -> %s   %d probes, %d failed   %d of %d workers lost their last path   %.0f s\n",
		strings.ToUpper(string(r.Verdict)), r.Cluster, r.From, r.To, r.Probes.Sent, r.Probes.Failed, r.Lost, r.Workers, r.Took.Seconds())
}

// inconclusive returns the verdict of a rehearsal that could not be judged.
func inconclusive(r report.Rehearsal) string {
	return fmt.Sprintf("\nINCONCLUSIVE  %s   %s -> %s   %s\nIn the last attempt: %s.\nThis is neither a pass nor a failure of the cluster.\n",
		r.Cluster, r.From, r.To, console.Count(len(r.Discarded)+1, "attempt", "attempts"), r.Inconclusive)
}

// writeCourse writes which of Muster's binaries the plan runs on nodes, and the steps.
func writeCourse(w io.Writer, r report.Rehearsal) {
	if len(r.Programs) == 0 {
		fmt.Fprintln(w, "\nThis was a simulation on this machine. The migration installs no Muster daemon on your nodes.")
	} else {
		fmt.Fprintln(w, "\nPROGRAMS")
	}
	for _, prog := range r.Programs {
		fmt.Fprintf(w, "  %-13s %5.1f MiB  %d modules, %s, %s  (%s)\n", prog.Program, float64(prog.Bytes)/(1<<20),
			len(prog.Modules), countAndName(prog.Overlays, "of an overlay"), countAndName(prog.Clouds, "of cloud SDKs"), prog.Role)
	}
	fmt.Fprintln(w, "\nSTEPS")
	for i, s := range r.Steps {
		gates := 0
		for _, a := range s.Actions {
			gates += len(a.Gates)
		}
		fmt.Fprintf(w, "  %2d  %5.1f s  %8s  %s\n", i+1, s.Took.Seconds(), console.Count(gates, "gate", "gates"), s.Title)
	}
	if r.Dir != "" {
		fmt.Fprintf(w, "\nlogs, configurations and every sample: %s\n", r.Dir)
	}
}

// writeWorkers writes what was measured on each worker and path.
func writeWorkers(out io.Writer, r report.Rehearsal) {
	fmt.Fprintln(out, "\nWORKERS")
	var table strings.Builder
	tab := tabwriter.NewWriter(&table, 0, 8, 2, ' ', 0)
	fmt.Fprintln(tab, "  worker\tpath\tsent\tfailed\tlongest gap\tgossip")
	for _, w := range r.PerNode {
		name, gossip := w.Name, gossipLeft(w)
		for _, f := range w.Paths {
			fmt.Fprintf(tab, "  %s\t%s\t%d\t%d\t%s\t%s\n", name, f.Path, f.Sent, f.Failed, gap(f.Longest), gossip)
			name, gossip = "", ""
		}
	}
	tab.Flush()
	// Trailing blanks would wrap onto a line of their own on a narrow terminal.
	for line := range strings.Lines(table.String()) {
		fmt.Fprintln(out, strings.TrimRight(line, " \n"))
	}
}

func gap(d time.Duration) string {
	if d == 0 {
		return "none"
	}
	return milliseconds(d)
}

// gossipLeft says what still gossips on a worker; -o json has processes and ports.
func gossipLeft(w report.Worker) string {
	switch g := w.GossipAfter; {
	case g.Any():
		return console.Count(len(g.Processes), "process", "processes") + ", " + console.Count(len(g.Ports), "port", "ports")
	case w.GossipBefore.Any():
		return "gone"
	}
	return "none"
}

// countAndName counts modules, and names one that is alone; -o json names all.
func countAndName(list []string, what string) string {
	switch len(list) {
	case 0:
		return "none " + what
	case 1:
		return fmt.Sprintf("1 %s (%s)", what, list[0])
	default:
		return fmt.Sprintf("%d %s", len(list), what)
	}
}
