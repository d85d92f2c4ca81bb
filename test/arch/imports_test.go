package arch

import (
	"go/ast"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// allowedImports lists, for each binary and each folder of internal/, the other folders that it may import. All may import
// humanize, kops, lists, shell and timing. If two folders need each other, what they share belongs in a folder below both.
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
	"timing":   {},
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
		if !slices.Contains(append([]string{from, "humanize", "kops", "lists", "shell", "timing"}, allowedImports[from]...), to) {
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

func TestWhatOnlyReadsARunDoesNotImportTheEngine(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-C", "../..", "-deps", "./internal/migrate/observe/...", "./internal/migrate/show/report", "./internal/fleet/...").Output()
	if err != nil || !strings.Contains(string(out), "/migrate/record/runstate\n") || strings.Contains(string(out), "/migrate/engine/reconcile\n") {
		t.Errorf("observe, report and fleet should depend on runstate, and not on reconcile: %v\n%s", err, out)
	}
}

// migrateFolders are the folders of internal/migrate. Each may import only those after it.
var migrateFolders = []string{"show", "runner", "executor", "engine", "verdict", "change", "observe", "record", "plan", "tool"}

func TestTheFoldersOfMigrateImportDownwards(t *testing.T) {
	const migrate = "internal/migrate"
	rank := func(pkg string) int { return slices.Index(migrateFolders, folderBelow(migrate, pkg)) }

	seen := map[string]bool{}
	eachImport(t, func(importer, imported string) {
		if !isBelow(imported, migrate) {
			return
		}
		seen[folderBelow(migrate, imported)] = true
		if isBelow(importer, migrate) && rank(imported) < rank(importer) {
			t.Errorf("%s imports %s, which is above it in %v", importer, imported, migrateFolders)
		}
	})

	if got := slices.Sorted(maps.Keys(seen)); !slices.Equal(got, slices.Sorted(slices.Values(migrateFolders))) {
		t.Errorf("%s has the folders %v, want %v: put a package into the folder of its question (ARCHITECTURE.md)", migrate, got, migrateFolders)
	}
}
