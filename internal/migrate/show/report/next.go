package report

import (
	"fmt"
	"strings"

	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/page"
	"github.com/muster-dev/muster/internal/migrate/show/status"
)

// viewOf returns the status of an unfinished run, with commands that work on any machine; nil if the run is over.
func (m Migration) viewOf(r runstate.Record, l lock.State) (*status.View, error) {
	st, err := r.Status(l)
	if err != nil || m.State.Final() {
		return nil, err
	}

	reader := status.Reader{Commands: runstate.Commands{Target: m.shell(), Short: true, Run: m.Run}, Kubectl: m.shell()}
	reader.Kubectl.Context = m.Cluster // as kOps names a context

	return new(status.Run{Reader: reader, Record: r, Status: st}.View(m.RunState)), nil
}

// describeNext returns the advice and the commands of muster status; empty if the run is over.
func (m Migration) describeNext() string {
	if m.View == nil {
		return ""
	}
	v := *m.View
	v.NoAges = m.NoAges

	var paragraphs []string
	if v.HasUnwatchedOutage(v.RunState) {
		paragraphs = append(paragraphs, "No process follows the API's outage, so it may have ended. First ask the cloud: "+v.Commands.Status().String())
	}

	for _, text := range []string{v.Stop.String(), v.Workloads().String(), v.OutageRows().String(), v.Suggestions().String()} {
		if text != "" {
			paragraphs = append(paragraphs, text)
		}
	}

	return strings.Join(paragraphs, "\n\n")
}

func (m Migration) writeNext(b *strings.Builder) {
	if next := m.describeNext(); next != "" {
		fmt.Fprintf(b, "\nWHAT TO DO NEXT\n%s\n", next)
	}
}

func (m Migration) renderNext(p *page.Page) {
	if next := m.describeNext(); next != "" {
		p.Put("<h2>What to do next</h2>\n<pre>%s</pre>\n", next)
	}
}
