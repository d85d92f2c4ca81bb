package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/migrate/show/tested"
)

// programs are the released programs, as the tests run them.
var programs = []string{"bin/muster", "bin/muster-agent", "bin/muster-peer"}

// A suite runs tests in the repository that is the working directory.
type suite struct {
	release bool // see the package's comment
	out     io.Writer
}

// A build is what the tests run.
type build struct {
	commit   string // empty if results are not recorded
	product  string // the digest of the product code
	programs string // the digest of [programs]
}

// run runs tests, some at once and also after one has failed, and ends with a summary.
func (s suite) run(ctx context.Context, tests []test, atOnce int) (passed bool, err error) {
	if len(tests) == 0 {
		return false, errors.New("no test is selected; test/e2e/scenarios_test.go and test/matrix/rows.go have their names")
	}
	known, err := readResults()
	if err != nil {
		return false, err
	}
	b, err := s.identifyBuild(ctx)
	if err != nil {
		return false, err
	}
	tests = slices.DeleteFunc(slices.Clone(tests), func(t test) bool {
		r := known.Find(t.name)
		skip := s.release && isProven(r, b.product) && hasPassedWithThisKops(ctx, r)
		if skip {
			fmt.Fprintf(s.out, "suite: %s has already passed on this product code, at %s in %s\n", t.name, r.Commit, r.Duration)
		}
		return skip
	})
	output := s.out
	if atOnce > 1 { // their lines would mix
		output = io.Discard
	}
	var mu sync.Mutex // guards s.out, outcomes and the file of results
	var outcomes []outcome
	began := time.Now()
	running, ctx := errgroup.WithContext(ctx)
	running.SetLimit(atOnce)
	for i, t := range tests {
		running.Go(func() error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			mu.Lock()
			fmt.Fprintf(s.out, "suite: %s begins (%d of %d); its output goes to %s\n", t.name, i+1, len(tests), logDir)
			mu.Unlock()
			o, err := t.run(ctx, output)
			if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			outcomes = append(outcomes, o)
			fmt.Fprintln(s.out, o)
			if err := b.record(ctx, o); err != nil {
				return fmt.Errorf("record the result of %s: %w", t.name, err)
			}
			return nil
		})
	}
	err = running.Wait()
	return s.printSummary(outcomes, time.Since(began)) && err == nil, err
}

// printSummary repeats the failures and the scenarios' figures, and reports whether all tests have passed.
func (s suite) printSummary(outcomes []outcome, took time.Duration) (passed bool) {
	failures := slices.DeleteFunc(slices.Clone(outcomes), func(o outcome) bool { return o.passed })
	fmt.Fprintf(s.out, "suite: %d passed and %d failed in %v\n", len(outcomes)-len(failures), len(failures), took.Round(time.Second))
	for _, o := range failures {
		fmt.Fprintln(s.out, o)
	}
	for _, o := range outcomes {
		if o.figures != "" {
			fmt.Fprintln(s.out, o.figures)
		}
	}
	return len(failures) == 0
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
func (b build) record(ctx context.Context, o outcome) error {
	if b.commit == "" {
		return nil
	}
	if err := b.checkUnchanged(ctx); err != nil {
		return err
	}
	version, err := migratingKops(ctx, o.cluster)
	if err != nil {
		return err
	}

	today := time.Now().UTC().Format(time.DateOnly)
	return updateResult(o.name, func(r *tested.Result) {
		if o.passed {
			*r = tested.Result{Test: o.name, Passed: today, Commit: b.commit, Product: b.product, Duration: o.took.String(), Kops: version, Cluster: o.cluster}
		} else {
			r.FailedSince = today + " " + b.commit + " with kOps " + version
			r.Cluster = cmp.Or(r.Cluster, o.cluster) // so that a cluster like it is told of the failure
		}
		r.Nodes = o.nodes
	})
}

// checkUnchanged returns an error if the programs were built again from other product code. An edit alone does not reach a
// test, and a build after a commit of tests or docs changes only the version that the programs report.
func (b build) checkUnchanged(ctx context.Context) error {
	if digest, err := digestFiles(programs); err != nil || digest == b.programs {
		return err
	}
	if p, err := readProduct(ctx); err != nil || p.digest == b.product {
		return err
	}
	return errors.New("the programs in bin were built again from other product code while it ran")
}
