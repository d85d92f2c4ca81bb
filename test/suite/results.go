package main

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/muster-dev/muster/internal/migrate/show/tested"
	"github.com/muster-dev/muster/test/e2e"
	"github.com/muster-dev/muster/test/matrix"
)

const resultsFile = "internal/migrate/show/tested/results.tsv"

func readResults() (tested.Results, error) {
	data, err := os.ReadFile(resultsFile)
	if err != nil {
		return nil, err
	}
	results, err := tested.Parse(string(data))
	if err != nil {
		return nil, fmt.Errorf("%s:%w", resultsFile, err)
	}
	return results, nil
}

// updateResult changes or adds the result of a test. It reads the file again, since someone may have edited it during the test.
func updateResult(test string, change func(*tested.Result)) error {
	results, err := readResults()
	if err != nil {
		return err
	}
	updated := results.Find(test)
	change(&updated)
	results = append(results.Without(test), updated)
	if err := replaceFile(resultsFile, results.String()); err != nil {
		return err
	}
	return writePages()
}

func replaceFile(name, text string) error {
	partial := name + ".partial"
	if err := os.WriteFile(partial, []byte(text), 0o644); err != nil {
		return err
	}
	return os.Rename(partial, name)
}

// isProven reports whether a test's latest run has passed, on the product code with a digest.
func isProven(r tested.Result, digest string) bool { return r.IsPassing() && r.Product == digest }

// A releaseTest has to pass before a release. target is the target of make that runs it.
type releaseTest struct{ name, target string }

func releaseTests() (all []releaseTest) {
	for _, r := range matrix.Rows {
		all = append(all, releaseTest{r.Name, "matrix"})
	}
	for _, s := range e2e.ReleaseSuite {
		all = append(all, releaseTest{s.Name, "release-suite"})
	}
	return all
}

// describeMissing says why the test's result proves nothing of this product code, and what to do.
func (t releaseTest) describeMissing(r tested.Result) string {
	why := "has last passed on other product code, at " + r.Commit
	if r.FailedSince != "" {
		why = "has failed on " + r.FailedSince
	} else if r.Passed == "" {
		why = "has no recorded pass"
	}

	return fmt.Sprintf("%s %s; run make %s", t.name, why, t.target)
}

// checkRelease reports whether every row of the matrix and every scenario of the release suite is proven on the product code of the working
// directory. It prints a line for each that is not.
func checkRelease(ctx context.Context, out io.Writer) (proven bool, err error) {
	results, err := readResults()
	if err != nil {
		return false, err
	}
	p, err := readProduct(ctx)
	if err != nil {
		return false, err
	}
	proven = true
	for _, t := range releaseTests() {
		if r := results.Find(t.name); !isProven(r, p.digest) {
			fmt.Fprintln(out, "suite:", t.describeMissing(r))
			proven = false
		}
	}

	if proven {
		fmt.Fprintf(out, "suite: the matrix and the release suite have passed on the product code %s\n", p.digest)
	}
	return proven, nil
}
