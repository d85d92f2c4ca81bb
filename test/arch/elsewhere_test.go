//go:build full

package arch

import (
	"os"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// What is built for other systems is well typed there, our own functions and what they
// call. Compiling and linking all of it takes ten times as long: make dist.
func TestWhatIsBuiltForOtherSystemsIsWellTyped(t *testing.T) {
	for _, tt := range []struct{ binary, system, arch string }{
		{"demo", "darwin", "arm64"}, // which includes muster
		{"cmd/muster", "windows", "amd64"},
		{"cmd/muster-peer", "linux", "arm64"},
	} {
		t.Run(tt.binary+" "+tt.system+"/"+tt.arch, func(t *testing.T) {
			env := append(os.Environ(), "GOOS="+tt.system, "GOARCH="+tt.arch, "CGO_ENABLED=0")
			names, err := packages.Load(&packages.Config{Dir: "../..", Env: env, Mode: packages.NeedName | packages.NeedImports | packages.NeedDeps}, "./"+tt.binary)
			if err != nil {
				t.Fatal(err)
			}
			var ours []string // whose functions are looked into, too
			packages.Visit(names, nil, func(p *packages.Package) {
				if strings.HasPrefix(p.PkgPath, module) {
					ours = append(ours, p.PkgPath)
				}
			})
			checked, err := packages.Load(&packages.Config{
				Dir: "../..", Env: env,
				Mode: packages.NeedName | packages.NeedFiles | packages.NeedCompiledGoFiles | packages.NeedImports | packages.NeedDeps | packages.NeedTypes | packages.NeedTypesSizes | packages.NeedSyntax,
			}, ours...)
			if err != nil {
				t.Fatal(err)
			}
			all := 0
			packages.Visit(checked, nil, func(p *packages.Package) {
				all++
				for _, e := range p.Errors {
					t.Error(e)
				}
			})
			if len(checked) < 20 || all < 5*len(checked) {
				t.Errorf("%d of our packages and %d in all were looked at; the test looks at the wrong thing", len(checked), all)
			}
			t.Logf("%d of our packages, %d in all", len(checked), all)
		})
	}
}
