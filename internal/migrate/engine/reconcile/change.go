package reconcile

import (
	"context"

	"github.com/muster-dev/muster/internal/migrate/plan"
)

// ChangeLister is an [Executor] that can name the resources of a step for a dry run.
type ChangeLister interface {
	// Changes returns the resources that a step will change once the steps before it have run, which
	// [Executor.Actions] cannot tell. It leaves out the cluster's spec and the instances that are replaced,
	// which follow from the plan. It changes nothing.
	Changes(ctx context.Context, s plan.Planned) ([]Change, error)
}

// CommandLister is an [Executor] that knows a step's commands better than the plan does.
type CommandLister interface {
	// Commands returns the commands that a step will run, or that the operator has to; nil leaves that to the plan.
	Commands(s plan.Planned) []string
}

// Change is a change to one cloud resource or Kubernetes object.
type Change struct {
	Verb Verb `json:"verb"`
	// Kind is a singular noun: "launch template", "IAM role", "Deployment".
	Kind string `json:"kind"`
	// Name is what the cloud's console or kubectl shows.
	Name string `json:"name"`
	// Detail says what changes, in a few words: "versions 1 to 3", "TCP 3988 from workers". It may be empty.
	Detail string `json:"detail,omitempty"`
}

// Verb is what a [Change] does to its resource.
type Verb string

// The values of [Change.Verb].
const (
	Create Verb = "create"
	Update Verb = "update"
	Delete Verb = "delete"
)
