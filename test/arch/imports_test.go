package arch

import (
	"go/ast"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// allowedImports lists, for each binary and each folder of internal/, the other folders that it may import. All may import
// humanize, kops, lists and shell. If two folders need each other, what they share belongs in a folder below both.
var allowedImports = map[string][]string{
	"cmd/muster":       {"cli"},
	"cmd/muster-peer":  {"gossip"},
	"cmd/muster-agent": {"node"},

	"cli":      {"fleet", "rehearse", "trial", "migrate", "audit", "gossip", "kube", "cluster", "node", "disk"},
	"fleet":    {"migrate", "audit", "cluster"},
	"rehearse": {"migrate", "audit", "cluster", "node", "disk"},
	"trial":    {"migrate", "cluster"},
	"migrate":  {"audit", "gossip", "kube", "cluster", "node", "disk"},
	"gossip":   {"cluster", "node", "disk"},
	"audit":    {"cluster", "disk"},
	"cluster":  {"disk"},
	"node":     {"disk"},
	"kube":     {},
	"kops":     {},
	"disk":     {},
	"humanize": {},
	"lists":    {},
	"shell":    {},
}

// eachImport visits every import of one of Muster's packages by shipped source. It passes the paths of both packages from the
// repository's root.
func eachImport(t *testing.T, visit func(from, to string)) {
	t.Helper()
	eachFile(t, func(path string, file *ast.File) {
		from := strings.TrimPrefix(filepath.ToSlash(filepath.Dir(path)), "../../")
		for _, i := range file.Imports {
			if to, ours := strings.CutPrefix(strings.Trim(i.Path.Value, `"`), module+"/"); ours && !isBelow(from, "internal/testing") {
				visit(from, to)
			}
		}
	})
}

func isBelow(pkg, dir string) bool { return strings.HasPrefix(pkg+"/", dir+"/") }

// folderBelow returns the name of the folder of dir that contains pkg.
func folderBelow(dir, pkg string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(pkg, dir+"/"), "/")
	return name
}

func TestFoldersImportDownwards(t *testing.T) {
	used := map[[2]string]bool{}
	eachImport(t, func(importer, imported string) {
		if !isBelow(imported, "internal") {
			return
		}
		from, to := importer, folderBelow("internal", imported)
		if isBelow(importer, "internal") {
			from = folderBelow("internal", importer)
		}
		used[[2]string{from, to}] = true
		if !slices.Contains(append([]string{from, "humanize", "kops", "lists", "shell"}, allowedImports[from]...), to) {
			t.Errorf("%s imports %s; %s may import %s", importer, imported, from, strings.Join(allowedImports[from], ", "))
		}
	})
	for from, allowed := range allowedImports {
		for _, to := range allowed {
			if !used[[2]string{from, to}] {
				t.Errorf("%s does not import %s; remove it from allowedImports", from, to)
			}
		}
	}
}

func TestEveryFolderHasImportRules(t *testing.T) {
	folders, err := os.ReadDir("../../internal")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range folders {
		if _, known := allowedImports[f.Name()]; !known && f.Name() != "testing" {
			t.Errorf("internal/%s is new: put a package into the folder of its subject (ARCHITECTURE.md)", f.Name())
		}
	}
}

// The engine and the executors write the journal. Reports only read it.
func TestTheEngineDoesNotImportReports(t *testing.T) {
	eachImport(t, func(from, to string) {
		engine := isBelow(from, "internal/migrate/engine/reconcile") || isBelow(from, "internal/migrate/executor")
		if engine && isBelow(to, "internal/migrate/show/report") {
			t.Errorf("%s imports %s", from, to)
		}
	})
}

func TestWhatOnlyReadsARunDoesNotImportTheEngine(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-C", "../..", "-deps", "./internal/migrate/observe/...", "./internal/migrate/show/report", "./internal/fleet/...").Output()
	if err != nil || !strings.Contains(string(out), "/migrate/runstate\n") || strings.Contains(string(out), "/migrate/reconcile\n") {
		t.Errorf("observe, report and fleet should depend on runstate, and not on reconcile: %v\n%s", err, out)
	}
}

func TestTheFoldersOfMigrateHaveNoImportCycle(t *testing.T) {
	const migrate = "internal/migrate"
	imports := map[string][]string{}
	eachImport(t, func(importer, imported string) {
		from, to := folderBelow(migrate, importer), folderBelow(migrate, imported)
		if isBelow(importer, migrate) && isBelow(imported, migrate) && from != to && !slices.Contains(imports[from], to) {
			imports[from] = append(imports[from], to)
		}
	})
	if len(imports) == 0 {
		t.Fatal("found no imports between the folders of " + migrate)
	}
	var follow func(path []string)
	follow = func(path []string) {
		for _, next := range imports[path[len(path)-1]] {
			if slices.Contains(path, next) {
				t.Fatalf("import cycle: %s -> %s", strings.Join(path, " -> "), next)
			}
			follow(append(path, next))
		}
	}
	for folder := range imports {
		follow([]string{folder})
	}
}
