package change

import (
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/change/liveaddons"
	"github.com/muster-dev/muster/internal/migrate/change/remedy"
	"github.com/muster-dev/muster/internal/shell"
)

func TestKeepIsOfferedOnlyForAnEditThatCanBeMadeAgain(t *testing.T) {
	issuer := func(field, value string) []addondiff.Object {
		objects, _ := addondiff.Parse([]byte("{apiVersion: cert-manager.io/v1, kind: Issuer, metadata: {name: a}, spec: {" + field + ": " + value + "}}"))
		return objects
	}

	for what, c := range map[string]struct {
		field, next string
		refusal     error
		obstacle    string
	}{
		"kOps has the old value":     {field: "server", next: "old"},
		"kOps has another value":     {field: "server", next: "new"},
		"kOps has the old image":     {field: "image", next: "old"},
		"kOps has upgraded an image": {field: "image", next: "new", obstacle: "kOps has changed the image"},
		"the API server refuses it": {field: "server", next: "old", obstacle: "the API server refuses",
			refusal: &apierrors.StatusError{ErrStatus: metav1.Status{Code: 422, Message: `Issuer "a" is invalid: spec.server: Invalid value: "hunter2"`}}},
		"the user may not patch": {field: "server", next: "old", obstacle: "may not patch",
			refusal: &apierrors.StatusError{ErrStatus: metav1.Status{Code: 403, Message: `User "ann" cannot patch resource "issuers"`}}},
	} {
		live, next := issuer(c.field, "hunter2")[0], addondiff.Manifest{Objects: issuer(c.field, c.next)}
		a := addondiff.Addon{Applied: true, Objects: issuer(c.field, "old"), Live: map[addondiff.ID]addondiff.Object{live.ID(): live}}

		r := Reviewer{tester: liveaddons.NewTester(answeringAPI{c.refusal})}
		remakes := r.tryRemakes(t.Context(), a, next, map[addondiff.ID]addondiff.Outcome{live.ID(): {Object: next.Objects[0]}})
		if len(remakes) != 1 {
			t.Fatalf("%s: got %v, want one edit", what, remakes)
		}

		b := &remedy.Blocker{AddonEdit: &a.Lost(next, nil)[0]}
		for _, remake := range remakes {
			b.Remake = remake
		}
		q := Forecast{blockers: []*remedy.Blocker{b}}.Questions([]audit.Finding{{Values: b.Checksum(), IsChoice: true}}, shell.Target{})[0]

		remarks, works := strings.Join(q.Remarks, " "), c.obstacle == ""
		if q.CanKeep() != works || strings.Contains(q.DescribeEdit(), "again after each update") != works {
			t.Errorf("%s: keep is offered: %t, as %q", what, q.CanKeep(), q.DescribeEdit())
		}
		if !strings.Contains(remarks, c.obstacle) || strings.Contains(remarks, "hunter2") {
			t.Errorf("%s: the question says %q", what, remarks)
		}
	}
}
