package arch

import (
	"go/build/constraint"
	"io/fs"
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

// A test with a mistyped tag would never run, and nothing else would notice.
func TestEveryBuildTagIsOneThatMakeSets(t *testing.T) {
	known := strings.Fields("bench binaries e2e full kops matrix race_sample record  race unix linux darwin windows dragonfly freebsd netbsd openbsd")
	goFiles(t, func(path, source string) {
		line, _, _ := strings.Cut(source, "\n")
		for _, tag := range regexp.MustCompile(`\w+`).FindAllString(strings.TrimPrefix(line, "//go:build"), -1) {
			if constraint.IsGoBuild(line) && !slices.Contains(known, tag) {
				t.Errorf("%s has the build tag %s; see mk/tiers.mk", path, tag)
			}
		}
	})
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
