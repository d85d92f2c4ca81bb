package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/show/tested"
)

// This file has the passages about the commit that README installs.

const installCommand = "go install github.com/muster-dev/muster/cmd/muster@"

// describeInstall returns README's instruction, with a line that can be pasted.
func describeInstall(s sources) string {
	const (
		tests   = "[tests for a release](docs/tested.md)"
		version = "`muster version` prints the commit for your change request.\n\n    " + installCommand
	)
	r := s.recommended

	if r.Commit == "" {
		return "No commit has yet passed all " + tests + ". With Go 1.27 or later, this line installs the newest.\n" + version + "main\n"
	}

	text := "With Go 1.27 or later, install the newest commit on whose code all " + tests + " have passed.\n" + version + r.Commit + "\n"
	if len(r.NotRepeated) > 0 {
		text = "With Go 1.27 or later, install this commit. " + version + r.Commit + "\n\n" +
			fmt.Sprintf("Of the %d %s, these passed before its last fixes and were not repeated:\n%s.\n",
				len(r.Passed)+len(r.NotRepeated), tests, s.countByNodes(r.NotRepeated))
	}

	if failed := s.failedTests(); len(failed) > 0 {
		text += fmt.Sprintf("\n**In later runs, %s failed.**\n", humanize.Count(len(failed), "test"))
	}

	return text
}

// countByNodes returns a phrase such as "24 tests with fake nodes, and 1 test with real nodes".
func (s sources) countByNodes(tests []string) string {
	counts := map[string]int{}
	for _, name := range tests {
		counts[s.results.Find(name).Nodes]++
	}

	var phrases []string
	for _, nodes := range []string{tested.FakeNodes, tested.RealNodes} {
		if counts[nodes] > 0 {
			phrases = append(phrases, humanize.Count(counts[nodes], "test")+" with "+nodes+" nodes")
		}
	}

	return strings.Join(phrases, ", and ")
}

// failedTests returns the tests of a release whose latest run has failed.
func (s sources) failedTests() (names []string) {
	for _, t := range releaseTests() {
		if s.results.Find(t.name).FailedSince != "" {
			names = append(names, t.name)
		}
	}
	return names
}

// describeCommit says which code the tables of docs/tested.md are about.
func describeCommit(s sources) string {
	r := s.recommended
	if r.Commit == "" {
		return "**No commit has yet passed all of these tests.** The results below are from several versions of Muster's code.\n"
	}

	return fmt.Sprintf("The results are for commit `%s` of %s, which [README](../README.md#install) installs.\n", r.Commit, r.Date)
}

// describeResult returns a test's cell in those tables.
func (s sources) describeResult(test string) string {
	latest, r := s.results.Find(test), s.recommended

	result := "not run"
	switch {
	case latest.FailedSince != "" && (r.Commit == "" || latest.Passed == ""):
		return "**failed**"
	case r.Commit == "" && latest.Passed != "", slices.Contains(r.Passed, test):
		result = "passed"
	case slices.Contains(r.NotRepeated, test):
		result = "passed before the last fixes"
	case latest.Passed != "": // the test is newer than the commit
		result = "passed on a later commit"
	}

	if latest.FailedSince != "" {
		result += "; **failed** in a later run"
	}

	return result
}
