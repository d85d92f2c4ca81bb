//go:build kops

package observe_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apiresource "k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/workloads"
	"github.com/muster-dev/muster/internal/testing/apitest"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// An application runs in a namespace of its own. Its objects are all named app.
type application struct {
	// objects has the fields of an object by resource.
	objects map[string]string
	pods    int
	// quota, patches and deleted are what happens to it after its pods have started.
	quota   int64
	patches map[string]string
	deleted string
	// want is a part of its finding; empty if it is healthy.
	want string
}

const (
	webContainer = "containers: [{name: web, image: web}]"
	onePerNode   = "affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: app}}}]}}, "
	fromSecret   = "containers: [{name: web, image: web, envFrom: [{secretRef: {name: app}}]}]"
	brokenImage  = `"template": {"spec": {"containers": [{"name": "web", "image": "never-pushed", "envFrom": [{"secretRef": {"name": "never-made"}}]}]}}`
	hasSucceeded = `{"status": {"lastScheduleTime": "2027-01-01T00:00:00Z", "lastSuccessfulTime": "2027-01-01T00:01:00Z"}}`
)

func controller(spec, pod string) string {
	return "spec: {" + spec + "selector: {matchLabels: {app: app}}, template: {metadata: {labels: {app: app}}, spec: {" + pod + "}}}"
}

func deployment(pods int, spec, pod string, others ...string) application {
	return workloadOf("deployments", pods, spec, pod, others...)
}

// workloadOf returns an application with a controller. others are pairs of a resource and its object's fields.
func workloadOf(resource string, pods int, spec, pod string, others ...string) application {
	a := application{pods: pods, objects: map[string]string{resource: controller(fmt.Sprintf("replicas: %d, %s", pods, spec), pod)}}
	for pair := range slices.Chunk(others, 2) {
		a.objects[pair[0]] = pair[1]
	}

	return a
}

func (a application) without(resource, want string) application {
	a.deleted, a.want = resource, want
	return a
}

func (a application) patched(resource, patch, want string) application {
	a.patches, a.want = map[string]string{resource: patch}, want
	return a
}

func (a application) withFullQuota() application {
	a.quota = int64(a.pods)
	return a
}

func budget(setting string) string {
	return "spec: {" + setting + ", selector: {matchLabels: {app: app}}}"
}

func cronJob(pod string) application {
	return application{objects: map[string]string{"cronjobs": "spec: {schedule: '* * * * *', jobTemplate: {spec: {template: {spec: {restartPolicy: Never, " + pod + "}}}}}"}}
}

