package main

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// result counts the tests of a run. A subtest counts only if it was skipped, since its parent passes without it.
type result struct {
	passed, failed int
	skipped        map[string]int // by reason
	repeated       map[string]int // commands, by test and reason
}

// readResult reads the output of go test -json.
func readResult(events io.Reader) (result, error) {
	type test struct{ Package, Test string }
	r := result{skipped: map[string]int{}, repeated: map[string]int{}}
	reasons := map[test]string{}
	for decoder := json.NewDecoder(events); decoder.More(); {
		var e struct {
			test
			Action, Output string
		}
		if err := decoder.Decode(&e); err != nil {
			return result{}, err
		}
		_, reason, isReason := strings.Cut(e.Output, "SKIPPED: ")   // as fixture.Missing writes it
		_, why, isRepetition := strings.Cut(e.Output, "REPEATED: ") // as fixture.Repeating writes it
		switch {
		case e.Test == "":
		case isRepetition:
			r.repeated[e.Test+": "+strings.TrimSpace(why)]++
		case isReason:
			reasons[e.test] = strings.TrimSpace(reason)
		case e.Action == "skip":
			r.skipped[reasons[e.test]]++
		case strings.Contains(e.Test, "/"):
		case e.Action == "pass":
			r.passed++
		case e.Action == "fail":
			r.failed++
		}
	}
	return r, nil
}

// summary lists each reason for skipping once, and the tests that repeated commands. Its last line has the verdict, and what was
// not tested. The verdict is the caller's, since a run also fails by a package that does not compile.
func (r result) summary(passed bool, except string) string {
	var b strings.Builder
	skipped, repeated := 0, 0
	for _, test := range slices.Sorted(maps.Keys(r.repeated)) {
		fmt.Fprintf(&b, "REPEATED %2d: %s\n", r.repeated[test], test)
		repeated += r.repeated[test]
	}
	for _, reason := range slices.Sorted(maps.Keys(r.skipped)) {
		fmt.Fprintf(&b, "SKIPPED %3d: %s\n", r.skipped[reason], reason)
		skipped += r.skipped[reason]
	}
	var untested []string
	if skipped > 0 {
		untested = append(untested, fmt.Sprintf("%d skipped for the reasons above", skipped))
	}
	if except != "" {
		untested = append(untested, except)
	}
	verdict := "PASS"
	if !passed {
		verdict = "FAIL"
	}
	fmt.Fprintf(&b, "%s: %d tests passed, %d failed.", verdict, r.passed, r.failed)
	if repeated > 0 {
		fmt.Fprintf(&b, " Commands repeated after a stop: %d.", repeated)
	}
	if len(untested) > 0 {
		fmt.Fprintf(&b, " Not tested: %s.", strings.Join(untested, "; "))
	}
	return b.String() + "\n"
}
