package auditcmd

import (
	"fmt"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
)

// reportReady prints the answer to --ready-for, and returns the error of its exit code.
func reportReady(s console.Streams, r readiness, o auditOptions) error {
	if o.output != "json" {
		printReadiness(s, r, o)
	} else if err := console.WriteJSONUnescaped(s.Out, r); err != nil {
		return err
	}
	if !r.Ready {
		return console.ErrFound
	}
	return nil
}

func printReadiness(s console.Streams, r readiness, o auditOptions) {
	answer := "no"
	switch {
	case r.Ready:
		answer = "yes"
	case r.Plan != "" && r.Release == cluster.Release136:
		answer = "not by a plain update"
	}
	fmt.Fprintf(s.Out, "ready for kOps %s: %s\n", r.Release, answer)
	list := func(label string, texts ...string) {
		for _, text := range texts {
			console.PrintAdvice(s.Out, s.Width(), fmt.Sprintf("%-10s", label), text)
		}
	}
	list("becomes", r.Becomes)
	list("blocker", r.InTheWay...)
	list("unknown", r.Unknown...)
	for _, e := range r.Expect {
		list("expect", e.Text)
	}
	list("unchecked", r.NotChecked...)
	for _, row := range r.previewRows() {
		list(row[0], row[1])
	}
	printUpgradePath(s.Out, s.Width(), r.UpgradePath)
	if r.Plan != "" {
		fmt.Fprint(s.Out, "\n"+console.Next(o.planTo(r.Plan)))
	}
}
