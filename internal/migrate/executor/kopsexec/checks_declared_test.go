package kopsexec_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// failsElsewhere has the checks that no step of this executor has, by the expression that names them, with the test in which each
// fails.
var failsElsewhere = map[string]string{
	`"the API stayed available from " + probe.DescribeSource(v.Name())`: "TestUnannouncedDowntimeStopsTheRun",
	`"the API answers from " + probe.DescribeSource(source)`:            "TestARollbackExcusesOnlyTheGapsOfABrokenSuccessor",
	`"the API is reachable again from " + probe.DescribeSource(source)`: "TestRunStopsIfAnnouncedDowntimeDoesNotEnd",
	`"the step is applied"`: "TestTheGateObservesAgain",
	`"migrated nodes keep api.internal in /etc/hosts after a reboot"`: "TestARunStopsWhereANodeShowsThatThePlanLacksTheBoothook",
}

// A declaredCheck is a place in the source that names a precondition or a gate.
type declaredCheck struct {
	position token.Position
	name     string         // the expression
	pattern  *regexp.Regexp // of its values
}

// declaredChecks finds the checks of runs on real clusters in the source, so that a test notices one that none of its clusters has.
// It leaves out those whose name is only a variable.
func declaredChecks(t *testing.T) (all []declaredCheck) {
	t.Helper()
	files := token.NewFileSet()
	visit := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for n := range ast.Preorder(file) {
			if name := checkName(n); name != nil && patternOf(name) != anyText {
				all = append(all, declaredCheck{files.Position(n.Pos()), types.ExprString(name), regexp.MustCompile("^" + patternOf(name) + "$")})
			}
		}
		return nil
	}
	for _, dir := range []string{"internal/migrate", "internal/cli/migratecmd"} {
		if err := filepath.WalkDir(fixture.Path(dir), visit); err != nil {
			t.Fatal(err)
		}
	}
	for name := range failsElsewhere {
		if !slices.ContainsFunc(all, func(c declaredCheck) bool { return c.name == name }) {
			t.Errorf("failsElsewhere has %s, which is not found in the source", name)
		}
	}
	return all
}

// checkName returns the expression that names the check which n declares; nil if it declares none.
func checkName(n ast.Node) ast.Expr {
	switch n := n.(type) {
	case *ast.CallExpr:
		switch function := types.ExprString(n.Fun); {
		case strings.HasSuffix(function, "Gate") && len(n.Args) > 1:
			return n.Args[0]
		case strings.HasSuffix(function, ".manualAction") && len(n.Args) == 4:
			return n.Args[2]
		}
	case *ast.CompositeLit:
		if len(n.Elts) == 2 && isPrecondition(n.Elts[1]) {
			return n.Elts[0]
		}
		if field(n, "Check") != nil {
			return field(n, "Name")
		}
	}
	return nil
}

// isPrecondition reports whether e is a function from a plan's problem and state to a bool.
func isPrecondition(e ast.Expr) bool {
	f, ok := e.(*ast.FuncLit)
	return ok && strings.HasSuffix(types.ExprString(f.Type), "*Problem, s State) bool")
}

func field(literal *ast.CompositeLit, key string) ast.Expr {
	for _, e := range literal.Elts {
		if kv, ok := e.(*ast.KeyValueExpr); ok && types.ExprString(kv.Key) == key {
			return kv.Value
		}
	}
	return nil
}

const anyText = ".+"

// patternOf returns a regular expression for the values of a concatenation.
func patternOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BinaryExpr:
		return patternOf(e.X) + patternOf(e.Y)
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value) // the parser has accepted it
		return regexp.QuoteMeta(text)
	}
	return anyText
}
