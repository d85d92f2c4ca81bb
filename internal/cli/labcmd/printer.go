package labcmd

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/show/live"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/rehearse"
	"github.com/muster-dev/muster/internal/rehearse/lab"
)

// A progressPrinter shows a running rehearsal: on a terminal as a few lines that are redrawn below the permanent ones,
// elsewhere as plain lines. It implements rehearse.Progress.
type progressPrinter struct {
	terminal bool
	verbose  bool
	began    time.Time

	mu     sync.Mutex // guards the fields below
	screen live.Screen
	api    string // what serves the API
	number int
	steps  int
	title  string
	acting string
	pulse  rehearse.ProbeStats
	spark  []int
}

func newProgressPrinter(err io.Writer, verbose bool) *progressPrinter {
	screen := console.Redrawing(err)
	return &progressPrinter{screen: live.Screen{Out: screen}, terminal: live.CanRedraw(screen), verbose: verbose, began: time.Now()}
}

// printLine prints a permanent line. The caller holds mu.
func (p *progressPrinter) printLine(format string, args ...any) {
	if !p.terminal {
		fmt.Fprintf(p.screen.Out, format+"\n", args...)
		return
	}
	p.screen.PrintAbove(fmt.Sprintf(format, args...))
	p.draw()
}

// draw redraws the live lines. The caller holds mu.
func (p *progressPrinter) draw() {
	if !p.terminal || p.number == 0 {
		return
	}
	now := p.pulse
	var paths []string
	for _, path := range []probe.Path{probe.ByName, probe.LoadBalancer, probe.LocalBalancer} {
		if n, probed := now.Working[path]; probed || path == probe.ByName {
			paths = append(paths, fmt.Sprintf("%s %d/%d", path, n, now.Workers))
		}
	}
	// Figures come before free text, which a narrow terminal shortens.
	p.screen.Draw([]string{
		fmt.Sprintf(" step    %d/%d  %s  %s", p.number, p.steps, humanize.Duration(time.Since(p.began).Round(time.Second)), p.title),
		" now     " + p.acting,
		" paths   " + strings.Join(paths, "   "),
		fmt.Sprintf(" probes  %s   %s", describeProbes(now), live.Sparkline(p.spark)),
	})
}

func describeProbes(p rehearse.ProbeStats) string {
	text := fmt.Sprintf("%s sent, %s failed", humanize.Thousands(p.Sent), humanize.Thousands(p.Failed))
	if p.Longest > 0 {
		text += ", longest gap " + humanize.Duration(p.Longest)
	}
	return text
}

// printIntro prints what is about to be simulated.
func (p *progressPrinter) printIntro(cfg rehearse.Config) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.api = "fake API servers"
	if cfg.Kubernetes.IsReal() {
		p.api = cfg.API()
	}
	c, start := cfg.Cluster, cfg.StartMode()
	p.printLine("Simulating the migration of %s on this machine: %s -> %s.", c.Name, start.Display(), cfg.Plan.Problem.To.Display())
	p.printLine("No real cluster is changed.")
	p.printLine("")
	p.printLine("  Source      %s", cfg.File)
	p.printLine("  Cloud       %s, %s", c.Cloud, describeLoadBalancer(c.API.LoadBalancer))
	p.printLine("  Nodes       %s, %s in %s", humanize.Count(c.Size(cluster.RoleControlPlane), "control-plane node"),
		humanize.Count(c.Size(cluster.RoleNode), "worker"), humanize.Count(len(c.GroupsOf(cluster.RoleNode)), "instance group"))
	if _, scale := cfg.ScaleDown(); scale != nil {
		p.printLine("              scaled down to %s", describeScaleDown(scale))
	}
	if start != cluster.None {
		p.printLine("  Gossip      %s", describeGossipProtocol(cfg.Mesh))
	}
}

func describeLoadBalancer(lb *cluster.LoadBalancer) string {
	switch {
	case lb == nil:
		return "no load balancer"
	case lb.Class == "":
		return "with a load balancer"
	}
	return fmt.Sprintf("with a %s Load Balancer", lb.Class)
}

func describeGossipProtocol(o lab.Mesh) string {
	if o == lab.Both {
		return fmt.Sprintf("%s and %s protocols", lab.Weave, lab.KopsMemberlist)
	}
	return string(o) + " protocol"
}

// Started prints the size of the simulated cluster, and remembers the number of steps for the progress lines.
func (p *progressPrinter) Started(layout lab.Layout, steps, processes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.steps = steps
	p.printLine("  Simulation  %s, %d processes on %s, %s", humanize.Count(len(layout.Nodes), "node"), processes, layout.Network, p.api)
	p.printLine("")
}

// Step prints the number and title of the plan step that the rehearsal begins.
func (p *progressPrinter) Step(number int, title string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.number, p.title = number, title
	p.printLine("step %2d/%d  %s", number, p.steps, title)
}

// Acting sets the current action, on node if not empty, for the live display. In verbose mode it also prints it.
func (p *progressPrinter) Acting(node, what string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.acting = strings.TrimPrefix(node+": "+what, ": ")
	if p.verbose {
		p.printLine("            %s", p.acting)
	}
}

// Gate prints the result of a check if it did not pass, or in verbose mode.
func (p *progressPrinter) Gate(node string, g journal.GateResult) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.verbose || g.Verdict != journal.Pass {
		p.printLine("            check %-7s  %s: %s (%s)", g.Verdict, g.Name, g.Reason, humanize.Duration(g.Took))
	}
}

// Note prints a message of the rehearsal as an indented, permanent line.
func (p *progressPrinter) Note(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.printLine("            %s", text)
}

// Repeating resets the live display, and prints why the last attempt was inconclusive and that a new one starts.
func (p *progressPrinter) Repeating(attempt int, why string) {
	p.clearLiveLines()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.began, p.pulse, p.spark = time.Now(), rehearse.ProbeStats{}, nil
	p.printLine("attempt %d was inconclusive: %s", attempt-1, why)
	p.printLine("repeating the rehearsal, attempt %d of %d", attempt, rehearse.MaxAttempts)
}

// plainEvery is how many pulses pass between two lines where nothing can be
// redrawn: ten seconds.
const plainEvery = 20

// Watch updates the live display with the API probes' totals; without a terminal it prints them periodically.
func (p *progressPrinter) Watch(now rehearse.ProbeStats) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.spark = append(p.spark, now.Failed-p.pulse.Failed)
	p.pulse = now
	if len(p.spark) >= plainEvery {
		if !p.terminal {
			p.printLine("            probes so far: %s", describeProbes(now))
			p.spark = p.spark[:0]
		} else {
			p.spark = p.spark[1:]
		}
	}
	p.draw()
}

func (p *progressPrinter) clearLiveLines() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.terminal {
		p.screen.Clear()
	}
	p.number = 0
}
