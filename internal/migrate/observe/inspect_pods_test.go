package observe_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/yaml"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/workloads"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// inspected returns the audit's input, with a provider that may wrap l.
func (l *liveCluster) inspected(t *testing.T, provider cloud.Provider) audit.Input {
	t.Helper()
	c, err := observe.ReadStore(t.Context(), l.store, "lyra.k8s.local")
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(c.Observe(t.Context(), provider), workloads.Inspect(t.Context(), c, l, l.options)); err != nil {
		t.Fatal(err)
	}

	return c.Audit()
}

// wantShown expects one blocker or warning with an ID that has all the texts, or none if there are no texts.
func wantShown(t *testing.T, in audit.Input, id string, texts ...string) {
	t.Helper()
	r := audit.Run(in, nil)

	var shown []string
	for _, f := range slices.Concat(r.Blockers(), r.Warnings()) {
		if f.ID == id {
			shown = append(shown, fmt.Sprintf("%s %s; %s", f.Severity, f.Observed, f.Next))
		}
	}
	if len(shown) != min(len(texts), 1) {
		t.Fatalf("got %q, want %q", shown, texts)
	}

	for _, text := range texts {
		if !strings.Contains(shown[0], text) {
			t.Errorf("%q lacks %q", shown[0], text)
		}
	}
}

// parse sets the fields of an object that some YAML has.
func parse(t *testing.T, text string, into any) {
	t.Helper()
	if err := yaml.UnmarshalStrict([]byte(text), into); err != nil {
		t.Fatal(err)
	}
}

func (l *liveCluster) addWorker(name string) {
	l.nodes = append(l.nodes, kubetest.ReadyNode(name, "a"))
	g := &l.seen.Groups[1]
	g.Instances = append(g.Instances, cloud.Instance{ID: name, State: "running", Generation: cloud.GenerationNew})
	g.Desired++
}

func TestABudgetThatAllowsNoEvictionTodayIsAWarning(t *testing.T) {
	l, web := newLiveCluster(t), map[string]string{"app": "web"}
	l.pods = []corev1.Pod{kubetest.RunningPod("shop", "web-0", "i-nodes", "web", web)}
	l.budgets = []policyv1.PodDisruptionBudget{{
		Namespace: "shop", Name: "web",
		Spec:   policyv1.PodDisruptionBudgetSpec{MinAvailable: new(intstr.FromInt32(1)), Selector: &metav1.LabelSelector{MatchLabels: web}},
		Status: policyv1.PodDisruptionBudgetStatus{ExpectedPods: 2, DesiredHealthy: 1, CurrentHealthy: 1},
	}}
	wantShown(t, l.inspected(t, l), "MU728", "shop/web (1 of 2 pods healthy)")

	l.budgets[0].Status.ExpectedPods, l.budgets[0].Annotations = 1, map[string]string{audit.AllowBlockedDrain: "true"}
	wantShown(t, l.inspected(t, l), "MU728", "shop/web")

	l.budgets[0].Status.DisruptionsAllowed = 1
	wantShown(t, l.inspected(t, l), "MU728")
}

