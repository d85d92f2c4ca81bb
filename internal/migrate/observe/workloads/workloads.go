// Package workloads reads what a cluster's API shows of the validations and drains that a run will do.
//
// It is apart from package observe because it needs Kubernetes's libraries, which the web pages do without.
package workloads

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/observe/access"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

// maxPageBytes bounds one page of a list.
const maxPageBytes = 32 << 20

// API is a cluster's API server.
type API interface {
	// Get decodes the JSON at a path into answer. limit is in bytes.
	Get(ctx context.Context, path string, query url.Values, limit int64, answer any) error
}

// Inspect reads into c what the upgrade checks need, including the cluster's PodDisruptionBudgets, PersistentVolumes, Nodes and pods.
func Inspect(ctx context.Context, c *observe.Cluster, api observe.API) error {
	if err := c.Inspect(ctx, api); err != nil || api == nil || c.Cloud == nil || !c.Audit().NeedsMigration() {
		return err
	}
	reading, cancel := context.WithTimeout(ctx, observe.InspectTimeout)
	defer cancel()
	if err := readWorkloads(reading, c, api); err != nil {
		c.AddInspectionGap(audit.GapBudgets, humanize.Line(err.Error()))
	}
	return ctx.Err()
}

func readWorkloads(ctx context.Context, c *observe.Cluster, api observe.API) error {
	nodes := nodesByInstance{}
	if err := eachObject(ctx, api, "/api/v1/nodes", nodes.add); err != nil {
		return err
	}
	status := &audit.Health{}
	groups, err := validateNodes(c, nodes, status)
	if err != nil {
		return err
	}
	budgets, volumes := budgetIndex{}, newVolumeIndex(nodes, groups, c.Cloud)
	if err := eachObject(ctx, api, "/apis/policy/v1/poddisruptionbudgets", budgets.add); err != nil {
		c.AddInspectionGap("PodDisruptionBudgets", humanize.Line(err.Error()))
	}
	hooks, err := readWebhookIndex(ctx, api)
	if err != nil {
		c.AddInspectionGap(audit.GapWebhooks, humanize.Line(err.Error()))
	}

	settings := newSettingIndex(nodes, groups, c.Features)
	var bare []audit.PodName
	err = eachObject(ctx, api, "/api/v1/pods", func(pod corev1.Pod) {
		p := &pod
		if health.IsTrial(p) {
			return
		}

		volumes.recordPod(p)
		g, onInstance := groups[p.Spec.NodeName]
		hooks.recordPod(p, g.Role, budgets)
		settings.recordPod(p)
		if onInstance && isBare(p) {
			bare = append(bare, audit.PodName{Namespace: p.Namespace, Name: p.Name})
		}
		if f, fails := podFailure(p, onInstance); fails {
			status.Failures = append(status.Failures, f)
		}
		if onInstance && !g.RollingUpdate.Manual && g.Role != cluster.RoleAPIServer && health.IsEvictable(p) {
			budgets.recordPod(p, g.Role)
		}
	})
	if err != nil {
		return err
	}

	judged := hooks.judge(c)
	c.Inspection.Run.Webhooks = judged.Found
	if judged.Skipped != "" {
		c.AddSkippedCheck(audit.GapWebhooks, judged.Skipped)
	}

	err = eachObject(ctx, api, "/api/v1/persistentvolumes", volumes.add)
	if isDenied(err) {
		c.AddDeniedRead("PersistentVolumes", humanize.Line(err.Error())+"; allow the kubeconfig's user to list persistentvolumes; "+access.Advice)
	} else if err != nil {
		c.AddInspectionGap("PersistentVolumes", humanize.Line(err.Error()))
	}
	c.Inspection.Run.Health, c.Inspection.Run.Budgets, c.Inspection.Run.NodeVolumes = status, budgets.blockingBudgets(), volumes.found
	c.Inspection.Run.BarePods, c.Inspection.Run.NodeSettings, c.Inspection.Run.ZonalVolumes = bare, settings.settings(), volumes.zonal
	return nil
}

