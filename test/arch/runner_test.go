package arch

import (
	"go/ast"
	"go/token"
	"go/types"
	"path/filepath"
	"strings"
	"testing"
)

const migrateCommands = "internal/cli/migratecmd"

func TestTheCommandsLeaveExecutorsAndCloudsToTheRunner(t *testing.T) {
	eachImport(t, func(from, to string) {
		isExecutor := isBelow(to, "internal/migrate/executor") || to == "internal/rehearse/labexec"
		if from == migrateCommands && (isExecutor || isBelow(to, "internal/cluster/cloud")) {
			t.Errorf("%s imports %s", from, to)
		}
	})
}

// A flag holds what the operator has typed, so that a printed command can repeat it. Answers and results belong elsewhere.
func TestTheCommandsAssignToNoFlag(t *testing.T) {
	bound, assigned := map[string]bool{}, map[string]string{} // by the last name in the expression
	eachFile(t, func(path string, file *ast.File) {
		if filepath.ToSlash(filepath.Dir(path)) != "../../"+migrateCommands {
			return
		}
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.CallExpr:
				called := types.ExprString(n.Fun)
				if strings.HasSuffix(called, "Flags().Set") || strings.HasSuffix(called, "Value.Set") {
					t.Errorf("%s calls %s", path, called)
				}
				if isBinding := strings.HasSuffix(called, "Var") || strings.HasSuffix(called, "VarP"); isBinding {
					bound[commandField(n.Args[0])] = true
				}
			case *ast.AssignStmt:
				for _, target := range n.Lhs {
					assigned[commandField(target)] = path
				}
			}
			return true
		})
	})
	if !bound["yes"] {
		t.Fatalf("found only the flags %v", bound)
	}
	for name, path := range assigned {
		if name != "" && bound[name] {
			t.Errorf("%s assigns to the flag variable %s", path, name)
		}
	}
}

// commandField returns the name in an expression such as o.name or &m.name, and otherwise "".
func commandField(e ast.Expr) string {
	if address, ok := e.(*ast.UnaryExpr); ok && address.Op == token.AND {
		e = address.X
	}
	if field, ok := e.(*ast.SelectorExpr); ok && len(types.ExprString(field.X)) == 1 {
		return field.Sel.Name
	}
	return ""
}