func TestAPodThatNothingCreatesAgainBlocks(t *testing.T) {
	l := newLiveCluster(t)
	finished := kubetest.RunningPod("shop", "finished", "i-nodes", "", nil)
	finished.Status.Phase = corev1.PodSucceeded
	l.pods = []corev1.Pod{
		finished, kubetest.StaticPod("kube-proxy", "i-nodes"), kubetest.RunningPod("shop", "web-0", "i-nodes", "web", nil),
		kubetest.RunningPod("kube-system", "muster-pull-probe", "i-nodes", "", nil), kubetest.RunningPod("shop", "elsewhere", "virtual", "", nil),
	}
	released := kubetest.RunningPod("shop", "web-5d8f-x7k2p", "i-nodes", "", map[string]string{health.LabelReleased: "5d8f"})
	released.Annotations = map[string]string{health.LabelReleased: `{"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "web-5d8f"}`}
	l.pods = append(l.pods, released, kubetest.RunningPod("shop", "muster-trial-0123456789", "i-nodes", "", map[string]string{health.LabelTrial: "true"}))
	wantShown(t, l.inspected(t, l), "MU760")

	l.pods = append(l.pods, kubetest.RunningPod("shop", "debug", "i-nodes", "", nil))
	in := l.inspected(t, l)
	wantShown(t, in, "MU760", "kubectl -n shop get pod/debug --output yaml > pods-shop.yaml")

	blockers := func(in audit.Input, accepted ...audit.Acceptance) []audit.Finding {
		all := audit.CheckUpgrade(in, cluster.None, accepted...).Blockers
		return slices.DeleteFunc(all, func(f audit.Finding) bool { return f.ID != audit.PodIsLost })
	}
	found := blockers(in)
	if len(found) != 1 || found[0].Subject != "shop/pod/debug" || len(blockers(in, found[0].Accept("a shell"))) > 0 {
		t.Errorf("want one blocker that can be accepted, got %v", found)
	}

	for i := range 1000 {
		l.pods = append(l.pods, kubetest.RunningPod("ci", fmt.Sprint("build-", i), "i-nodes", "", nil))
	}
	if found := blockers(l.inspected(t, l)); len(found) != 1001 || !strings.Contains(found[0].Next, "get pods --all-namespaces") {
		t.Errorf("got %d blockers", len(found))
	}

	l.options.Ignores = func(*corev1.Pod) bool { return true }
	wantShown(t, l.inspected(t, l), "MU760")
}

func TestAZonalVolumeIsReportedIfItsGroupHasOtherZones(t *testing.T) {
	const inZone = `{claimRef: {namespace: shop, name: data}, nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [
		{key: topology.ebs.csi.aws.com/zone, operator: In, values: [%s]}]}]}}}`
	for name, tt := range map[string]struct {
		volume, group string
		nodes         int
		want          []string
	}{
		"fewer nodes than zones":     {"a", "a b", 1, []string{"medium", "shop/data (a)", "nodes may launch"}},
		"a node for each zone":       {"a", "a b", 2, []string{"low", "shop/data (a)"}},
		"a group with a single zone": {"a", "a", 1, nil},
		"a volume for all its zones": {"a, b", "a b", 1, nil},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLiveCluster(t)
			l.seen.Groups[1].Zones, l.seen.Groups[1].Desired = strings.Fields(tt.group), tt.nodes
			l.pods, l.persistentVolumes = []corev1.Pod{kubetest.RunningPod("shop", "db-0", "i-nodes", "db", nil)}, make([]corev1.PersistentVolume, 1)
			parse(t, "{volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]}", &l.pods[0].Spec)
			parse(t, fmt.Sprintf(inZone, tt.volume), &l.persistentVolumes[0].Spec)

			wantShown(t, l.inspected(t, l), "MU761", tt.want...)

			if tt.nodes < len(l.seen.Groups[1].Zones) && tt.want != nil { // the advice is a group for that zone
				l.seen.Groups = append(l.seen.Groups, cloud.Group{Name: "nodes-a", Role: cluster.RoleNode, Zones: []string{"a"}, Desired: 1})
				wantShown(t, l.inspected(t, l), "MU761", "low")
			}
		})
	}
}

