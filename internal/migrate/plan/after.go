package plan

// After returns the state that a step leads to if nothing else happens, kOps's side effects included.
func (p Problem) After(id StepID, s State) (State, error) {
	t, err := p.stepByID(id)
	if err != nil {
		return s, err
	}
	return (&explorer{p: &p}).runNominal(s, t), nil
}
