package runner

import (
	"reflect"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/executor/manualexec"
)

// The engine finds these interfaces by type assertion, so nothing else notices that one executor lacks a check.
func TestEachExecutorHasTheEnginesOptionalInterfacesOrAReason(t *testing.T) {
	for iface, whyNotManual := range map[reflect.Type]string{
		reflect.TypeFor[reconcile.ApprovalAdviser]():  "",
		reflect.TypeFor[reconcile.CommandLister]():    "",
		reflect.TypeFor[reconcile.ChangeLister]():     "Terraform's own plan lists the changes",
		reflect.TypeFor[reconcile.PartialApplier]():   "a rollback relies on what is observed, since Muster does not see an apply",
		reflect.TypeFor[reconcile.PreflightChecker](): "it needs no binary",
		reflect.TypeFor[reconcile.NodeMarker]():       "it marks no node",
		reflect.TypeFor[reconcile.Recoverer]():        "it replaces no node",
		reflect.TypeFor[reconcile.StepPreparer]():     "",
		reflect.TypeFor[reconcile.Validator]():        "kops rolling-update validates the cluster",
		reflect.TypeFor[reconcile.Verifier]():         "a step that is not seen to be done has its action again",
	} {
		if !reflect.TypeFor[*kopsexec.Executor]().Implements(iface) {
			t.Errorf("kopsexec is no %s", iface)
		}
		if has := reflect.TypeFor[*manualexec.Executor]().Implements(iface); has != (whyNotManual == "") {
			t.Errorf("manualexec is a %s: %t; the reason against that is %q", iface, has, whyNotManual)
		}
	}
}
