package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/migrate/show/tested"
)

const (
	stampFile          = "internal/migrate/show/tested/stamp.txt"
	recommendationFile = "test/suite/recommended.json"
)

// A recommendation is the commit that README installs. It is zero until a commit qualifies. Later results replace the rows of
// results.tsv, so it has its own list of tests.
type recommendation struct {
	Commit string `json:"commit,omitempty"`
	Date   string `json:"date,omitempty"`
	// Passed are the tests of a release that have passed on the commit's product code, and NotRepeated those that have passed before a fix.
	Passed      []string `json:"passed,omitempty"`
	NotRepeated []string `json:"notRepeated,omitempty"`
}

func readRecommendation() (r recommendation, err error) {
	data, err := os.ReadFile(recommendationFile)
	if err != nil {
		return r, err
	}
	if err := json.Unmarshal(data, &r); err != nil {
		return r, fmt.Errorf("%s: %w", recommendationFile, err)
	}

	return r, nil
}

func (r recommendation) write() error {
	data, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return replaceFile(recommendationFile, string(data)+"\n")
}

// recommend sorts the tests of a release by whether they have passed on some product code. It refuses if one has not passed at all,
// and without partial also if one has passed on other code.
func recommend(results tested.Results, product string, partial bool) (r recommendation, refusal error) {
	for _, t := range releaseTests() {
		result := results.Find(t.name)
		switch {
		case isProven(result, product):
			r.Passed = append(r.Passed, t.name)
		case result.IsPassing() && partial:
			r.NotRepeated = append(r.NotRepeated, t.name)
		default:
			return r, errors.New(t.describeMissing(result))
		}
	}
	if len(r.Passed) == 0 {
		return r, errors.New("no test has passed on this product code; run make matrix release-suite")
	}

	return r, nil
}

// commitResults makes two commits: one with the results, and one in which README installs the first. Both have the time of a new
// [tested.Stamp], so that their binaries know which results are of their own code.
func commitResults(ctx context.Context, out io.Writer, partial bool) (committed bool, err error) {
	results, err := readResults()
	if err != nil {
		return false, err
	}
	p, err := readProduct(ctx)
	if err != nil {
		return false, err
	}
	if _, err := p.commit(ctx); err != nil {
		return false, err
	}

	r, refusal := recommend(results, p.digest, partial)
	if refusal != nil {
		fmt.Fprintf(out, "suite: nothing is committed: %v\n", refusal)
		return false, nil
	}

	now := time.Now().UTC()
	if err := replaceFile(stampFile, tested.Stamp{Committed: now, Product: p.digest}.String()); err != nil {
		return false, err
	}
	if r.Commit, err = commitPages(ctx, now, "Record the results of the matrix and the release suite"); err != nil {
		return false, err
	}

	r.Date = now.Format(time.DateOnly)
	if err := r.write(); err != nil {
		return false, err
	}
	if _, err := commitPages(ctx, now, "Install commit "+r.Commit+" in README"); err != nil {
		return false, err
	}

	fmt.Fprintf(out, "suite: README now installs %s; merge it and the commit after it without rebasing them\n", r.Commit)
	return true, nil
}

// commitPages writes the pages, commits them and their sources with some time, and returns the commit. Other changes stay uncommitted.
func commitPages(ctx context.Context, at time.Time, subject string) (commit string, err error) {
	if err := writePages(); err != nil {
		return "", err
	}

	args := []string{"commit", "--quiet", "--allow-empty", "--message=" + subject, "--", resultsFile, stampFile, recommendationFile}
	for _, p := range passages {
		args = append(args, p.page)
	}

	cmd := exec.CommandContext(ctx, "git", args...)
	cmd.Env = append(cmd.Environ(), "GIT_COMMITTER_DATE="+at.Format(time.RFC3339))
	if text, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("git commit: %w: %s", err, strings.TrimSpace(string(text)))
	}

	head, err := output(ctx, "git", "rev-parse", "--short=12", "HEAD")
	return strings.TrimSpace(head), err
}
