package arch

import (
	"go/build/constraint"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// goFiles calls visit with each Go file outside testdata.
func goFiles(t *testing.T, visit func(path, source string)) {
	t.Helper()
	for _, top := range []string{"cmd", "internal", "packaging", "test"} {
		err := fs.WalkDir(repository, top, func(path string, _ fs.DirEntry, err error) error {
			if strings.HasSuffix(path, "/testdata") {
				return fs.SkipDir
			}
			if strings.HasSuffix(path, ".go") {
				visit(path, textOf(t, path))
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func makeRules(t *testing.T) string {
	t.Helper()
	files, _ := fs.Glob(repository, "mk/*.mk")
	rules := textOf(t, "Makefile")
	for _, file := range files {
		rules += textOf(t, file)
	}
	return rules
}

// A test with a mistyped tag would never run, and nothing else would notice.
func TestEveryBuildTagOfATestIsRunAndLinted(t *testing.T) {
	notTiers := strings.Fields("race demo unix linux darwin windows dragonfly freebsd netbsd openbsd")
	tags := map[string]string{} // each with a file that has it
	goFiles(t, func(path, source string) {
		line, _, _ := strings.Cut(source, "\n")
		if !strings.HasSuffix(path, "_test.go") || !constraint.IsGoBuild(line) {
			return
		}
		for _, tag := range regexp.MustCompile(`\w+`).FindAllString(strings.TrimPrefix(line, "//go:build"), -1) {
			if !slices.Contains(notTiers, tag) {
				tags[tag] = path
			}
		}
	})
	if len(tags) == 0 {
		t.Fatal("no test has the tag of a tier")
	}
	rules, linter := makeRules(t), textOf(t, ".golangci.yml")
	for _, tag := range slices.Sorted(maps.Keys(tags)) {
		if !regexp.MustCompile(`(-tags? |MIGRATE,)` + tag + `\b`).MatchString(rules) {
			t.Errorf("%s: no make target runs the tag %s", tags[tag], tag)
		}
		if !strings.Contains(linter, "\n    - "+tag+"\n") {
			t.Errorf("%s: build-tags in .golangci.yml lacks %s", tags[tag], tag)
		}
	}
}

func TestWorkflowsRunEveryTier(t *testing.T) {
	rules := makeRules(t)
	nightly := map[string]bool{}
	for _, m := range regexp.MustCompile(`(?m)^ +- (test-[a-z0-9-]+)`).FindAllStringSubmatch(textOf(t, ".github/workflows/nightly.yml"), -1) {
		if nightly[m[1]] = true; !strings.Contains(rules, "\n"+m[1]+":") {
			t.Errorf("the nightly workflow calls make %s, which does not exist", m[1])
		}
	}
	// A target without a recipe only groups others.
	for _, m := range regexp.MustCompile(`(?m)^(test-[a-z0-9-]+):.*\n\t`).FindAllStringSubmatch(rules, -1) {
		if !nightly[m[1]] {
			t.Errorf("the nightly workflow does not call make %s", m[1])
		}
	}
}

func TestOnlyFixtureMissingSkips(t *testing.T) {
	skips := regexp.MustCompile(`\.Skip(f|Now)?\(|MUSTER_REQUIRE_ALL`)
	exempt := []string{"internal/testing/fixture/fixture.go", "test/arch/tiers_test.go"}
	goFiles(t, func(path, source string) {
		if found := skips.FindString(source); found != "" && strings.Contains(source, `"testing"`) && !slices.Contains(exempt, path) {
			t.Errorf("%s has %s; call fixture.Missing, which fails in CI", path, found)
		}
	})
}
