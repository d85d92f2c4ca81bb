package observe_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/observe/workloads"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// liveCluster is lyra's state store, cloud and API.
type liveCluster struct {
	cloud.Provider
	observe.API
	store   *mem.Store
	seen    *cloud.Observation
	nodes   []corev1.Node
	pods    []corev1.Pod
	budgets []policyv1.PodDisruptionBudget
	volumes []cloud.EtcdVolume
	free    int
	denied  string // the collection that cannot be listed

	persistentVolumes []corev1.PersistentVolume
	options           workloads.Options
	ownersAPI
}

func newLiveCluster(t *testing.T, edit ...string) *liveCluster {
	t.Helper()
	c := lyra(t, "1.35.2", edit...)
	l := &liveCluster{store: &mem.Store{Name: "state"}, seen: c.Cloud, free: 100}
	l.nodes = []corev1.Node{kubetest.ReadyNode("i-masters", "a"), kubetest.ReadyNode("i-nodes", "a")}
	l.seen.Groups[1].Subnets, l.seen.Groups[1].Desired = []string{"subnet-a"}, 1
	documents := strings.Split(string(c.Manifest), "---\n")
	l.put(t, "config", documents[0])
	l.put(t, "instancegroup/masters", documents[1])
	l.put(t, "instancegroup/nodes", documents[2])
	l.put(t, "kops-version.txt", "1.35.2")
	return l
}

func (l *liveCluster) put(t *testing.T, key, text string) {
	t.Helper()
	if _, err := l.store.Put(t.Context(), "lyra.k8s.local/"+key, []byte(text), store.Any); err != nil {
		t.Fatal(err)
	}
}

func (l *liveCluster) Observe(context.Context) (*cloud.Observation, error) { return l.seen, nil }

func (l *liveCluster) Subnets(_ context.Context, id string) ([]cloud.Subnet, error) {
	if l.denied == "subnets" {
		return nil, cloud.ErrDenied
	}
	return []cloud.Subnet{{ID: id, Free: l.free}}, nil
}

func (l *liveCluster) Get(_ context.Context, collection string, _ url.Values, _ int64, answer any) error {
	if path.Base(collection) == l.denied {
		return &apierrors.StatusError{ErrStatus: metav1.Status{Code: http.StatusForbidden, Message: "forbidden"}}
	}
	data, err := json.Marshal(map[string]any{"items": map[string]any{"nodes": l.nodes, "pods": l.pods, "poddisruptionbudgets": l.budgets, "persistentvolumes": l.persistentVolumes}[path.Base(collection)]})
	return errors.Join(err, json.Unmarshal(data, answer))
}