func TestWhatPodsRelyOnAndNewNodesWouldLack(t *testing.T) {
	managed := func(manager, fields string) string {
		return fmt.Sprintf("managedFields: [{manager: %s, fieldsV1: %s}]", manager, fields)
	}
	labeled := func(manager, key string) string {
		return fmt.Sprintf("{metadata: {labels: {%s: shop}, %s}}", key, managed(manager, `{"f:metadata": {"f:labels": {".": {}, "f:`+key+`": {}}}}`))
	}
	tainted := func(manager, key string) string {
		return fmt.Sprintf("{metadata: {%s}, spec: {taints: [{key: %s, value: shop, effect: NoSchedule}]}}", managed(manager, `{"f:spec": {"f:taints": {}}}`), key)
	}
	requires := func(terms string) string {
		return "{spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [" + terms + "]}}}}}"
	}
	ownedBy := func(kind string) func(*liveCluster) {
		return func(l *liveCluster) { l.pods[0].OwnerReferences[0].Kind = kind }
	}

	const (
		selectsTeam = "{spec: {nodeSelector: {team: shop}}}"
		tolerates   = "{spec: {tolerations: [{key: dedicated, operator: Exists}]}}"
		hasTeam     = "{matchExpressions: [{key: team, operator: Exists}]}"
		hasName     = "{matchFields: [{key: metadata.name, operator: In, values: [i-nodes]}]}"
		keepLabel   = "kops edit instancegroup nodes --name lyra.k8s.local --set spec.nodeLabels=team=shop"
		keepTaint   = "--set spec.taints=dedicated=shop:NoSchedule"
		pinned      = "tied to the names of nodes"
	)
	byHand := labeled("kubectl-label", "team")

	for name, tt := range map[string]struct {
		node, pod, spec string
		change          func(*liveCluster)
		// want are parts of the finding. isUnsure means that it never becomes a blocker.
		want     []string
		isUnsure bool
	}{
		"a label by kubectl":    {node: byHand, pod: selectsTeam, want: []string{"pods of ReplicaSet shop/web need the label team=shop", "by hand on 1 of 1 node", keepLabel}},
		"a label of no manager": {node: "{metadata: {labels: {team: shop}}}", pod: selectsTeam, want: []string{keepLabel}},
		"a required affinity":   {node: byHand, pod: requires(hasTeam), want: []string{keepLabel}},
		"a DaemonSet":           {node: byHand, pod: selectsTeam, change: ownedBy("DaemonSet"), want: []string{"DaemonSet shop/web"}},
		"an unknown program":    {node: labeled("sorter", "team"), pod: selectsTeam, want: []string{"by sorter", keepLabel}, isUnsure: true},
		"one of two nodes": {
			node: byHand, pod: selectsTeam, change: func(l *liveCluster) { l.addWorker("i-2") }, want: []string{"on 1 of 2 nodes", "every new node of the group gets it", keepLabel},
		},
		"a value for each node": {node: byHand, pod: requires(hasTeam), want: []string{"team=*", "on 1,001 of 1,001 nodes", "and 998 more", "an instance group of their own"}, change: func(l *liveCluster) {
			for i := range 1000 {
				name := fmt.Sprint("i-", i)
				l.addWorker(name)
				l.nodes[len(l.nodes)-1].Labels = map[string]string{"team": name}

				pod := kubetest.RunningPod("shop", name, name, name, nil)
				pod.Spec.Affinity = l.pods[0].Spec.Affinity
				l.pods = append(l.pods, pod)
			}
		}},
		"another value in the spec": {node: byHand, pod: selectsTeam, spec: "nodeLabels: {team: ads},", want: []string{"an instance group of their own"}},

		"nobody selects the label":  {node: byHand, pod: "{}"},
		"the spec has the label":    {node: byHand, pod: selectsTeam, spec: "nodeLabels: {team: shop},"},
		"the kubelet's spec has it": {node: byHand, pod: selectsTeam, spec: "kubelet: {nodeLabels: {team: shop}},"},
		"another term will do":      {node: byHand, pod: requires(hasTeam + ", {matchExpressions: [{key: gpu, operator: DoesNotExist}]}")},
		"node-feature-discovery":    {node: labeled("nfd-master", "team"), pod: selectsTeam},
		"the GPU operator":          {node: labeled("gpu-operator", "team"), pod: selectsTeam},
		"a CSI driver's label":      {node: labeled("kubelet", "team"), pod: selectsTeam},
		"a zone":                    {node: labeled("kubectl-label", corev1.LabelTopologyZone), pod: "{spec: {nodeSelector: {topology.kubernetes.io/zone: shop}}}"},
		"another group will have it": {node: byHand, pod: selectsTeam, change: func(l *liveCluster) {
			parse(t, labeled("kops-controller", "team"), &l.nodes[0])
		}},

		"a hostname":             {node: labeled("kubelet", corev1.LabelHostname), pod: "{spec: {nodeSelector: {kubernetes.io/hostname: shop}}}", want: []string{pinned}},
		"a node's name":          {node: "{}", pod: requires(hasName), want: []string{pinned}},
		"nodeName in a template": {node: "{}", pod: "{metadata: {" + managed("kube-controller-manager", `{"f:spec": {"f:nodeName": {}}}`) + "}}", want: []string{pinned}},
		"a DaemonSet's own node": {node: "{}", pod: requires(hasName), change: ownedBy("DaemonSet")},
		"an operator's own node": {node: "{}", pod: requires(hasName), change: ownedBy("InstanceManager")},

		"a taint by kubectl":     {node: tainted("kubectl-taint", "dedicated"), pod: tolerates, want: []string{"by hand", keepTaint}},
		"a rewritten taint":      {node: tainted("kube-controller-manager", "dedicated"), pod: tolerates, want: []string{keepTaint}, isUnsure: true},
		"the spec has the taint": {node: tainted("kubelet", "dedicated"), pod: tolerates, spec: "taints: ['dedicated=shop:NoSchedule'],"},
		"all taints will do":     {node: tainted("kubectl-taint", "dedicated"), pod: "{spec: {tolerations: [{operator: Exists}]}}"},
		"a taint of Kubernetes":  {node: tainted("kubectl-taint", corev1.TaintNodeUnschedulable), pod: "{spec: {tolerations: [{key: node.kubernetes.io/unschedulable, operator: Exists}]}}"},
		"others would lose their nodes": {node: tainted("kubectl-taint", "dedicated"), pod: tolerates, want: []string{"do not tolerate the taint"}, change: func(l *liveCluster) {
			l.addWorker("i-2")
			l.pods = append(l.pods, kubetest.RunningPod("shop", "other-0", "i-2", "other", nil))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLiveCluster(t, "role: Node,", "role: Node, "+tt.spec)
			l.pods = []corev1.Pod{kubetest.RunningPod("shop", "web-0", "i-nodes", "web", nil)}
			parse(t, tt.node, &l.nodes[1])
			parse(t, tt.pod, &l.pods[0])
			if tt.change != nil {
				tt.change(l)
			}

			in := l.inspected(t, l)
			wantShown(t, in, "MU762", tt.want...)
			if blocks := len(drift.OfNodeSettings(in.LostNodeSettings())) > 0; blocks != (tt.want != nil && !tt.isUnsure) {
				t.Errorf("it is a change that blocks: %t", blocks)
			}
		})
	}
}

