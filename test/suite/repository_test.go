//go:build unix

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/show/tested"
)

// fakeScenarios stands in for the test binary. It adds the scenario to the file ran, and runs the script of that name, if there is one.
const fakeScenarios = `#!/bin/sh
name=$(echo "$E2E" | tr -d '^$\\')
cd "$MUSTER_BIN/.."
echo "$name" >>bin/ran
echo "the output of $name"
[ ! -e "bin/$name.sh" ] || . "./bin/$name.sh"
echo "e2e $name ok seconds=1"
`

// fakeRows is the same for a row, which ends by saying what it has migrated.
var fakeRows = strings.Replace(fakeScenarios, `"e2e $name ok seconds=1"`, `'migrated: {"Cloud":"gce","Executor":"kops","FirstKops":"1.35","Steps":"scrub"}'`, 1)

// A repository is a small module with one commit, and is the working directory.
type repository struct{ *testing.T }

func newRepository(t *testing.T) repository {
	t.Chdir(t.TempDir())
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	t.Setenv("KOPS_BINARIES", "")
	r := repository{t}
	r.installKops("1.36.0")
	for name, text := range map[string]string{
		"go.mod":               "module example\n\ngo 1.26\n",
		"go.sum":               "",
		".gitignore":           "/bin/\n",
		"README.md":            "",
		"cmd/muster/main.go":   "package main\n\nimport _ \"example/lib\"\n\nfunc main() {}\n",
		"lib/lib.go":           "package lib\n\nimport \"embed\"\n\n//go:embed data\nvar data embed.FS\n",
		"lib/more.go":          "package lib\n",
		"lib/lib_plan9.go":     "package lib\n",
		"lib/lib_test.go":      "package lib\n",
		"lib/tagged_test.go":   "//go:build kops\n\npackage lib\n",
		"lib/data/fields.txt":  "",
		"lib/data/more.txt":    "",
		"lib/data/page.md":     "",
		"lib/testdata/case.go": "",
		"test/e2e/helper.go":   "package e2e\n",
		"cmd/muster/claims.go": "package main\n\nimport _ \"example/" + filepath.Dir(resultsFile) + "\"\n",
		resultsFile:            tested.Results{}.String(),
		stampFile:              "",
		recommendationFile:     "{}\n",
		scenario("").binary:    fakeScenarios,
	} {
		r.write(name, text)
	}
	r.write(filepath.Dir(resultsFile)+"/results.go", "package tested\n\nimport _ \"embed\"\n\n//go:embed results.tsv\nvar recorded string\n\n//go:embed stamp.txt\nvar stamp string\n")
	for _, row := range r.rows("") {
		r.write(row.binary, fakeRows)
		r.write(row.dir+"/doc.txt", "")
	}
	for _, p := range passages {
		r.write(p.page, r.read(p.page)+"Before.\n<!--"+p.name+"-->\n<!--/"+p.name+"-->\nAfter.\n")
	}
	for _, name := range programs {
		r.write(name, "")
	}
	r.git("init")
	r.git("config", "user.name", "test")
	r.git("config", "user.email", "test@example.com")
	r.commit()
	return r
}

func (r repository) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r repository) write(name, text string) {
	r.Helper()
	r.must(os.MkdirAll(filepath.Dir(name), 0o755))
	r.must(os.WriteFile(name, []byte(text), 0o755))
}

// installKops makes bin/kops-1.36 report a version.
func (r repository) installKops(version string) {
	r.write("bin/kops-1.36", "#!/bin/sh\necho "+version+"\n")
}

// read returns "" for a file that does not exist.
func (r repository) read(name string) string {
	data, _ := os.ReadFile(name)
	return string(data)
}

func (r repository) edit(name string) { r.write(name, r.read(name)+"\n// An edit.\n") }

func (r repository) git(args ...string) string {
	r.Helper()
	out, err := output(r.Context(), "git", args...)
	r.must(err)
	return strings.TrimSpace(out)
}

// commit commits everything, and returns the commit.
func (r repository) commit() string {
	r.git("add", "--all")
	r.git("commit", "--allow-empty", "--message=a change")
	return r.git("rev-parse", "--short=8", "HEAD")
}

func (r repository) product() product {
	r.Helper()
	p, err := readProduct(r.Context())
	r.must(err)
	return p
}

func (r repository) result(test string) tested.Result {
	r.Helper()
	results, err := readResults()
	r.must(err)
	return results.Find(test)
}

func (r repository) rows(pattern string) []test {
	r.Helper()
	tests, err := rows(pattern)
	r.must(err)
	return tests
}

// scenarios returns the tests with some names, which are separated by spaces.
func scenarios(names string) []test { return lists.Map(strings.Fields(names), scenario) }
