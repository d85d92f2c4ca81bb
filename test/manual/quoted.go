package manual

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// Quoted returns the lines that tests run, each with the position of one such test. These are the string literals that call
// Muster among the arguments of calls, in the files named manual*_test.go that have the build tag full.
func Quoted(t testing.TB) map[string]token.Position {
	t.Helper()
	quoted, files := map[string]token.Position{}, token.NewFileSet()
	visit := func(path string, _ fs.DirEntry, err error) error {
		if matches, _ := filepath.Match("manual*_test.go", filepath.Base(path)); err != nil || !matches {
			return err
		}
		file, err := parser.ParseFile(files, path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil || len(file.Comments) == 0 || !strings.HasSuffix(file.Comments[0].List[0].Text, " && full") {
			return err
		}
		for node := range ast.Preorder(file) {
			if call, ok := node.(*ast.CallExpr); ok {
				for _, arg := range call.Args {
					if line := stringLiteral(arg); CallsMuster(line) {
						quoted[line] = files.Position(arg.Pos())
					}
				}
			}
		}
		return nil
	}
	for _, dir := range []string{"internal", "test"} {
		if err := filepath.WalkDir(fixture.Path(dir), visit); err != nil {
			t.Fatal(err)
		}
	}
	return quoted
}

// stringLiteral returns "" for any other expression.
func stringLiteral(e ast.Expr) string {
	literal, ok := e.(*ast.BasicLit)
	if !ok || literal.Kind != token.STRING {
		return ""
	}
	text, _ := strconv.Unquote(literal.Value) // the parser has accepted it
	return text
}