// protectingCloud protects all instances. It reads only the first of them if it has an error.
type protectingCloud struct {
	*liveCluster
	err error
}

func (p protectingCloud) TerminationProtection(_ context.Context, ids []string) (map[string]bool, error) {
	if p.err != nil {
		ids = ids[:1]
	}

	protected := map[string]bool{}
	for _, id := range ids {
		protected[id] = true
	}

	return protected, p.err
}

func TestTerminationProtectionBlocks(t *testing.T) {
	const modify = "aws --region us-east-1 ec2 modify-instance-attribute --no-disable-api-termination --instance-id"

	l := newLiveCluster(t)
	wantShown(t, l.inspected(t, protectingCloud{l, nil}), "MU729", "i-masters of masters, i-nodes of nodes", modify+" i-masters && "+modify+" i-nodes")

	for i := range 1000 {
		l.addWorker(fmt.Sprint("i-", i))
	}
	wantShown(t, l.inspected(t, protectingCloud{l, nil}), "MU729", "and 999 more", "instancegroup,Values=masters,nodes", "| xargs -n 1 "+modify)

	l = newLiveCluster(t, "role: Node,", "role: Node, rollingUpdate: {drainAndTerminate: false},")
	wantShown(t, l.inspected(t, protectingCloud{l, nil}), "MU729", "for i-masters of masters, so")
}

func TestNoMigrationStartsIfTerminationProtectionMayNotBeRead(t *testing.T) {
	l := newLiveCluster(t)
	r := audit.Run(l.inspected(t, protectingCloud{l, cloud.ErrDenied}), nil)

	if len(r.Denied) != 1 || !strings.HasPrefix(r.Denied[0], "termination protection of 1 instance") || !strings.Contains(r.Denied[0], "muster iam operator-policy") {
		t.Errorf("the denied reads are %q", r.Denied)
	}
}
