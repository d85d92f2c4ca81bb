package kopsupdate

import (
	"errors"
	"net/http"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/migrate/change"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/liveaddons"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/change/shown"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/observe"
)

func TestWhoMayGoOnWithoutReadingTheAddons(t *testing.T) {
	edit := drift.Change{
		Resource:  preview.Resource{Action: preview.Modify, Type: "ConfigMap", Name: "kube-system/coredns"},
		AddonEdit: &addondiff.Edit{Path: addondiff.Path{"data", "Corefile"}},
	}

	for what, c := range map[string]struct {
		record                     *shown.Record
		hasStopped, rollback, want bool
	}{
		"a run without previews":                 {want: true},
		"a run that began without the check":     {record: &shown.Record{}, want: true},
		"that run after a stop for an edit":      {record: &shown.Record{}, hasStopped: true},
		"a run that began with the check":        {record: &shown.Record{Addons: true}},
		"a run of the first release that checks": {record: &shown.Record{Needed: []string{"LaunchTemplate"}}},
		"a run that began with some add-ons":     {record: &shown.Record{Needed: []string{"LaunchTemplate"}, SomeAddons: true}, want: true},
		"that run in its other stored form":      {record: &shown.Record{Needed: []string{"LaunchTemplate"}, AddonReads: []string{"/api/v1"}}, want: true},
		"a rollback":                             {record: &shown.Record{Addons: true}, rollback: true, want: true},
	} {
		config := step.Config{Store: new(mem.Store), Run: "run"}
		config.Problem.Cluster = "lyra.k8s.local"
		u := Update{Env: step.NewEnv(config), Rollback: c.rollback}
		if c.record != nil {
			if err := Remember(t.Context(), u.Env, c.record); err != nil {
				t.Fatal(err)
			}
		}

		if c.hasStopped {
			p := Previewed{Update: u, Changes: []drift.Change{edit}, reviewer: &change.Reviewer{}}
			p.seen.Cluster = &observe.Cluster{}
			if err := p.Check(t.Context(), func(string) {}); err == nil {
				t.Fatalf("%s: the run does not stop", what)
			}
		}

		denial := &apierrors.StatusError{ErrStatus: metav1.Status{Code: http.StatusForbidden}}
		if got := u.maySkipAddons(t.Context(), denial); got != c.rollback {
			t.Errorf("%s, without a required permission: got %t", what, got)
		}

		ofOwnObjects := errors.Join(denial, &liveaddons.PartialError{})
		if got := u.maySkipAddons(t.Context(), ofOwnObjects); got != c.want {
			t.Errorf("%s: got %t, want %t", what, got, c.want)
		}
	}
}