// podFailure returns why a pod fails validation. Like a run, it ignores dns-controller and terminated instances' pods.
func podFailure(p *corev1.Pod, onInstance bool) (reason string, fails bool) {
	f, fails := health.PodFailure(p)
	if health.IsDNSController(p) || health.BelongsToNode(p) && !onInstance {
		return "", false
	}
	return f.String(), fails
}

// validateNodes adds the failures of the instance groups to status, and returns the instance group of each Node, by name.
func validateNodes(c *observe.Cluster, nodes nodesByInstance, status *audit.Health) (map[string]cluster.Group, error) {
	groups := map[string]cluster.Group{}
	for _, g := range c.Cloud.Groups {
		at := slices.IndexFunc(c.Spec.Groups, func(s cluster.Group) bool { return s.Name == g.Name })
		if at < 0 || g.Role == cluster.RoleBastion {
			continue
		}
		for _, name := range nodes.validate(g, status) {
			groups[name] = c.Spec.Groups[at]
		}
	}
	if len(groups) == 0 {
		return nil, errors.New("no Node of the API server is an instance of the cluster; check --context")
	}
	return groups, nil
}

// nodesByInstance has each Node under its name, and under the end of its provider ID.
type nodesByInstance map[string][]*corev1.Node

func (x nodesByInstance) add(summary nodeSummary) {
	meta := metav1.ObjectMeta{Name: summary.Metadata.Name, Labels: summary.Metadata.Labels, ManagedFields: summary.Metadata.ManagedFields}
	n := &corev1.Node{ObjectMeta: meta, Spec: summary.Spec, Status: corev1.NodeStatus{Conditions: summary.Status.Conditions}}
	for _, key := range []string{n.Name, path.Base(n.Spec.ProviderID)} {
		x[key] = append(x[key], n)
	}
}

// lookup returns the Node of an instance; nil if it has not registered.
func (x nodesByInstance) lookup(i cloud.Instance) *corev1.Node {
	for _, n := range slices.Concat(x[path.Base(i.ID)], x[path.Base(i.Name)]) {
		if i.RunsNode(n.Name, n.Spec.ProviderID) {
			return n
		}
	}
	return nil
}

// validate adds the failures of a group to status, and returns the names of its Nodes.
func (x nodesByInstance) validate(g cloud.Group, status *audit.Health) (names []string) {
	fail := func(format string, args ...any) {
		status.Failures = append(status.Failures, fmt.Sprintf(format, args...))
	}
	running, cordoned := g.Living(), 0
	if len(running) < g.Desired {
		fail("instance group %s has %d of %d instances", g.Name, len(running), g.Desired)
	}
	for _, i := range running {
		n := x.lookup(i)
		if n == nil {
			fail("instance %s of %s has not registered", i.ID, g.Name)
			continue
		}
		if problem := health.NodeProblem(n); problem != "" {
			fail("node %s %s", n.Name, problem)
		}
		if names = append(names, n.Name); n.Spec.Unschedulable {
			cordoned++
		}
	}
	if g.Role == cluster.RoleNode && cordoned > 0 && cordoned == len(running) {
		status.Cordoned = append(status.Cordoned, g.Name)
	}
	return names
}

// nodeSummary has only the fields that are needed, which makes a large cluster much cheaper to decode.
type nodeSummary struct {
	Metadata struct {
		Name          string
		Labels        map[string]string
		ManagedFields []metav1.ManagedFieldsEntry
	}
	Spec   corev1.NodeSpec
	Status struct{ Conditions []corev1.NodeCondition }
}

// eachObject visits the objects of a collection, a page at a time.
func eachObject[T any](ctx context.Context, api API, collection string, visit func(T)) error {
	for query := (url.Values{"limit": {"500"}}); ; {
		var page struct {
			Metadata struct{ Continue string }
			Items    []T
		}
		if err := api.Get(ctx, collection, query, maxPageBytes, &page); err != nil {
			return fmt.Errorf("list %s: %w", path.Base(collection), err)
		}
		for _, item := range page.Items {
			visit(item)
		}
		if page.Metadata.Continue == "" {
			return nil
		}
		query.Set("continue", page.Metadata.Continue)
	}
}