var applications = map[string]application{
	"raised-security": deployment(1, "", webContainer).
		patched("namespaces", `{"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}`, "violates PodSecurity"),
	"no-account": workloadOf("statefulsets", 1, "", "serviceAccountName: app, "+webContainer, "serviceaccounts", "secrets: []").
		without("serviceaccounts", `serviceaccount "app" not found`),
	"no-configmap": deployment(1, "", "volumes: [{name: v, configMap: {name: app}}], containers: [{name: web, image: web, volumeMounts: [{name: v, mountPath: /v}]}]", "configmaps", "data: {a: b}").
		without("configmaps", `configmaps "app" not found`),
	"no-secret":   deployment(2, "", fromSecret, "secrets", "stringData: {a: b}").without("secrets", `secrets "app" not found`),
	"cron-secret": cronJob(fromSecret).patched("cronjobs/status", hasSucceeded, `secrets "app" not found`),
	"backup": {pods: 1, want: "would make the Job fail", objects: map[string]string{
		"jobs": "spec: {backoffLimit: 0, template: {spec: {restartPolicy: Never, " + webContainer + "}}}",
	}},
	"ask-first": deployment(1, "", webContainer, "poddisruptionbudgets", budget("maxUnavailable: 0")).without("", "never allows an eviction"),
	"vault": workloadOf("statefulsets", 2, "podManagementPolicy: Parallel, ", onePerNode+webContainer).
		patched("pods/status", `{"status": {"conditions": [{"type": "Ready", "status": "False"}]}}`, "it has 1 of 2 pods ready"),

	"quorum":       workloadOf("statefulsets", 3, "", onePerNode+webContainer, "poddisruptionbudgets", budget("maxUnavailable: 1")),
	"singleton":    workloadOf("statefulsets", 1, "", webContainer),
	"recreate":     deployment(1, "strategy: {type: Recreate}, ", webContainer),
	"slow-stop":    deployment(2, "", "terminationGracePeriodSeconds: 3600, containers: [{name: web, image: web, lifecycle: {preStop: {sleep: {seconds: 40}}}}]"),
	"full-quota":   deployment(2, "", webContainer).withFullQuota(),
	"ingress":      deployment(3, "", "containers: [{name: web, image: web, ports: [{containerPort: 80, hostPort: 80}]}]", "poddisruptionbudgets", budget("maxUnavailable: 1")),
	"half-rollout": deployment(2, "", webContainer).patched("deployments", `{"spec": {`+brokenImage+`}}`, ""),
	"paused":       deployment(1, "", webContainer).patched("deployments", `{"spec": {"paused": true, `+brokenImage+`}}`, ""),
	"tolerant":     deployment(2, "", "tolerations: [{operator: Exists}], "+webContainer),
	"cron":         cronJob(webContainer).patched("cronjobs/status", hasSucceeded, ""),
	"cron-broken":  cronJob(fromSecret),
	"with-secret":  deployment(1, "", fromSecret, "secrets", "stringData: {a: b}"),
	"optional":     deployment(1, "", "containers: [{name: web, image: web, envFrom: [{secretRef: {name: app, optional: true}}]}]"),
	"one-replica":  deployment(1, "", webContainer, "poddisruptionbudgets", budget("minAvailable: 1")),
}

// realCluster has the real API server and controllers. The test is its scheduler and its kubelet.
type realCluster struct {
	*testing.T
	*apitest.ControlPlane
}

func (c realCluster) must(_ any, err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c realCluster) await(what string, isDone func() bool) {
	c.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !isDone(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.Fatal("no end of waiting for " + what)
		}
	}
}

func collectionOf(namespace, resource string) string {
	group := map[string]string{"deployments": "apis/apps", "statefulsets": "apis/apps", "jobs": "apis/batch", "cronjobs": "apis/batch", "poddisruptionbudgets": "apis/policy"}[resource]
	if group == "" {
		group = "api"
	}

	return "/" + group + "/v1/namespaces/" + namespace + "/" + resource
}

func (c realCluster) install(namespace string, a application) {
	c.must(c.Client.CoreV1().Namespaces().Create(c.Context(), &corev1.Namespace{Name: namespace}, metav1.CreateOptions{}))
	for resource, fields := range a.objects {
		body, err := yaml.YAMLToJSON([]byte("{metadata: {name: app}, " + fields + "}"))
		c.must(nil, err)
		c.must(c.Client.CoreV1().RESTClient().Post().AbsPath(collectionOf(namespace, resource)).SetHeader("Content-Type", "application/json").Body(body).DoRaw(c.Context()))
	}
}

// startPods puts the pods of a namespace on the worker, and returns how many are ready.
func (c realCluster) startPods(namespace string) (ready int) {
	pods := c.Client.CoreV1().Pods(namespace)
	list, err := pods.List(c.Context(), metav1.ListOptions{})
	c.must(nil, err)

	for _, p := range list.Items {
		if health.IsReady(&p) {
			ready++
			continue
		}

		c.must(nil, pods.Bind(c.Context(), &corev1.Binding{Name: p.Name, Target: corev1.ObjectReference{Name: "i-nodes"}}, metav1.CreateOptions{}))
		running := `{"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}`
		c.must(pods.Patch(c.Context(), p.Name, types.StrategicMergePatchType, []byte(running), metav1.PatchOptions{}, "status"))
	}

	return ready
}

