package daemon

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/status"
)

// printReport prints the daemon's problems, then its servers, then its other state. width is the terminal's. At 0, for
// a file or a pipe, no line is wrapped, so that each can be searched for.
func printReport(to io.Writer, r status.Report, now time.Time, width int) {
	var w strings.Builder
	writeReport(&w, r, now, width)
	for line := range strings.Lines(status.EscapeControlChars(w.String())) {
		fmt.Fprint(to, wrap(line, width))
	}
}

// writeReport writes the text of the status command, unescaped and unwrapped. width only decides the tables' layout.
func writeReport(w io.Writer, r status.Report, now time.Time, width int) {
	verdict := "ok"
	if n := len(r.Problems); n > 0 {
		verdict = humanize.Count(n, "problem")
	}
	binary := r.Binary
	if r.Version != "" {
		binary += " " + r.Version
	}
	fmt.Fprintf(w, "%s   %s of %s   %s   up %s   %s\n", r.Node, r.Role, r.Cluster, binary,
		formatAge(time.Duration(r.Uptime)*time.Second), verdict)
	for _, p := range r.Problems {
		fmt.Fprintf(w, "  ! %s\n", p)
	}
	for _, s := range r.Services {
		fmt.Fprintf(w, "\n%s", s.Name)
		if s.Balancer != "" {
			fmt.Fprintf(w, "   local balancer %s", s.Balancer)
		}
		fmt.Fprintln(w)
		printServers(w, s, now, width)
		if s.Resets != nil && s.Resets.Unavailable != "" {
			fmt.Fprintf(w, "  Connections to a server that is down are not reset: %s.\n", s.Resets.Unavailable)
		}
	}
	fmt.Fprintf(w, "\nhosts block   %s\n", r.Hosts)
	if r.AddonsAndLabels != "" {
		fmt.Fprintf(w, "tasks         %s\n", r.AddonsAndLabels)
	}
	if r.Stream != "" {
		fmt.Fprintf(w, "updates from  %s\n", r.Stream)
	}
	if r.Expires != nil {
		fmt.Fprintf(w, "certificate   %s, valid until %s\n", r.Identity, r.Expires.Format(time.DateOnly))
	}
	if o := r.Mesh; o != nil {
		fmt.Fprintf(w, "gossip mesh   %s, %s\n", humanize.Count(len(o.Members), "member"), humanize.Count(o.Records, "record"))
		for _, reason := range slices.Sorted(maps.Keys(o.Dropped)) {
			if count := o.Dropped[reason]; count > 0 {
				fmt.Fprintf(w, "              %s rejected: %s\n", humanize.Count(int(count), "record"), reason)
			}
		}
	}
}

// printServers prints a table of a service's servers. If it is too wide, each reason goes on a line below its server.
func printServers(w io.Writer, s status.ServiceView, now time.Time, width int) {
	if len(s.Known) == 0 {
		return
	}
	var table strings.Builder
	tab := tabwriter.NewWriter(&table, 0, 0, 2, ' ', 0)
	fmt.Fprintln(tab, "  SERVER\tUSE\tHEALTH\tSINCE\tLATENCY\tOPEN\tSOURCE\t")
	reasons := []string{"REASON"}
	for _, e := range s.Known {
		fmt.Fprintf(tab, "  %s\t\n", strings.Join(serverTableRow(s, e, now), "\t"))
		reasons = append(reasons, cmp.Or(e.Reason, "-"))
	}
	_ = tab.Flush() // a strings.Builder does not fail
	rows := strings.Split(table.String(), "\n")
	fits := width == 0 || !slices.ContainsFunc(reasons, func(reason string) bool { return displayWidth(rows[0]+reason) > width })
	for i, reason := range reasons {
		switch row := strings.TrimRight(rows[i], " "); {
		case fits:
			fmt.Fprintln(w, rows[i]+reason)
		case i == 0 || reason == "-":
			fmt.Fprintln(w, row)
		default:
			fmt.Fprintf(w, "%s\n    %s\n", row, reason)
		}
	}
}

func serverTableRow(s status.ServiceView, e status.Server, now time.Time) []string {
	use, since, latency, open := "standby", "-", "-", "-"
	if slices.ContainsFunc(s.Serving, func(o endpoint.Endpoint) bool { return o.Addr == e.Addr }) {
		use = "serving"
	}
	if e.Since != nil {
		since = formatAge(now.Sub(*e.Since))
	}
	if e.RTT > 0 {
		latency = fmt.Sprintf("%.1f ms", e.RTT*1000) // often below the millisecond that humanize.Duration resolves
	}
	if s.Balancer != "" {
		open = humanize.Thousands(e.Connections)
	}
	return []string{e.Addr.String(), use, e.Health.String(), since, latency, open, joinSourceNames(e.Sources)}
}

func formatAge(d time.Duration) string {
	if d < time.Second {
		return "0 s"
	}
	return humanize.Duration(d.Truncate(time.Second))
}

// wrap breaks a line between words so that it fits width, if that is not 0. Further lines are indented.
func wrap(line string, width int) string {
	if width == 0 {
		return line
	}
	const indent = "    "
	var b strings.Builder
	used := 0
	for word := range strings.SplitAfterSeq(line, " ") {
		if n := displayWidth(strings.TrimSpace(word)); n > 0 && used > len(indent) && used+n > width {
			wrapped := strings.TrimRight(b.String(), " ")
			b.Reset()
			b.WriteString(wrapped + "\n" + indent)
			used = len(indent)
		}
		b.WriteString(word)
		used += displayWidth(word)
	}
	return b.String()
}

func displayWidth(text string) int { return utf8.RuneCountInString(text) }

func joinSourceNames(all []endpoint.Source) string {
	names := make([]string, len(all))
	for i, s := range all {
		names[i] = s.String()
		if s == endpoint.Mesh {
			names[i] = "gossip" // JSON keeps the released name
		}
	}
	return strings.Join(names, ", ")
}
