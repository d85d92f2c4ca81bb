package kopsupdate

import (
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

func TestOnlyAVersionWithThePreviousContentsIsDeleted(t *testing.T) {
	template := func(version, content string) cloud.Template {
		return cloud.Template{Version: version, Content: content}
	}
	for what, tt := range map[string]struct {
		before, after cloud.Template
		instances     []string // the versions of those that are up to date
		resumed       bool
		want          []int
	}{
		"no new version":                  {template("3", "a"), template("3", "a"), []string{"2"}, true, nil},
		"other contents":                  {template("3", "a"), template("4", "b"), []string{"2"}, true, nil},
		"unknown contents":                {template("3", ""), template("4", ""), nil, true, nil},
		"no instances":                    {template("3", "a"), template("4", "a"), nil, false, []int{3}},
		"an instance of each":             {template("3", "a"), template("4", "a"), []string{"3", "4"}, false, []int{3}},
		"only instances of the new one":   {template("3", "a"), template("4", "a"), []string{"4"}, false, nil},
		"a copy from before the run":      {template("3", "a"), template("4", "a"), []string{"2"}, false, []int{3}},
		"a copy of an earlier process":    {template("3", "a"), template("4", "a"), []string{"3", "2", "2"}, true, []int{2, 3}},
		"two copies, after kOps repeated": {template("3", "a"), template("5", "a"), []string{"3"}, false, []int{3}},
	} {
		g := cloud.Group{Template: tt.after, Instances: []cloud.Instance{{State: "running", Version: "1", Generation: cloud.GenerationOld}}}
		for _, version := range tt.instances {
			g.Instances = append(g.Instances, cloud.Instance{State: "running", Version: version, Generation: cloud.GenerationNew})
		}
		if got := equalVersions(tt.before, g, tt.resumed); !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %v, want %v", what, got, tt.want)
		}
	}
}
