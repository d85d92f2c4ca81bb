// Package arch tests what the programs are made of: what each links, how large it is,
// and which folder may import which (imports_test.go).
package arch

import (
	"errors"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

const module = "github.com/muster-dev/muster"

// forbidden is what must not be linked, as import path prefixes with reasons.
type forbidden map[string]string

var (
	gossipLibraries = forbidden{
		"github.com/hashicorp/memberlist": "a gossip overlay",
		"github.com/hashicorp/serf":       "a gossip overlay",
		"github.com/weaveworks/mesh":      "a gossip overlay",
		module + "/internal/node/mesh":    "a gossip overlay",
		module + "/internal/gossip":       "what the peer has and the agent has not",
		"github.com/aws/":                 "a cloud SDK",
		"cloud.google.com/":               "a cloud SDK",
		"google.golang.org/api":           "a cloud SDK",
		"github.com/Azure/":               "a cloud SDK",
		"github.com/digitalocean/":        "a cloud SDK",
		"github.com/hetznercloud/":        "a cloud SDK",
		"github.com/gophercloud/":         "a cloud SDK",
		"github.com/scaleway/":            "a cloud SDK",
		"k8s.io/":                         "node programs stay small",
		"github.com/spf13/cobra":          "node programs stay small",
	}
	everywhere = forbidden{
		"k8s.io/client-go/kubernetes": "links every type of every API group; internal/kube/typed has the few that are used",
		"google.golang.org/grpc":      "pulls in html/template, which switches off the linker's dead-code elimination",
		"html/template":               "switches off the linker's dead-code elimination",
	}
	inOurFiles = forbidden{
		"text/template":          everywhere["html/template"],
		"html/template":          everywhere["html/template"],
		"google.golang.org/grpc": everywhere["google.golang.org/grpc"],
		"github.com/pkg/errors":  "fmt.Errorf wraps with %w",
	}
	// memberlist's codec names net/rpc, whose debug page is a template that
	// nothing reaches; the size ceiling would show it if something did.
	inThePeer = forbidden{"google.golang.org/grpc": everywhere["google.golang.org/grpc"]}
)

func (f forbidden) hits(paths []string) (hits []string) {
	for _, p := range paths {
		for prefix, why := range f {
			if strings.HasPrefix(p, prefix) {
				hits = append(hits, p+": "+why)
			}
		}
	}
	slices.Sort(hits)
	return hits
}

// deps returns the packages that a binary links, as go list has them.
func deps(t *testing.T, binary string) []string {
	t.Helper()
	cmd := exec.Command("go", "list", "-deps", "./cmd/"+binary)
	cmd.Dir = "../.."
	cmd.Env = append(os.Environ(), "GOOS=linux", "CGO_ENABLED=0")
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list -deps %s: %v", binary, err)
	}
	return strings.Fields(string(out))
}

func TestTheAgentImportsNoGossipLibraryAndNoCloudSDK(t *testing.T) {
	got := deps(t, "muster-agent")
	if !slices.Contains(got, module+"/internal/node") {
		t.Fatalf("go list gave %d packages without internal/node; it did not look at the agent", len(got))
	}
	if hits := gossipLibraries.hits(got); len(hits) > 0 {
		t.Errorf("muster-agent imports:\n  %s", strings.Join(hits, "\n  "))
	}
}

func TestThePeerIsCaughtByTheSameTest(t *testing.T) {
	if hits := gossipLibraries.hits(deps(t, "muster-peer")); len(hits) == 0 {
		t.Error("muster-peer links an overlay and the test does not see it: it would not see one in the agent either")
	}
}

func TestNoBinaryLinksTemplatesOrGRPC(t *testing.T) {
	for binary, never := range map[string]forbidden{"muster": everywhere, "muster-agent": everywhere, "muster-peer": inThePeer} {
		if hits := never.hits(deps(t, binary)); len(hits) > 0 {
			t.Errorf("%s links:\n  %s", binary, strings.Join(hits, "\n  "))
		}
	}
}

// The demo links the fakes, and is no released binary.
func TestNoBinaryLinksAFake(t *testing.T) {
	for _, binary := range []string{"muster", "muster-agent", "muster-peer"} {
		for _, linked := range deps(t, binary) {
			if isBelow(linked, module+"/internal/testing") {
				t.Errorf("%s links %s", binary, linked)
			}
		}
	}
}

func TestNothingOfOursUsesTemplates(t *testing.T) {
	eachFile(t, func(path string, file *ast.File) {
		for _, i := range file.Imports {
			for _, hit := range inOurFiles.hits([]string{strings.Trim(i.Path.Value, `"`)}) {
				t.Errorf("%s imports %s", path, hit)
			}
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if sel, ok := n.(*ast.SelectorExpr); ok && slices.Contains([]string{"SetUsageTemplate", "SetHelpTemplate", "SetVersionTemplate"}, sel.Sel.Name) {
				t.Errorf("%s calls %s, which links text/template", path, sel.Sel.Name)
			}
			return true
		})
	})
}

func TestPurePackagesDoNoIO(t *testing.T) {
	pure := []string{
		"cluster", "cluster/spec", "cluster/upgrade", "cluster/manifest", "cluster/room", "disk/plaintext", "kops",
		"node/record", "node/endpoint", "node/identity", "humanize", "lists", "shell",
		"audit", "audit/render", "audit/iam", "audit/iam/policy", "migrate/plan", "migrate/plan/problem", "migrate/show/explain", "migrate/plan/limit", "migrate/show/page", "migrate/plan/kopshook",
		"migrate/plan/specchange", "migrate/change/drift", "migrate/plan/imagepin", "migrate/change/shown", "migrate/observe/webhooks", "trial",
	}
	never := []string{"os", "net/http", "os/exec", "io/fs", "syscall"}
	for _, p := range pure {
		list, err := build.ImportDir("../../internal/"+p, 0)
		if err != nil {
			t.Fatal(err)
		}
		if len(list.Imports) == 0 {
			t.Fatalf("internal/%s imports nothing at all; the test looked at the wrong thing", p)
		}
		for _, i := range list.Imports {
			if slices.Contains(never, i) {
				t.Errorf("internal/%s imports %s; it takes values and returns values", p, i)
			}
		}
	}
}

func TestEveryPackageHasAComment(t *testing.T) {
	commented := make(map[string]bool)
	eachFile(t, func(path string, file *ast.File) {
		dir := filepath.Dir(path)
		commented[dir] = commented[dir] || file.Doc != nil
	})
	for dir, ok := range commented {
		if !ok {
			t.Errorf("%s has no package comment", dir)
		}
	}
}

// eachFile visits every Go file of the product that is no test.
func eachFile(t *testing.T, visit func(path string, file *ast.File)) {
	t.Helper()
	files, err := parsedFiles()
	if err != nil || len(files) < 20 {
		t.Fatalf("parsed %d files: %v", len(files), err)
	}
	for _, path := range slices.Sorted(maps.Keys(files)) {
		visit(path, files[path])
	}
}

var parsedFiles = sync.OnceValues(func() (map[string]*ast.File, error) {
	files := map[string]*ast.File{}
	parse := func(path string, _ fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
			files[path], err = parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments)
		}
		return err
	}
	return files, errors.Join(filepath.WalkDir("../../cmd", parse), filepath.WalkDir("../../internal", parse))
})
