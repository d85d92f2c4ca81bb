// Package labrun connects a run to a lab, the simulated cluster that muster lab up starts.
package labrun

import (
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/rehearse/labctl"
	"github.com/muster-dev/muster/internal/rehearse/labexec"
)

// Open returns the lab in dir, or nil if dir is empty and the cluster is a real one. It refuses a plan that was made for
// the other.
func Open(dir string, file plan.File) (*runner.Lab, error) {
	switch via := file.Problem.Via; {
	case via != plan.Lab && dir == "":
		return nil, nil
	case via != plan.Lab:
		return nil, console.Usagef("the plan was made with --via %s, not for a lab; leave out --dir", via)
	case dir == "":
		return nil, console.Usagef("the plan is for a lab; pass the lab's directory with --dir DIR")
	}
	lab := labctl.Client{Dir: dir}
	executor, err := labexec.New(lab, file)
	if err != nil {
		return nil, console.UsageError{Err: err}
	}
	return &runner.Lab{Executor: executor, ProbeSources: []probe.ProbeSource{labexec.Workers{Lab: lab}}}, nil
}
