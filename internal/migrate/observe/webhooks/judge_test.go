package webhooks_test

import (
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/observe/webhooks"
)

const (
	newPods    = `rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]`
	everything = `rules: [{apiGroups: ["*"], apiVersions: ["*"], operations: [CREATE, UPDATE], resources: ["*"]}]`
)

func except(namespaces string) string {
	return ", namespaceSelector: {matchExpressions: [{key: kubernetes.io/metadata.name, operator: NotIn, values: [" + namespaces + "]}]}"
}

// The positions of pods in the result of [newCluster].
const (
	enginePod = iota
	agentPod
	cloudControllerPod
)

// newCluster has one control-plane node, Cilium, an application, and a webhook with one pod on a worker. fields are the webhook's.
func newCluster(t *testing.T, fields string) *webhooks.Cluster {
	t.Helper()
	configuration := webhooks.Configuration{Kind: webhooks.Validating}
	text := "{metadata: {name: policy}, webhooks: [{name: policy.example.com, clientConfig: {service: {namespace: policy, name: engine}}, " + fields + "}]}"
	if err := yaml.Unmarshal([]byte(text), &configuration); err != nil {
		t.Fatal(err)
	}

	ofKops := map[string]string{"kops.k8s.io/managed-by": "kops"}
	engine := map[string]string{"app": "engine"}

	return &webhooks.Cluster{
		Spec:           &cluster.Cluster{Networking: "cilium", Groups: []cluster.Group{{Role: cluster.RoleControlPlane, MinSize: 1, MaxSize: 1}}},
		Configurations: []webhooks.Configuration{configuration},
		Namespaces:     map[string]map[string]string{"kube-system": nil, "policy": nil, "shop": {"istio-injection": "enabled"}},
		Selectors:      map[webhooks.Service]map[string]string{{Namespace: "policy", Name: "engine"}: engine},
		Pods: []webhooks.Pod{
			{Namespace: "policy", Workload: "engine", Labels: engine, Node: "a", Role: cluster.RoleNode, IP: "100.96.1.7", Ready: true},
			{Namespace: "kube-system", Workload: "cilium", Labels: ofKops, Role: cluster.RoleControlPlane, DaemonSet: true, HostNetwork: true, InstallsCNI: true},
			{Namespace: "kube-system", Workload: "aws-cloud-controller-manager", Labels: ofKops, Role: cluster.RoleControlPlane, DaemonSet: true, HostNetwork: true},
			{Namespace: "monitoring", Workload: "node-exporter", Role: cluster.RoleControlPlane, DaemonSet: true, HostNetwork: true},
			{Namespace: "shop", Workload: "web", Node: "a", Role: cluster.RoleNode, Ready: true},
		},
	}
}

func secondPod(node string, budgeted bool) func(*webhooks.Cluster) {
	return func(c *webhooks.Cluster) {
		c.Pods[enginePod].Budgeted = budgeted
		second := c.Pods[enginePod]
		second.Node = node
		c.Pods = append(c.Pods, second)
	}
}

func threeControlPlaneNodes(c *webhooks.Cluster) {
	c.Spec.Groups[0].MinSize, c.Spec.Groups[0].MaxSize = 3, 3
}

func summarize(found []audit.Webhook) string {
	var lines []string
	for _, w := range found {
		verdict := "warns"
		switch {
		case w.BlocksWorkers && w.BlocksControlPlane:
			verdict = "blocks both"
		case w.BlocksWorkers:
			verdict = "blocks workers"
		case w.BlocksControlPlane:
			verdict = "blocks the control plane"
		}
		lines = append(lines, verdict+"; exempt "+w.Exempts)
	}

	return strings.Join(lines, "\n")
}

