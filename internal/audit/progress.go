package audit

import "fmt"

// Progress is where an unfinished run of Muster is.
type Progress struct {
	// Step is the number of the step that is running, or that comes next, of Steps.
	Step  int `json:"step"`
	Steps int `json:"steps"`
	// Rollback is true if the steps are those of a rollback or an abort.
	Rollback bool `json:"rollback,omitempty"`
}

// String returns the progress as a sentence.
func (p Progress) String() string {
	what := "A migration"
	if p.Rollback {
		what = "A rollback"
	}
	return fmt.Sprintf("%s is in progress, at step %d of %d.", what, p.Step, p.Steps)
}
