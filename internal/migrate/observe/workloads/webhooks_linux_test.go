//go:build kops

package workloads_test

import (
	"context"
	"os/exec"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/observe/workloads"
	"github.com/muster-dev/muster/internal/shell"
	"github.com/muster-dev/muster/internal/testing/apitest"
)

const admissionPath = "/apis/admissionregistration.k8s.io/v1/"

// deadlocked has a webhook for all objects but those of two namespaces. Its Service has no port, so the API server cannot call it.
const deadlocked = `
metadata: {name: policy}
webhooks:
- name: first.example.com
  failurePolicy: Ignore
  sideEffects: None
  admissionReviewVersions: [v1]
  clientConfig: {service: {namespace: shop, name: engine}}
- name: policy.example.com
  sideEffects: None
  timeoutSeconds: 1
  admissionReviewVersions: [v1]
  clientConfig: {service: {namespace: shop, name: engine}}
  rules: [{apiGroups: ["*"], apiVersions: ["*"], operations: [CREATE, UPDATE], resources: ["*"]}]
  namespaceSelector:
    matchLabels: {checked: "yes"}
    matchExpressions: [{key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-public]}]
`

type realAPI struct {
	*testing.T
	*apitest.ControlPlane
}

func (a realAPI) create(collection, object string, dryRun ...string) error {
	body, err := yaml.YAMLToJSON([]byte(object))
	if err != nil {
		a.Fatal(err)
	}

	request := a.Client.CoreV1().RESTClient().Post().AbsPath(collection).SetHeader("Content-Type", "application/json").Body(body)
	for _, value := range dryRun {
		request.Param("dryRun", value)
	}

	return request.Do(a.Context()).Error()
}

func (a realAPI) patch(path, patch string) {
	a.Helper()
	a.must(a.Client.CoreV1().RESTClient().Patch(types.StrategicMergePatchType).AbsPath(path).Body([]byte(patch)).Do(a.Context()).Error())
}

func (a realAPI) must(err error) {
	a.Helper()
	if err != nil {
		a.Fatal(err)
	}
}

// admitted returns which of some pods and a Node the API server admits.
func (a realAPI) admitted() string {
	var names []string
	for _, namespace := range []string{"kube-system", "shop", "default", "kube-public", "kube-node-lease"} {
		if a.create("/api/v1/namespaces/"+namespace+"/pods", "{metadata: {name: new}, spec: {containers: [{name: a, image: a}]}}", "All") == nil {
			names = append(names, namespace)
		}
	}
	if a.create("/api/v1/nodes", "{metadata: {name: new}}", "All") == nil {
		names = append(names, "node")
	}

	return strings.Join(names, " ")
}

func (a realAPI) awaitAdmitted(want string) {
	a.Helper()
	for deadline := time.Now().Add(time.Minute); a.admitted() != want; time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			a.Fatalf("the API server admits %q, want %q", a.admitted(), want)
		}
	}
}

func (a realAPI) webhooks() []audit.Webhook {
	a.Helper()
	spec := &cluster.Cluster{Networking: "cilium", Groups: []cluster.Group{{Role: cluster.RoleControlPlane, MinSize: 1, MaxSize: 1}}}
	found, err := workloads.ReadWebhooks(a.Context(), kube.Reader{Client: a.Typed}, func(context.Context) (*observe.Cluster, error) {
		return &observe.Cluster{Spec: spec}, nil
	})
	a.must(err)

	return found
}

// paste has a shell read a printed kubectl patch, and sends the request that kubectl sends for it.
func (a realAPI) paste(advice string) {
	a.Helper()
	_, command, _ := shell.CutCommand(advice)
	out, err := exec.CommandContext(a.Context(), "sh", "-c", `kubectl() { printf '%s\n' "$@"; }; `+strings.Join(command, "\n")).Output()
	a.must(err)

	args := strings.Split(strings.TrimSpace(string(out)), "\n")
	if len(args) != 4 || args[0] != "patch" || args[2] != "--patch" {
		a.Fatalf("kubectl gets the arguments %q", args)
	}

	a.patch(admissionPath+strings.Replace(args[1], "/", "s/", 1), args[3])
}

func TestThePrintedFixOfAWebhookAdmitsWhatIsNeededAndNoMore(t *testing.T) {
	for _, kind := range []string{"mutating", "validating"} {
		t.Run(kind, func(t *testing.T) {
			a := realAPI{t, apitest.Start(t, "lyra.k8s.local", nil)}
			for _, namespace := range []string{"kube-system", "shop", "default", "kube-public"} {
				a.patch("/api/v1/namespaces/"+namespace, `{"metadata": {"labels": {"checked": "yes"}}}`)
			}
			a.must(a.create("/api/v1/nodes", "{metadata: {name: worker}}"))
			a.must(a.create("/api/v1/namespaces/shop/services", "{metadata: {name: engine}, spec: {clusterIP: None, selector: {app: engine}}}"))
			a.must(a.create("/api/v1/namespaces/shop/pods", "{metadata: {name: engine, labels: {app: engine}}, spec: {nodeName: worker, containers: [{name: a, image: a}]}}"))
			a.patch("/api/v1/namespaces/shop/pods/engine/status", `{"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}`)
			a.must(a.create(admissionPath+kind+"webhookconfigurations", deadlocked))
			a.awaitAdmitted("kube-public kube-node-lease")

			found := a.webhooks()
			if len(found) != 1 || !found[0].BlocksWorkers || !found[0].BlocksControlPlane {
				t.Fatalf("got %+v, want one webhook that blocks both", found)
			}

			t.Log(found[0].Fix(shell.Target{}))
			a.paste(found[0].Fix(shell.Target{}))
			a.awaitAdmitted("kube-system shop kube-public kube-node-lease node")
			if found := a.webhooks(); len(found) > 0 {
				t.Errorf("after the fix: %+v", found)
			}
		})
	}
}