func TestAWebhookBlocksOnlyIfTheDeadlockIsCertain(t *testing.T) {
	const (
		ownPods    = "; exempt the namespace policy"
		systemPods = "; exempt the namespace kube-system"
		newNode    = "blocks the control plane"
	)
	itself, network := newPods+except("kube-system"), newPods+except("policy")
	onHostWith := func(spec string) func(*webhooks.Cluster) {
		manifest, err := audit.ReadManifest([]byte("{kind: Cluster, spec: {" + spec + "}}"))
		if err != nil {
			t.Fatal(err)
		}

		return func(c *webhooks.Cluster) { c.Fields, c.Pods[enginePod].HostNetwork = manifest.Spec, true }
	}
	rule := func(fields string) string {
		return `rules: [{apiGroups: [""], apiVersions: ["*"], ` + fields + "}]" + except("kube-system")
	}

	for name, tt := range map[string]struct {
		fields string
		change func(*webhooks.Cluster)
		want   string
	}{
		"its only pod needs it":           {itself, nil, "blocks workers" + ownPods},
		"it fails open":                   {itself + ", failurePolicy: Ignore", nil, ""},
		"two pods on one node":            {itself, secondPod("a", false), "blocks workers" + ownPods},
		"two pods on one node, a budget":  {itself, secondPod("a", true), "warns" + ownPods},
		"two pods on two nodes":           {itself, secondPod("b", false), "warns" + ownPods},
		"its second pod is not ready":     {itself, func(c *webhooks.Cluster) { secondPod("b", true)(c); c.Pods[enginePod].Ready = false }, "blocks workers" + ownPods},
		"its pod is static":               {itself, func(c *webhooks.Cluster) { c.Pods[enginePod].Static = true }, ""},
		"its node is not replaced":        {itself, func(c *webhooks.Cluster) { c.Pods[enginePod].Role = "" }, ""},
		"its pod is on the control plane": {itself, func(c *webhooks.Cluster) { c.Pods[enginePod].Role = cluster.RoleControlPlane }, newNode + ownPods},
		"a label exempts its pod":         {itself + ", objectSelector: {matchExpressions: [{key: app, operator: NotIn, values: [engine]}]}", nil, ""},
		"a condition may exempt its pod":  {itself + ", matchConditions: [{name: c, expression: 'false'}]", nil, "warns" + ownPods},
		"it is called by a URL":           {itself, func(c *webhooks.Cluster) { c.Configurations[0].Webhooks[0].ClientConfig.Service = nil }, ""},
		"its Service is gone":             {itself, func(c *webhooks.Cluster) { c.Selectors = nil }, "warns; exempt "},
		"its Service selects no pods":     {itself, func(c *webhooks.Cluster) { c.Selectors[webhooks.Service{Namespace: "policy", Name: "engine"}] = nil }, ""},

		"all operations":        {rule(`operations: ["*"], resources: [pods]`), nil, "blocks workers" + ownPods},
		"only updates":          {rule(`operations: [UPDATE], resources: [pods]`), nil, ""},
		"only another resource": {rule(`operations: [CREATE], resources: [services, pods/exec]`), nil, ""},
		"all subresources":      {rule(`operations: [CREATE], resources: ["pods/*"]`), nil, "blocks workers" + ownPods},
		"only the binding":      {rule(`operations: [CREATE], resources: [pods/binding]`), nil, "blocks workers" + ownPods},
		"another scope":         {rule(`operations: [CREATE], resources: [pods], scope: Cluster`), nil, ""},

		"the CNI needs it":                {network, nil, newNode + systemPods},
		"the CNI has lost its pods":       {network, func(c *webhooks.Cluster) { c.Pods = c.Pods[:agentPod] }, newNode + systemPods},
		"three control-plane nodes":       {network, threeControlPlaneNodes, "warns" + systemPods},
		"its pod has the host's network":  {network, func(c *webhooks.Cluster) { c.Pods[enginePod].HostNetwork = true }, ""},
		"only the CNI forwards Services":  {network, onHostWith("kubeProxy: {enabled: false}"), newNode + systemPods},
		"the API server calls its pod":    {network, onHostWith("kubeProxy: {enabled: false}, metricsServer: {enabled: true}"), ""},
		"pods have addresses of the VPC":  {network, func(c *webhooks.Cluster) { c.Spec.VPCPodNetwork = "Amazon VPC CNI" }, ""},
		"the cloud routes to pods":        {network, func(c *webhooks.Cluster) { c.Spec.Networking = "kubenet" }, ""},
		"pods have IPv6 addresses":        {network, func(c *webhooks.Cluster) { c.Pods[enginePod].IP = "2001:db8::7" }, ""},
		"only other system pods need it":  {newPods + except("policy, kube-system"), nil, ""},
		"Flannel has its own namespace":   {newPods + except("policy, kube-system"), func(c *webhooks.Cluster) { c.Spec.Networking = "flannel" }, newNode + "; exempt the namespace kube-flannel"},
		"the CNI and its own pod need it": {newPods, nil, "blocks both; exempt the namespaces kube-system, policy"},
		"its host's network goes with the old node": {network, func(c *webhooks.Cluster) {
			c.Pods[enginePod].HostNetwork, c.Pods[enginePod].Role = true, cluster.RoleControlPlane
		}, newNode + systemPods},
		"a CNI that kOps does not install": {newPods + except("policy, kube-system"), func(c *webhooks.Cluster) {
			c.Spec.Networking, c.Pods[agentPod].Namespace = "cni", "calico-system"
		}, newNode + "; exempt the namespace calico-system"},
		"only the cloud controller needs it": {network + ", objectSelector: {matchLabels: {checked: 'yes'}}", func(c *webhooks.Cluster) {
			c.Pods[cloudControllerPod].Labels = map[string]string{"checked": "yes"}
		}, newNode + systemPods},
		"a label exempts kube-system": {newPods + ", namespaceSelector: {matchExpressions: [{key: skip, operator: DoesNotExist}]}", func(c *webhooks.Cluster) {
			c.Namespaces["kube-system"] = map[string]string{"skip": ""}
		}, "blocks workers" + ownPods},

		"Nodes need it":                        {everything + except("policy, kube-system"), nil, newNode + "; exempt the resources nodes, ciliumnodes"},
		"Nodes need it, with three such nodes": {everything + except("policy, kube-system"), threeControlPlaneNodes, newNode + "; exempt the resources nodes, ciliumnodes"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, tt.fields)
			if tt.change != nil {
				tt.change(c)
			}

			found := webhooks.Judge(*c)
			if got := summarize(found); got != tt.want {
				t.Errorf("got %q, want %q\n%+v", got, tt.want, found)
			}
		})
	}
}

