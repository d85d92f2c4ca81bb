//go:build unix

package main

import (
	"os"
	"testing"
)

func TestOnlyWhatTheProgramsAreBuiltFromIsProductCode(t *testing.T) {
	r := newRepository(t)
	original := r.product().digest
	remove := func(name string) { r.must(os.Remove(name)) }
	create := func(name string) { r.write(name, "package lib\n") }
	for _, tt := range []struct {
		change    func(name string)
		name      string
		isProduct bool
	}{
		{r.edit, "go.mod", true},
		{r.edit, "cmd/muster/main.go", true},
		{r.edit, "lib/lib_plan9.go", true},
		{r.edit, "lib/data/fields.txt", true},
		{create, "lib/new.go", true},
		{remove, "lib/more.go", true},
		{remove, "lib/data/more.txt", true},
		{func(name string) { r.git("mv", name, "lib/moved.go") }, "lib/more.go", true},
		{r.edit, "lib/lib_test.go", false},
		{r.edit, "lib/tagged_test.go", false},
		{r.edit, "lib/data/page.md", false},
		{r.edit, "test/e2e/helper.go", false},
		{r.edit, resultsFile, false},
		{r.edit, stampFile, false},
		{remove, "lib/lib_test.go", false},
		{remove, "lib/testdata/case.go", false},
		{remove, "README.md", false},
	} {
		tt.change(tt.name)
		p := r.product()
		_, err := p.commit(t.Context())
		if changed := p.digest != original; changed != tt.isProduct || (err != nil) != tt.isProduct {
			t.Errorf("after a change to %s, another digest is %t, and the error is %v; want %t", tt.name, changed, err, tt.isProduct)
		}
		r.git("reset", "--hard")
		r.git("clean", "--force")
	}
}
