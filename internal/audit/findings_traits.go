package audit

// traits say how the findings of a rule are treated beyond their severity.
type traits int

const (
	// actBeforeStart findings are shown before a migration starts, even if they do not block it.
	actBeforeStart traits = 1 << iota
	// riskToNodes findings say that a node lacks the API, or may lack it when new or after a reboot.
	riskToNodes
	// unappliedByRun findings are expected during a run, which edits the spec in one step and applies it in others.
	unappliedByRun
	// causedByRoll findings are expected during a run, which launches additional nodes and cordons those that it drains.
	causedByRoll
	// brokenNodes findings say that nodes do not work today, so that the cluster is ready for no release of kOps.
	brokenNodes
	// partOfMigration findings are about what every migration does. The plan has them, and no list of warnings.
	partOfMigration
	// aboutPods findings say what a migration may do to the operator's pods.
	aboutPods
	// aboutOneWorkload findings have a workload as their subject, and are shown together in a table.
	aboutOneWorkload
	// numerous findings may be there once for each application, so screens show only the first.
	numerous
)

// IsAboutPods reports whether the finding says what a migration may do to the operator's pods. Its observation is a whole sentence.
func (f Finding) IsAboutPods() bool { return f.has(aboutPods) }

// has reports whether the finding's rule has any of some traits.
func (f Finding) has(t traits) bool {
	rule, _ := RuleOf(f.ID)
	return rule.traits&t != 0
}
