package status

// Headline returns one line for a list of runs: why the API is down, or else the step and the reason of the state.
func (v View) Headline() string {
	if v.Outage != nil {
		return v.Outage.Headline()
	}

	state := v.RunState
	if reasons := v.Reasons(); len(reasons) > 0 {
		state.Reason = reasons[0]
	}

	return state.Detail()
}
