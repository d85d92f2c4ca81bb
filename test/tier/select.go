package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// A tier is a set of test files, by their build tags.
type tier struct {
	tag  string
	full bool
}

func (t tier) tags() string {
	if t.full {
		return t.tag + ",full"
	}
	return t.tag
}

// selection is what go test has to run for a tier.
type selection struct {
	packages []string
	pattern  string // for -run
	// slow are the tests that are left out because of [slowDirective].
	slow []string
}

// selectTests finds the tests of a tier in some packages, or in all. An empty selection is an error, so that a mistyped
// tag or pattern does not pass.
func selectTests(ctx context.Context, t tier, pattern string, packages []string) (selection, error) {
	if len(packages) == 0 {
		packages = []string{"./..."}
	}
	levels := strings.Split(pattern, "/") // tests, subtests, and so on
	wanted, err := regexp.Compile(levels[0])
	if err != nil {
		return selection{}, fmt.Errorf("-run: %w", err)
	}
	files, err := tierFiles(ctx, t, packages)
	if err != nil {
		return selection{}, err
	}
	s := selection{pattern: pattern}
	var names []string
	for file, pkg := range files {
		tests, slow, err := testsIn(file)
		if err != nil {
			return selection{}, err
		}
		if !t.full && pattern == "" {
			s.slow = append(s.slow, slow...)
		}
		if tests = slices.DeleteFunc(tests, func(name string) bool { return !wanted.MatchString(name) }); len(tests) > 0 {
			names, s.packages = append(names, tests...), append(s.packages, pkg)
		}
	}
	if len(names) == 0 {
		return selection{}, fmt.Errorf("no test in %s has the tags %q and matches %q", strings.Join(packages, " "), t.tags(), levels[0])
	}
	s.packages = slices.Compact(slices.Sorted(slices.Values(s.packages)))
	if t.tag != "" {
		levels[0] = "^(" + strings.Join(slices.Sorted(slices.Values(names)), "|") + ")$"
		s.pattern = "(" + strings.Join(levels, ")/(") + ")" // outside parentheses, | would begin a new pattern
	}
	return s, nil
}

// tierFiles returns the test files that a tier's tag adds, each with the import path of its package.
func tierFiles(ctx context.Context, t tier, packages []string) (map[string]string, error) {
	files, err := testFiles(ctx, t.tags(), packages)
	if err != nil || t.tag == "" {
		return files, err
	}
	untagged, err := testFiles(ctx, tier{full: t.full}.tags(), packages)
	for file := range untagged {
		delete(files, file)
	}
	return files, err
}

// testFiles returns the test files that are compiled with some tags, each with the import path of its package.
func testFiles(ctx context.Context, tags string, packages []string) (map[string]string, error) {
	// -e: without its tag, a package may have no files at all.
	args := []string{"list", "-e", "-find", "-json=Dir,ImportPath,TestGoFiles,XTestGoFiles", "-tags", tags}
	cmd := exec.CommandContext(ctx, "go", append(args, packages...)...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	files := map[string]string{}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var pkg struct {
			Dir, ImportPath           string
			TestGoFiles, XTestGoFiles []string
		}
		if err := decoder.Decode(&pkg); err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		for _, name := range slices.Concat(pkg.TestGoFiles, pkg.XTestGoFiles) {
			files[filepath.Join(pkg.Dir, name)] = pkg.ImportPath
		}
	}
	return files, nil
}

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)($|[^a-z])`)

// slowDirective does for one test what the build tag full does for a file. It is the last line of the test's comment.
const slowDirective = "//tier:full"

// testsIn returns the names of the functions in a file that go test runs, and those of them that have the [slowDirective].
func testsIn(file string) (names, slow []string, _ error) {
	parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution|parser.ParseComments)
	if err != nil {
		return nil, nil, err
	}

	for _, decl := range parsed.Decls {
		f, ok := decl.(*ast.FuncDecl)
		if !ok || f.Recv != nil || f.Name.Name == "TestMain" || !testName.MatchString(f.Name.Name) {
			continue
		}

		names = append(names, f.Name.Name)
		if f.Doc != nil && f.Doc.List[len(f.Doc.List)-1].Text == slowDirective {
			slow = append(slow, f.Name.Name)
		}
	}

	return names, slow, nil
}
