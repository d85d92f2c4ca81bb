package audit

const addonIsStuck = "MU754"

// A StuckAddon is an add-on that kOps has not applied, or cannot apply after the migration's update.
type StuckAddon struct {
	Name string
	// Text names the add-on and the cause, and Fix says what to do.
	Text, Fix string
	// Blocks means that a run would wait for the add-on in vain.
	Blocks bool
}

func reportStuckAddons(in Input, r *Report) {
	for _, addon := range in.Inspection.Previews.StuckAddons {
		f := r.addFinding(addonIsStuck, addon.Name, "%s", addon.Text)
		f.Next = addon.Fix
		if addon.Blocks {
			f.Blocks, f.Severity = in.stageOfNextUpdate(), High
		}
	}
}
