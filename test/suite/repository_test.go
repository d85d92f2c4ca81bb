//go:build unix

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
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

// A repository is a small module with one commit, and is the working directory.
type repository struct{ *testing.T }

func newRepository(t *testing.T) repository {
	t.Chdir(t.TempDir())
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	r := repository{t}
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
		tableFile:              tableHeader + "\n",
		testBinary:             fakeScenarios,
	} {
		r.write(name, text)
	}
	for _, name := range programs {
		r.write(name, "")
	}
	r.git("init")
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
	r.git("-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "--allow-empty", "--message=a change")
	return r.git("rev-parse", "--short=8", "HEAD")
}

func (r repository) product() product {
	r.Helper()
	p, err := readProduct(r.Context())
	r.must(err)
	return p
}

func (r repository) row(scenario string) row {
	r.Helper()
	t, err := readTable()
	r.must(err)
	return t.find(scenario)
}
