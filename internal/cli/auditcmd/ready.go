package auditcmd

import (
	"fmt"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/kops"
)

// reportReady prints the answer to --ready-for, and returns the error of its exit code.
func reportReady(s console.Streams, r readiness, o auditOptions) error {
	if o.output != "json" {
		printKopsUpgradeReadiness(s, r, o)
	} else if err := console.WriteJSON(s.Out, r); err != nil {
		return err
	}
	if !r.Ready {
		return console.ErrFound
	}
	return nil
}

func printKopsUpgradeReadiness(s console.Streams, r readiness, o auditOptions) {
	switch {
	case r.Ready:
		fmt.Fprintf(s.Out, "Ready for kOps %s.\n", r.Release)
	case r.Plan != "" && r.Release.Has(kops.Hybrid):
		fmt.Fprintf(s.Out, "Not ready for kOps %s: kops update cluster is not safe without a plan.\n", r.Release)
	default:
		fmt.Fprintf(s.Out, "Not ready for kOps %s.\n", r.Release)
	}
	list := func(label string, texts ...string) {
		for _, text := range texts {
			console.PrintAdvice(s.Out, s.Width(), fmt.Sprintf("%-10s", label), text)
		}
	}
	list("blocker", r.Blockers...)
	list("unknown", r.Unknown...)
	list("expect", "DNS mode after the update: "+r.Becomes)
	for _, e := range r.Expect {
		list("expect", e.Text)
	}
	list("unchecked", r.NotChecked...)
	if r.KopsPreview != nil {
		for _, e := range r.KopsPreview.Expectations() {
			list("preview", e.Topic+": "+e.Text)
		}
	}
	printUpgradePath(s.Out, s.Width(), r.UpgradePath)
	if r.Plan != "" {
		fmt.Fprint(s.Out, "\n"+console.Next(o.migrationCommand(r.Plan)))
	}
}
