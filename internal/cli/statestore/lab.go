package statestore

import (
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/probe"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/rehearse/labctl"
	"github.com/muster-dev/muster/internal/rehearse/labexec"
)

// Lab returns the lab in which a plan runs, or nil if the target is a cluster in a state store. It refuses a plan that was made for
// the other.
func (f *RunTarget) Lab(file plan.File) (*runner.Lab, error) {
	switch via := file.Problem.Via; {
	case via != plan.Lab && f.Dir == "":
		return nil, nil
	case via != plan.Lab:
		return nil, console.Usagef("the plan was made with --via %s, not for a lab; leave out --dir", via)
	case f.Dir == "":
		return nil, console.Usagef("the plan is for a lab; pass the lab's directory with --dir DIR")
	}
	lab := labctl.Client{Dir: f.Dir}
	executor, err := labexec.New(lab, file)
	if err != nil {
		return nil, console.UsageError{Err: err}
	}
	return &runner.Lab{Executor: executor, ProbeSources: []probe.ProbeSource{labexec.Workers{Lab: lab}}}, nil
}
