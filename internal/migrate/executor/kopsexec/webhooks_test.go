package kopsexec_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/manualexec"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

const (
	webhookFix = `kubectl patch validatingwebhookconfiguration/policy --patch '{"webhooks":[{"name":"policy.example.com","namespaceSelector":`
	webhookAPI = "GET /apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
)

// installWebhook installs a webhook that has to admit its only pod, which is on the control plane. The result is its failurePolicy.
func (s *quorumSetup) installWebhook() *atomic.Value {
	var failurePolicy atomic.Value
	failurePolicy.Store("Fail")
	s.kube.Mux.HandleFunc(webhookAPI, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"items": [{"metadata": {"name": "policy"}, "webhooks": [{"name": "policy.example.com", "failurePolicy": %q,
			"clientConfig": {"service": {"namespace": "policy", "name": "engine"}},
			"rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}]}]}]}`, failurePolicy.Load())
	})

	lists := map[string]string{
		"/api/v1/namespaces": `{"items": []}`,
		"/api/v1/services":   `{"items": [{"metadata": {"namespace": "policy", "name": "engine"}, "spec": {"selector": {"app": "engine"}}}]}`,
	}
	api := s.kube.Mux
	s.kube.Mux = http.NewServeMux()
	s.kube.Mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if list, isOurs := lists[r.URL.Path]; isOurs {
			fmt.Fprint(w, list)
			return
		}
		api.ServeHTTP(w, r)
	})

	node := s.kube.Node(s.original[0])
	node.Labels = map[string]string{"node-role.kubernetes.io/control-plane": ""}
	s.kube.PutNode(*node)
	s.kube.PutPod(kubetest.RunningPod("policy", "engine-a", s.original[0], "engine", map[string]string{"app": "engine"}))

	return &failurePolicy
}

func TestAWebhookIsCheckedAgainBeforeTheControlPlaneIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newQuorumSetup(t, 1)
		failurePolicy := s.installWebhook()

		s.want(journal.Forward, runstate.EndedStopped, "MU726", webhookFix)
		s.wantOriginalNodes()

		failurePolicy.Store("Ignore")
		s.want(journal.Forward, runstate.EndedStopped, farEnough)
	})
}

func TestBothExecutorsWarnOfAWebhookAndLetARollbackEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newQuorumSetup(t, 1)
		s.installWebhook()

		env := step.NewEnv(step.Config{Run: runstate.RunID(s.plan), Problem: s.plan.Problem, Store: s.store, Provider: s.provider, Kube: s.kube.Client(t)})
		for name, e := range map[string]interface {
			reconcile.StepPreparer
			reconcile.ApprovalAdviser
		}{
			"kopsexec":   s.executor(s.plan, nil),
			"manualexec": manualexec.ForCluster(manualexec.Cluster{Env: env, Plan: s.plan.Plan, Spec: s.see().Spec}),
		} {
			for _, reverts := range []bool{false, true} {
				roll := plan.Planned{ID: plan.StepRollControlPlane, Reverts: reverts}

				advice := strings.Join(e.AdviseApproval(t.Context(), roll), "\n")
				if !strings.Contains(advice, webhookFix) || strings.Contains(advice, "the step will stop") == reverts {
					t.Errorf("%s, in a rollback %t: the advice is %q", name, reverts, advice)
				}

				err := e.PrepareStep(t.Context(), roll, func(string) {})
				if stops := err != nil && strings.Contains(err.Error(), webhookFix); stops == reverts || reverts && err != nil {
					t.Errorf("%s, in a rollback %t: %v", name, reverts, err)
				}
			}
		}
	})
}

func TestNoControlPlaneNodeIsReplacedIfTheWebhooksMayNotBeListed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newQuorumSetup(t, 1)
		s.kube.Mux.HandleFunc(webhookAPI, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) })

		s.want(journal.Forward, runstate.EndedStopped, "it is unknown whether an admission webhook would block its successor", "muster iam operator-roles")
	})
}
