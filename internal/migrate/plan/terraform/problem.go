package terraform

import (
	"errors"
	"fmt"
	"strings"

	"github.com/muster-dev/muster/internal/lists"
)

// Problem is a reason not to apply.
type Problem struct {
	Code Code `json:"code"`
	// Address is that of the resource concerned, if it is one.
	Address string `json:"address,omitempty"`
	Message string `json:"message"`
}

// Code is the kind of a [Problem]. Pipelines rely on its text.
type Code string

// What can be wrong with the generated files.
const (
	WrongCluster   Code = "wrong-cluster"
	WrongRelease   Code = "wrong-kops-release"
	WrongDNSMode   Code = "wrong-topology"
	EmptyAddresses Code = "empty-addresses"
	HashMismatch   Code = "hash-mismatch"
	// LosesOldAddress: clients of the Classic Load Balancer would lose the API before the step drop-classic.
	LosesOldAddress Code = "loses-old-address"
)

// What can be wrong with a saved plan.
const (
	NotYet      Code = "not-yet" // the run has not begun the step
	Errored     Code = "errored"
	Stale       Code = "stale"
	Incomplete  Code = "incomplete"
	LaterStep   Code = "later-step"
	EarlierStep Code = "earlier-step"
	Foreign     Code = "foreign"
	Destroys    Code = "destroys"
	Replaces    Code = "replaces"
	Creates     Code = "creates-existing"
	Shrinks     Code = "shrinks"
	Opens       Code = "opens"
)

func problemf(code Code, resourceAddress, format string, args ...any) Problem {
	return Problem{code, resourceAddress, fmt.Sprintf(format, args...)}
}

func (p Problem) String() string {
	if p.Address == "" {
		return p.Message
	}
	return p.Address + " " + p.Message
}

// summarizeProblems returns the first problems as an error; nil if there are none.
func summarizeProblems(problems []Problem) error {
	if len(problems) == 0 {
		return nil
	}
	const most = 3
	texts := lists.Map(problems[:min(most, len(problems))], Problem.String)
	if more := len(problems) - most; more > 0 {
		texts = append(texts, fmt.Sprintf("and %d more", more))
	}
	return errors.New(strings.Join(texts, "; "))
}
