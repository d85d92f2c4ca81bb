package main

import (
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

func TestThePagesSayWhatIsRecorded(t *testing.T) {
	t.Chdir(fixture.Path("."))
	s, err := readSources()
	if err != nil {
		t.Fatal(err)
	}

	for _, p := range passages {
		got, err := os.ReadFile(p.page)
		if err != nil {
			t.Fatal(err)
		}
		want, err := p.insert(string(got), s)
		if diff := cmp.Diff(want, string(got)); err != nil || diff != "" {
			t.Errorf("%s differs from the results (%v); run go run ./test/suite pages (-want +got):\n%s", p.page, err, diff)
		}
	}
}
