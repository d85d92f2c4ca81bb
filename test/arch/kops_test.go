package arch

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"strings"
	"testing"
)

// eachNodeOutsideKops visits the syntax of all shipped source except internal/kops.
func eachNodeOutsideKops(t *testing.T, visit func(path string, n ast.Node)) {
	t.Helper()
	eachFile(t, func(path string, file *ast.File) {
		path = strings.TrimPrefix(path, "../../")
		if isBelow(path, "internal/kops") || isBelow(path, "internal/testing") {
			return
		}
		ast.Inspect(file, func(n ast.Node) bool {
			visit(path, n)
			return true
		})
	})
}

func TestOnlyPackageKopsSpellsKopsPorts(t *testing.T) {
	// A number, or a string that is only a port or an address. Human-readable text may spell a port.
	port := regexp.MustCompile(`^"?([0-9.]*:)?(3988|3993|3998|3999|4000|4003)"?$`)
	eachNodeOutsideKops(t, func(path string, n ast.Node) {
		if literal, ok := n.(*ast.BasicLit); ok && port.MatchString(literal.Value) {
			t.Errorf("%s spells the port %s; use its name in internal/kops/ports.go", path, literal.Value)
		}
	})
}

func TestOnlyPackageKopsNamesReleasesByNumber(t *testing.T) {
	number := regexp.MustCompile(`^(kops\.Release(1\d\d|\(\d+\))|"1\.3\d(\.(\d+|%d))?")$`)
	eachNodeOutsideKops(t, func(path string, n ast.Node) {
		switch n.(type) {
		case *ast.SelectorExpr, *ast.CallExpr, *ast.BasicLit:
			if text := types.ExprString(n.(ast.Expr)); number.MatchString(text) {
				t.Errorf("%s names the release %s; use a feature or a named release of internal/kops", path, text)
			}
		}
	})
}

func TestOnlyPackageKopsComparesReleasesWithConstants(t *testing.T) {
	constant := regexp.MustCompile(`^(int\()?kops\.(\w+Release|FirstReleaseWithoutGossip)\)?$`)
	eachNodeOutsideKops(t, func(path string, n ast.Node) {
		var operands []ast.Expr
		switch n := n.(type) {
		case *ast.BinaryExpr:
			if n.Op.Precedence() == token.EQL.Precedence() {
				operands = []ast.Expr{n.X, n.Y}
			}
		case *ast.CaseClause:
			operands = n.List
		}
		for _, operand := range operands {
			if text := types.ExprString(operand); constant.MatchString(text) {
				t.Errorf("%s compares a release with %s; use Release.Has and a feature in internal/kops/features.go", path, text)
			}
		}
	})
}