// wantReport expects one line about a subject that contains want, or none if want is empty. A line is a blocker's ID, an expectation's
// topic or "not checked", and then its text.
func (l *liveCluster) wantReport(t *testing.T, to cluster.DNSMode, subjects []string, want string) {
	t.Helper()
	c, err := observe.ReadStore(t.Context(), l.store, "lyra.k8s.local")
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(c.Observe(t.Context(), l), workloads.Inspect(t.Context(), c, l, l.options)); err != nil {
		t.Fatal(err)
	}
	var lines []string
	u := audit.CheckUpgrade(c.Audit(), to)
	for _, f := range u.Blockers {
		lines = append(lines, f.ID+": "+f.Observed)
	}
	for _, e := range u.Expect {
		lines = append(lines, e.Topic+": "+e.Text)
	}
	for _, text := range u.NotChecked {
		lines = append(lines, "not checked: "+text)
	}
	lines = slices.DeleteFunc(lines, func(line string) bool {
		return !slices.ContainsFunc(subjects, func(s string) bool { return strings.HasPrefix(line, s) })
	})
	if got := strings.Join(lines, "\n"); len(lines) > 1 || !strings.Contains(got, want) || (got == "") != (want == "") {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestABudgetBlocksOnlyIfItCanNeverAllowANeededEviction(t *testing.T) {
	type (
		budget = policyv1.PodDisruptionBudget
		pod    = corev1.Pod
	)
	const blocks = "MU710: PodDisruptionBudget shop/web never allows an eviction: "
	owner := func(apiVersion, kind string) []metav1.OwnerReference {
		return []metav1.OwnerReference{{APIVersion: apiVersion, Kind: kind, Name: "db", Controller: new(true)}}
	}
	for name, tt := range map[string]struct {
		change func(l *liveCluster, b *budget, p *pod)
		to     cluster.DNSMode
		want   string
	}{
		"minAvailable equals the replicas": {want: blocks + "with minAvailable 2 it requires 2 of 2 pods"},
		"maxUnavailable 0": {change: func(_ *liveCluster, b *budget, _ *pod) {
			b.Spec.MinAvailable, b.Spec.MaxUnavailable = nil, new(intstr.FromInt32(0))
		}, want: blocks + "with maxUnavailable 0"},
		"the status cannot be computed": {change: func(_ *liveCluster, b *budget, _ *pod) {
			b.Generation, b.Status.Conditions = 1, []metav1.Condition{{Type: "DisruptionAllowed", Reason: "SyncFailed", Message: "found no controllers"}}
		}, want: "(found no controllers)"},
		"a spare replica":      {change: func(_ *liveCluster, b *budget, _ *pod) { b.Status.ExpectedPods, b.Status.DisruptionsAllowed = 3, 1 }},
		"an unhealthy replica": {change: func(_ *liveCluster, b *budget, _ *pod) { b.Status.ExpectedPods = 3 }, want: "healthy, and the run stops after --drain-timeout: shop/web (2 of 3"},
		"an outdated status":   {change: func(_ *liveCluster, b *budget, _ *pod) { b.Generation = 2 }, want: "Drains: "},
		"two budgets that each allow it": {change: func(l *liveCluster, b *budget, _ *pod) {
			b.Status.DisruptionsAllowed = 1
			l.budgets = append(l.budgets, budget{Namespace: "shop", Name: "all", Spec: policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{}}})
		}, want: "MU710: PodDisruptionBudgets shop/all and shop/web both cover pod web-0"},
		"another namespace": {change: func(_ *liveCluster, _ *budget, p *pod) { p.Namespace = "other" }},
		"no selector":       {change: func(_ *liveCluster, b *budget, _ *pod) { b.Spec.Selector = nil }},
		"a DaemonSet":       {change: func(_ *liveCluster, _ *budget, p *pod) { p.OwnerReferences = owner("apps/v1", "DaemonSet") }},
		"a completed pod":   {change: func(_ *liveCluster, _ *budget, p *pod) { p.Status.Phase = corev1.PodSucceeded }},
		"an unready pod with AlwaysAllow": {change: func(_ *liveCluster, b *budget, p *pod) {
			p.Status.Conditions, b.Status.CurrentHealthy, b.Spec.UnhealthyPodEvictionPolicy = nil, 0, new(policyv1.AlwaysAllow)
		}},
		"a node outside the cluster's groups": {change: func(_ *liveCluster, _ *budget, p *pod) { p.Spec.NodeName = "virtual" }},
		"on the control plane":                {change: func(_ *liveCluster, _ *budget, p *pod) { p.Spec.NodeName = "i-masters" }, to: cluster.None, want: blocks},
		"on a control plane that stays":       {change: func(_ *liveCluster, _ *budget, p *pod) { p.Spec.NodeName = "i-masters" }},
		"managed by an operator":              {change: func(_ *liveCluster, b *budget, _ *pod) { b.OwnerReferences = owner("example.com/v1", "Database") }, want: "shop/web (managed by Database db)"},
		"annotated": {change: func(_ *liveCluster, b *budget, _ *pod) {
			b.Annotations = map[string]string{audit.AllowBlockedDrain: "true"}
		}, want: "until their pods are moved"},
		"forbidden":             {change: func(l *liveCluster, _ *budget, _ *pod) { l.denied = "poddisruptionbudgets" }, want: "not checked: PodDisruptionBudgets: "},
		"another cluster's API": {change: func(l *liveCluster, _ *budget, _ *pod) { l.nodes = nil }, want: "check --context"},
	} {
		t.Run(name, func(t *testing.T) {
			l, web := newLiveCluster(t), map[string]string{"app": "web"}
			p := kubetest.RunningPod("shop", "web-0", "i-nodes", "web", web)
			b := budget{
				Namespace: "shop", Name: "web",
				Spec:   policyv1.PodDisruptionBudgetSpec{MinAvailable: new(intstr.FromInt32(2)), Selector: &metav1.LabelSelector{MatchLabels: web}},
				Status: policyv1.PodDisruptionBudgetStatus{ExpectedPods: 2, DesiredHealthy: 2, CurrentHealthy: 2},
			}
			if tt.change != nil {
				tt.change(l, &b, &p)
			}
			l.pods, l.budgets = append(l.pods, p), append(l.budgets, b)
			l.wantReport(t, cmp.Or(tt.to, cluster.Hybrid), []string{"MU710", "Drains", "not checked: PodDisruptionBudgets"}, tt.want)
		})
	}
}

func TestValidationFailuresAreKnownBeforeTheRun(t *testing.T) {
	pending := func(name string) func(*liveCluster) {
		return func(l *liveCluster) {
			p := kubetest.RunningPod("kube-system", name, "", name, map[string]string{"k8s-app": name})
			p.Spec.PriorityClassName, p.Status.Phase = "system-cluster-critical", corev1.PodPending
			l.pods = append(l.pods, p)
		}
	}
	for want, change := range map[string]func(*liveCluster){
		"":                                       pending("dns-controller"),
		"kube-system/coredns is pending":         pending("coredns"),
		"node i-nodes is not Ready":              func(l *liveCluster) { l.nodes[1].Status.Conditions = nil },
		"i-nodes of nodes has not registered":    func(l *liveCluster) { l.nodes = l.nodes[:1] },
		"nodes has 1 of 2 instances":             func(l *liveCluster) { l.seen.Groups[1].Desired = 2 },
		"MU715: every node of nodes is cordoned": func(l *liveCluster) { l.nodes[0].Spec.Unschedulable, l.nodes[1].Spec.Unschedulable = true, true },
	} {
		l := newLiveCluster(t)
		change(l)
		l.wantReport(t, cluster.None, []string{"Validation", "MU714", "MU715"}, want)
	}
}

func TestAFullSubnetBlocksAGroupThatSurges(t *testing.T) {
	subjects := []string{"MU711", "not checked: free IP"}
	l := newLiveCluster(t)
	l.wantReport(t, cluster.None, subjects, "")
	l.free = 0
	l.wantReport(t, cluster.None, subjects, "MU711: nodes has too few free IP addresses")
	l.denied = "subnets"
	l.wantReport(t, cluster.None, subjects, "not checked: free IP addresses: denied")

	l = newLiveCluster(t, "role: Node,", "role: Node, rollingUpdate: {maxSurge: 0},")
	l.free = 0
	l.wantReport(t, cluster.None, subjects, "")
}

func TestTheLatestCompleteBackupCounts(t *testing.T) {
	for want, tt := range map[string]struct{ fields, prefix string }{
		"is 3 h old, although the backup interval is 15 min": {"", "backups/etcd/main"},
		"main is 3 h old":               {"manager: {backupInterval: 2h0m0s}", "backups/etcd/main"},
		"the backup interval is 15 min": {"backups: {backupStore: 'memory://state/lyra.k8s.local/own/'}", "own"},
		"has no backup in memory://state/lyra.k8s.local/backups/etcd/main": {"", "backups/etcd/events"},
		"not checked: etcd backups of main: they are outside":              {"backups: {backupStore: 's3://other/main'}", "backups/etcd/main"},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLiveCluster(t, "  cloudProvider:", "  etcdClusters: [{name: main, "+tt.fields+"}]\n  cloudProvider:")
			for age, file := range map[time.Duration]string{48 * time.Hour: "_etcd_backup.meta", 3 * time.Hour: "_etcd_backup.meta", time.Minute: "etcd.backup.gz"} {
				l.put(t, tt.prefix+"/"+time.Now().Add(-age).UTC().Format(time.RFC3339)+"-000001/"+file, "{}")
			}
			l.put(t, tt.prefix+"/control/etcd-cluster-spec", "{}")
			l.wantReport(t, cluster.None, []string{"etcd backup", "MU712", "not checked: etcd backups"}, want)
		})
	}
}

func TestABackupThatCannotBeRestoredDoesNotCount(t *testing.T) {
	for _, store := range []string{"", "backups: {backupStore: 's3://other/main'}"} {
		synctest.Test(t, func(t *testing.T) {
			l := newLiveCluster(t, "  cloudProvider:", "  containerd: {version: 1.7.28}\n  etcdClusters: [{name: main, version: 3.6.5, "+store+"}]\n  cloudProvider:")
			l.put(t, "backups/etcd/main/"+time.Now().UTC().Format(time.RFC3339)+"-000001/_etcd_backup.meta", "{}")
			l.wantReport(t, cluster.None, []string{"etcd backup", "MU712"}, "no backup of etcd cluster main can be restored: etcd-manager has no etcdutl")
		})
	}
}
