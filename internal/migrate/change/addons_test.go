package change

import (
	"context"
	"encoding/json"
	"net/url"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/change/liveaddons"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/observe"
)

// An answeringAPI has the kind Issuer, and gives each dry run the same answer.
type answeringAPI struct{ refusal error }

func (answeringAPI) Get(_ context.Context, _ string, _ url.Values, _ int64, answer any) error {
	return json.Unmarshal([]byte(`{"resources": [{"name": "issuers", "kind": "Issuer"}]}`), answer)
}

func (a answeringAPI) Try(context.Context, kube.DryRun, int64, any) error { return a.refusal }

func TestWhichUnappliedAddonsStopARun(t *testing.T) {
	const (
		issuer     = "{apiVersion: cert-manager.io/v1, kind: Issuer, metadata: {name: a}, status: {conditions: [{type: Ready, status: READY}]}}"
		definition = "\n---\n{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: b}, spec: {group: cert-manager.io}}"
	)
	invalid := &apierrors.StatusError{ErrStatus: metav1.Status{Code: 422, Message: `Issuer "a" is invalid: spec.token: Invalid value: "hunter2": is too short`}}
	forbidden := &apierrors.StatusError{ErrStatus: metav1.Status{Code: 400, Message: `admission webhook "policy.example.com" denied the request: no`}}

	for what, c := range map[string]struct {
		refusal                             error
		marksNodes, unhealthy, overdue, crd bool
		text                                string
		stops                               bool
	}{
		"kOps is applying it":            {marksNodes: true, unhealthy: true, text: " yet"},
		"healthy and late":               {marksNodes: true, overdue: true, text: "has not applied"},
		"unhealthy for long":             {unhealthy: true, overdue: true, text: "Ready=False"},
		"the same, and workers need it":  {marksNodes: true, unhealthy: true, overdue: true, text: "Ready=False", stops: true},
		"invalid":                        {refusal: invalid, text: "Issuer/a is refused: spec.token: is too short", stops: true},
		"invalid until its CRD is there": {refusal: invalid, crd: true, text: " yet"},
		"against a policy":               {refusal: forbidden, text: "policy.example.com"},
		"against a policy, and needed":   {refusal: forbidden, marksNodes: true, text: "policy.example.com", stops: true},
	} {
		a := addondiff.Addon{Name: "certificates", Behind: true, Overdue: c.overdue}
		manifest := issuer
		if c.unhealthy {
			manifest = strings.Replace(manifest, "READY", `"False"`, 1)
		}
		if c.crd {
			manifest += definition
		}
		if c.marksNodes {
			a.NeedsRollingUpdate = "all"
		}
		a.Objects, _ = addondiff.Parse([]byte(manifest))
		a.Live = map[addondiff.ID]addondiff.Object{a.Objects[0].ID(): a.Objects[0]}

		r := Reviewer{Seen: &observe.Cluster{}, Spec: &cluster.Cluster{}, addons: []addondiff.Addon{a}, tester: liveaddons.NewTester(answeringAPI{c.refusal})}
		_, _, stuck := r.tryAddons(t.Context(), preview.Result{})
		if len(stuck) != 1 || !strings.Contains(stuck[0].Text, c.text) || stuck[0].StopsARun != c.stops {
			t.Errorf("%s: got %+v", what, stuck)
		}
	}
}
