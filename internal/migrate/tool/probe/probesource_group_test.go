package probe

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestAFailureOfOneMemberIsNotHiddenByTheOthers(t *testing.T) {
	var got []string
	all := ProbeSourceGroup{Sink: func(_ Path, s Sample) { got = append(got, fmt.Sprintf("%s %s", s.Path, s.Err)) }}
	sample := func(path Path, err string) Sample { return Sample{Path: path, Err: err} }
	all.Add("a", sample("name", ""))
	all.Add("b", sample("name", "refused"))
	all.Add("a", sample("name", ""))          // hidden: b fails
	all.Add("a", sample("load-balancer", "")) // another path
	all.Add("b", sample("name", ""))
	all.Add("b", sample("name", "refused"))
	all.Remove("b")
	all.Add("a", sample("name", ""))
	want := []string{"name ", "name b: refused", "load-balancer ", "name ", "name b: refused", "name "}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
