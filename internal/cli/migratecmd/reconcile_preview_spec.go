package migratecmd

import (
	"context"
	"fmt"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/specchange"
)

// addSpecDiffs sets the SpecDiff of each step that edits the spec. It skips labs (simulated clusters): they store none.
func addSpecDiffs(ctx context.Context, p *reconcile.Preview, cfg reconcile.Config) error {
	if cfg.Plan.Problem.Via == plan.Lab || len(p.Steps) == 0 {
		return nil
	}

	now, err := readCurrentSpec(ctx, cfg.Store, p.Cluster)
	if err != nil {
		return err
	}

	for i, s := range p.Steps {
		changes, err := specchange.OfStep(cfg.Plan.Problem, s.ID, now)
		if err != nil {
			return err
		}
		p.Steps[i].SpecDiff = specDiff(changes, now.Spec)
	}

	return nil
}

// specDiff returns changes as the lines of a diff. It has no lines of context, which could show a secret, and names list
// entries without their contents.
func specDiff(changes specchange.Changes, now *cluster.Cluster) (lines []string) {
	values := fieldValues(now)
	for _, o := range changes.Objects {
		object := "~ spec of the cluster"
		if o.Group != "" {
			object = "~ spec of instance group " + o.Group
		}

		var diff []string
		for _, f := range o.Set {
			old := values[f.Path]
			if old != "" && old != f.Value {
				diff = append(diff, fmt.Sprintf("  - %s: %s", f.Path, old))
			}

			if f.Value == nil {
				diff = append(diff, "  - "+f.Path)
			} else if old != f.Value {
				diff = append(diff, fmt.Sprintf("  + %s: %v", f.Path, f.Value))
			}
		}

		for _, it := range o.Delete {
			diff = append(diff, fmt.Sprintf("  - spec.%s: %s", it.List, it))
		}

		for _, it := range o.Append {
			diff = append(diff, fmt.Sprintf("  + spec.%s: %s", it.List, it))
		}

		for _, e := range o.Remove {
			diff = append(diff, fmt.Sprintf("  - spec.%s: the entry %s", e.List, e.Name))
		}

		for _, e := range o.Add {
			diff = append(diff, fmt.Sprintf("  + spec.%s: the entry %s", e.List, e.Name))
		}

		if len(diff) > 0 {
			lines = append(append(lines, object), diff...)
		}
	}

	for _, text := range changes.Pending {
		lines = append(lines, "~ spec: "+text)
	}

	return lines
}

// fieldValues returns the current values of the fields that steps set.
func fieldValues(c *cluster.Cluster) map[string]string {
	values := map[string]string{"spec.topology.dns.type": string(c.DNSType)}
	if lb := c.API.LoadBalancer; lb != nil {
		values["spec.api.loadBalancer.type"], values["spec.api.loadBalancer.class"] = string(lb.Type), string(lb.Class)
	}
	return values
}
