package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestFewFilesNameEachStep(t *testing.T) {
	const limit = 5
	ids, err := parser.ParseFile(token.NewFileSet(), "../../internal/migrate/plan/step_ids.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string][]string{} // by constant
	for n := range ast.Preorder(ids) {
		if spec, ok := n.(*ast.ValueSpec); ok {
			if typ, ok := spec.Type.(*ast.Ident); ok && typ.Name == "StepID" {
				files[spec.Names[0].Name] = nil
			}
		}
	}
	if len(files) == 0 {
		t.Fatal("step_ids.go declares no step IDs")
	}
	eachFile(t, func(path string, file *ast.File) {
		if strings.Contains(filepath.ToSlash(path), "/internal/testing/") {
			return
		}
		for n := range ast.Preorder(file) {
			if id, ok := n.(*ast.Ident); ok {
				if paths, isStep := files[id.Name]; isStep && !slices.Contains(paths, path) {
					files[id.Name] = append(paths, path)
				}
			}
		}
	})
	for name, paths := range files {
		if len(paths) > limit {
			t.Errorf("%d files name plan.%s, want at most %d; use a trait of the step instead: %v", len(paths), name, limit, paths)
		}
	}
}