// limit creates a quota for pods that exist. A pod that is created at the same time as its quota can stay uncounted for five minutes.
func (c realCluster) limit(namespace string, pods int64) {
	quotas := c.Client.CoreV1().ResourceQuotas(namespace)
	spec := corev1.ResourceQuotaSpec{Hard: corev1.ResourceList{corev1.ResourcePods: *apiresource.NewQuantity(pods, apiresource.DecimalSI)}}
	c.must(quotas.Create(c.Context(), &corev1.ResourceQuota{Name: "app", Spec: spec}, metav1.CreateOptions{}))

	c.await("the full quota", func() bool {
		quota, err := quotas.Get(c.Context(), "app", metav1.GetOptions{})
		return err == nil && quota.Status.Used.Pods().Value() == pods
	})
}

func (c realCluster) age(namespace string, a application) {
	if a.quota > 0 {
		c.limit(namespace, a.quota)
	}

	api := c.Client.CoreV1().RESTClient()
	if a.deleted != "" {
		c.must(api.Delete().AbsPath(collectionOf(namespace, a.deleted), "app").DoRaw(c.Context()))
	}

	for target, patch := range a.patches {
		resource, subresource, _ := strings.Cut(target, "/")
		path := collectionOf(namespace, resource) + "/app"
		switch resource {
		case "namespaces":
			path = "/api/v1/namespaces/" + namespace
		case "pods":
			path += "-0"
		}
		c.must(api.Patch(types.StrategicMergePatchType).AbsPath(path, subresource).Body([]byte(patch)).DoRaw(c.Context()))
	}
}

// audit returns the findings about applications by namespace, and the skipped checks.
func (c realCluster) audit(kubeconfig string) (found map[string]string, skipped []string) {
	client, err := kube.Open(kube.Config{Kubeconfig: kubeconfig})
	c.must(nil, err)
	defer client.Close()
	api := workloads.NewAPI(client)

	l := newLiveCluster(c.T)
	seen, err := observe.ReadStore(c.Context(), l.store, "lyra.k8s.local")
	c.must(nil, err)
	c.must(nil, errors.Join(seen.Observe(c.Context(), l), workloads.Inspect(c.Context(), seen, api, workloads.Options{})))

	found = map[string]string{}
	for _, f := range audit.Run(seen.Audit(), nil).Findings {
		if f.IsAboutOneWorkload() || f.ID == "MU710" {
			namespace, _, _ := strings.Cut(f.Subject, "/")
			found[namespace] += f.Summary("")
		}
	}

	return found, seen.Audit().SkippedChecks()
}

func TestTheAuditNamesTheFragileApplicationsAndNoHealthyOne(t *testing.T) {
	c := realCluster{t, apitest.StartWithWorkloads(t, "lyra.k8s.local")}
	for _, name := range []string{"i-masters", "i-nodes"} {
		c.must(c.Client.CoreV1().Nodes().Create(t.Context(), new(kubetest.ReadyNode(name, "a")), metav1.CreateOptions{}))
	}

	var fragile []string
	for _, name := range slices.Sorted(maps.Keys(applications)) {
		c.install(name, applications[name])
		if applications[name].want != "" {
			fragile = append(fragile, name)
		}
	}
	for name, a := range applications {
		c.await("the pods of "+name, func() bool { return c.startPods(name) == a.pods })
	}
	for name, a := range applications {
		c.age(name, a)
	}

	// Admission and the budgets' status follow a change with a delay.
	var found map[string]string
	var skipped []string
	c.await("the findings", func() bool {
		found, skipped = c.audit(c.Admin)
		return len(found) >= len(fragile)
	})
	for name, a := range applications {
		if got := found[name]; !strings.Contains(got, a.want) || (got == "") != (a.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, a.want)
		}
	}
	if len(skipped) > 0 {
		t.Errorf("an administrator's audit skips %q", skipped)
	}

	found, skipped = c.audit(c.ReadOnly)
	if got := slices.Sorted(maps.Keys(found)); !slices.Equal(got, []string{"ask-first", "backup", "vault"}) || len(skipped) != 1 {
		t.Errorf("a reader's audit names %q, and skips %q", got, skipped)
	}
}
