package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
)

// programs are the released programs, as the scenarios run them.
var programs = []string{"bin/muster", "bin/muster-agent", "bin/muster-peer"}

// A suite runs scenarios in the repository that is the working directory.
type suite struct {
	release bool // see the package's comment
	out     io.Writer
}

// A build is what the scenarios test.
type build struct {
	commit   string // empty if results are not recorded
	product  string // the digest of the product code
	programs string // the digest of [programs]
}

// run runs scenarios, also after one has failed, and ends with a summary.
func (s suite) run(ctx context.Context, scenarios []string) (passed bool, err error) {
	if len(scenarios) == 0 {
		return false, fmt.Errorf("no scenario is selected; %s lists their names", tableFile)
	}
	known, err := readTable()
	if err != nil {
		return false, err
	}
	b, err := s.identifyBuild(ctx)
	if err != nil {
		return false, err
	}
	var summary, figures []string
	defer func() { fmt.Fprint(s.out, strings.Join(append(summary, figures...), "")) }()
	passed = true
	for _, name := range scenarios {
		if r := known.find(name); s.release && r.isProven(b.product) {
			summary = append(summary, fmt.Sprintf("suite: %s has already passed on this product code, at %s in %s\n", name, r.commit, r.took))
			continue
		}
		o, err := runScenario(ctx, name, s.out)
		if err != nil {
			return false, err
		}
		verdict := "passed"
		if !o.passed {
			passed, verdict = false, "FAILED"
		}
		summary = append(summary, fmt.Sprintf("suite: %s %s in %v; see %s\n", name, verdict, o.took, o.log))
		figures = append(figures, o.line+"\n")
		if err := b.record(ctx, name, o); err != nil {
			return false, fmt.Errorf("record the result of %s: %w", name, err)
		}
	}
	return passed, nil
}

// identifyBuild finds out which commit the programs were built from. make has built them right before.
func (s suite) identifyBuild(ctx context.Context) (b build, err error) {
	p, err := readProduct(ctx)
	if err != nil {
		return build{}, err
	}
	b.product = p.digest
	if b.programs, err = digestFiles(programs); err != nil {
		return build{}, err
	}
	switch b.commit, err = p.commit(ctx); {
	case err == nil:
		fmt.Fprintf(s.out, "suite: the commit is %s, and its product code is %s\n", b.commit, b.product)
	case s.release:
		return build{}, err
	default:
		fmt.Fprintf(s.out, "suite: results are not recorded: %v\n", err)
	}
	return b, nil
}

// record writes an outcome into the table.
func (b build) record(ctx context.Context, scenario string, o outcome) error {
	if b.commit == "" {
		return nil
	}
	if err := b.checkUnchanged(ctx); err != nil {
		return err
	}
	today := time.Now().UTC().Format(time.DateOnly)
	return updateRow(scenario, func(r *row) {
		if o.passed {
			*r = row{scenario, today, b.commit, b.product, o.took.String(), none}
		} else {
			r.failedSince = today + " " + b.commit
		}
	})
}

// checkUnchanged returns an error if the programs were built again from other product code. An edit alone does not reach a
// scenario, and a build after a commit of tests or docs changes only the version that the programs report.
func (b build) checkUnchanged(ctx context.Context) error {
	if digest, err := digestFiles(programs); err != nil || digest == b.programs {
		return err
	}
	if p, err := readProduct(ctx); err != nil || p.digest == b.product {
		return err
	}
	return errors.New("the programs in bin were built again from other product code while it ran")
}
