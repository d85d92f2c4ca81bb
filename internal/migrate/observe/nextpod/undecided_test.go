package nextpod

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

func TestAWebhookThatRefusesDryRunsIsToldFromOneThatRefusesThePod(t *testing.T) {
	for message, want := range map[string]bool{
		`admission webhook "a.example.com" does not support dry run`:                          true,
		`admission webhook "a.example.com" denied the request: dry-run requests are refused`:  true,
		`admission webhook "a.example.com" denied the request: it does not allow a DryRun`:    true,
		`admission webhook "dry-run.example.com" denied the request: the label team is unset`: false,
		`admission webhook "a.example.com" denied the request: pod dry-run-x7k2p is root`:     false,
	} {
		if got := refusesDryRuns.MatchString(message); got != want {
			t.Errorf("%s: got %t", message, got)
		}
	}
}

func TestASidecarThatIsInjectedTwiceRefusesOnlyATemplate(t *testing.T) {
	twice := apierrors.NewInvalid(schema.GroupKind{Kind: "Pod"}, "db-0", field.ErrorList{field.Duplicate(field.NewPath("spec", "containers"), "proxy")})

	running := &corev1.Pod{}
	running.Name, running.GenerateName = "db-x7k2p", "db-"
	if !isMutatedTwice(Owner{}.NextPod(running), twice) {
		t.Error("the copy of a running pod is refused")
	}
	if isMutatedTwice(Owner{template: &corev1.PodTemplateSpec{}}.NextPod(running), twice) {
		t.Error("the pod of a template is excused")
	}
}