// Each case has the rules and the selectors of a webhook that fails closed in a default installation, or in Linkerd's for high availability.
func TestCommonWebhooksAreNoRisk(t *testing.T) {
	selector := func(kind string, expressions ...string) string {
		return ", " + kind + "Selector: {matchExpressions: [{key: " + strings.Join(expressions, "}, {key: ") + "}]}"
	}
	const notInjected = "sidecar.istio.io/inject, operator: NotIn, values: ['false']"

	for source, tt := range map[string]struct{ namespace, fields string }{
		// kOps v1.36.2, upup/models/cloudup/resources/addons. The snapshot controller's webhook fails open, and is about snapshots.
		"certmanager.io": {"kube-system", `rules: [{apiGroups: [cert-manager.io, acme.cert-manager.io], apiVersions: [v1], operations: [CREATE, UPDATE], resources: ["*/*"]}]`},
		"eks-pod-identity-webhook.addons.k8s.io": {"kube-system", newPods +
			selector("object", "kops.k8s.io/managed-by, operator: NotIn, values: [kops]", "k8s-app, operator: NotIn, values: [kube-apiserver]")},
		"aws-load-balancer-controller.addons.k8s.io, by namespace": {"kube-system", newPods +
			selector("namespace", "elbv2.k8s.aws/quic-server-id-inject, operator: In, values: [enabled]")},
		"aws-load-balancer-controller.addons.k8s.io, by pod": {"kube-system", newPods +
			selector("namespace", "elbv2.k8s.aws/alb-target-control-agent-injection, operator: DoesNotExist") +
			selector("object", "elbv2.k8s.aws/alb-target-control-agent-inject, operator: In, values: ['true']")},

		// istio/istio, manifests/charts/default/templates/mutatingwebhook.yaml
		"Istio, by namespace": {"istio-system", newPods + selector("namespace", "istio-injection, operator: In, values: [enabled]") + selector("object", notInjected)},
		"Istio, by pod": {"istio-system", newPods +
			selector("namespace", "istio-injection, operator: DoesNotExist", "istio.io/rev, operator: DoesNotExist") +
			selector("object", "sidecar.istio.io/inject, operator: In, values: ['true']", "istio.io/rev, operator: DoesNotExist")},

		// linkerd-proxy-injector-webhook-config, as linkerd install creates it
		"Linkerd": {"linkerd", newPods +
			selector("namespace", "config.linkerd.io/admission-webhooks, operator: NotIn, values: [disabled]",
				"kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, cert-manager]") +
			selector("object", "linkerd.io/control-plane-component, operator: DoesNotExist", "linkerd.io/cni-resource, operator: DoesNotExist")},

		// kyverno/kyverno, the defaults of its chart for config.webhooks and config.excludeKyvernoNamespace, with a policy for pods
		"Kyverno": {"kyverno", newPods + except("kube-system, kyverno")},

		// check-ignore-label.gatekeeper.sh, as in the documentation of open-policy-agent/gatekeeper. Its webhooks for all resources fail open.
		"Gatekeeper": {"gatekeeper-system", `rules: [{apiGroups: [""], apiVersions: ["*"], operations: [CREATE, UPDATE], resources: [namespaces]}]` + except("gatekeeper-system")},
	} {
		for _, networking := range []string{"cilium", "calico", "kindnet", "kopeio", "kuberouter", "kubenet"} {
			c := newCluster(t, tt.fields)
			c.Spec.Networking = networking

			engine := &c.Pods[enginePod]
			c.Configurations[0].Webhooks[0].ClientConfig.Service.Namespace, engine.Namespace = tt.namespace, tt.namespace
			c.Selectors = map[webhooks.Service]map[string]string{{Namespace: tt.namespace, Name: "engine"}: {"app": "engine"}}
			c.Namespaces[tt.namespace] = nil
			switch tt.namespace {
			case "kube-system":
				engine.Labels["kops.k8s.io/managed-by"] = "kops"
			case "linkerd":
				engine.Labels["linkerd.io/control-plane-component"] = "proxy-injector"
			}

			if found := webhooks.Judge(*c); len(found) > 0 {
				t.Errorf("%s with %s: %+v", source, networking, found)
			}
		}
	}
}
