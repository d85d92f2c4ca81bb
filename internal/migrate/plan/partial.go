package plan

import "slices"

// AfterStep returns the states that a step leads to from the given states. A rollback from those also undoes a partly
// applied step that observation cannot detect.
func (p Problem) AfterStep(id StepID, states []State) (after []State, err error) {
	t, err := p.stepByID(id)
	if err != nil {
		return nil, err
	}
	e := &explorer{p: &p}
	for _, s := range states {
		if s = e.runNominal(s, t); !slices.Contains(after, s) {
			after = append(after, s)
		}
	}
	return after, nil
}

// canRestore holds while the original launch template versions exist. After an apply that failed early they are still the
// current ones.
var canRestore = condition{"the previous launch template versions still exist", func(p *Problem, s State) bool {
	return s.OldTemplateVersionsExist || !p.keepsVersions() ||
		(p.Via == Terraform || s.ClassUnapplied) && s.WorkerTemplates == p.restoreTarget().WorkerTemplates && controlPlaneRestored(p.restoreTarget(), s)
}}
