// Package workloads reads what a cluster's API shows of the validations and drains that a run will do.
//
// It is apart from package observe because it needs Kubernetes's libraries, which the web pages do without.
package workloads

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/kube/pages"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/observe/access"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/podmove"
)

// maxPageBytes bounds one page of a list.
const maxPageBytes = 32 << 20

// Inspect reads into c what the upgrade checks need, including the cluster's PodDisruptionBudgets, PersistentVolumes, Nodes and pods.
// api may be nil.
func Inspect(ctx context.Context, c *observe.Cluster, api API, o Options) error {
	if err := c.Inspect(ctx, api); err != nil || api == nil {
		return err
	}

	inspectAdminPolicies(ctx, c, api)
	if c.Cloud == nil || !c.Audit().NeedsMigration() {
		return ctx.Err()
	}

	x, err := readIndexes(ctx, c, api, o)
	if err != nil {
		c.AddInspectionGap(audit.GapBudgets, humanize.Line(err.Error()))
		return ctx.Err()
	}

	around := &surroundings{api: api, now: x.applications.now}
	x.applications.judgeMoves(ctx, around, x.counts)

	fullQuota, skipped := x.applications.askAboutNextPods(ctx, around)
	if skipped != "" {
		c.AddSkippedCheck(audit.GapNextPods, skipped)
	}

	surges := newSurgeJudge(ctx, around, x.room, fullQuota)
	x.budgets.judgeSurges(ctx, surges)
	x.recordDowntimes(ctx, c, around)

	run := &c.Inspection.Run
	run.Health, run.PodRanges, run.Budgets, run.Workloads = &x.status, x.nodes.podRanges(), x.budgets.blockingBudgets(x.counts), x.applications.found()
	run.NodeSettings, run.NodeVolumes, run.ZonalVolumes = x.settings.settings(), x.volumes.found, x.volumes.zonal
	run.ControlPlaneAddons, run.Impact = x.addons.names(), x.judgeImpact(ctx, c, surges, skipped == "")
	run.Workloads = append(run.Workloads, balancersWithOneNode(c)...)

	dropManagedSettings(ctx, c, api)

	return ctx.Err()
}

// indexes keep what each check needs of the pods, which are listed only once.
type indexes struct {
	nodes nodesByInstance
	// groups has the instance group of each Node that is an instance of the cluster.
	groups map[string]cluster.Group
	status audit.Health
	counts podCounts

	addons       *addonIndex
	applications *applicationIndex
	budgets      budgetIndex
	hooks        *webhookIndex
	room         *roomIndex
	serving      servingIndex
	settings     *settingIndex
	volumes      *volumeIndex
}

// readIndexes fails without the Nodes or the pods. It records in c what else it cannot read, and what it finds of the webhooks.
func readIndexes(ctx context.Context, c *observe.Cluster, api API, o Options) (x *indexes, err error) {
	ctx, cancel := context.WithTimeout(ctx, observe.InspectTimeout)
	defer cancel()

	x = &indexes{nodes: nodesByInstance{}, counts: podCounts{}, budgets: budgetIndex{}, serving: servingIndex{}, applications: newApplicationIndex(o)}
	if err := eachObject(ctx, api, "/api/v1/nodes", x.nodes.add); err != nil {
		return nil, err
	}
	x.groups, err = validateNodes(c, x.nodes, &x.status)
	if err != nil {
		return nil, err
	}

	if err := eachObject(ctx, api, "/apis/policy/v1/poddisruptionbudgets", x.budgets.add); err != nil {
		c.AddInspectionGap("PodDisruptionBudgets", humanize.Line(err.Error()))
	}
	x.hooks, err = readWebhookIndex(ctx, api)
	noteFailedRead(c, audit.GapWebhooks, err)

	x.addons = newAddonIndex(x.nodes, x.groups)
	x.volumes = newVolumeIndex(x.nodes, x.groups, c.Cloud)
	x.settings = newSettingIndex(x.nodes, x.groups, c.Features)
	x.room = newRoomIndex(x.nodes, x.groups, c.Inspection.Run.Capacity)
	if err := eachObject(ctx, api, "/api/v1/pods", func(p corev1.Pod) { x.recordPod(&p) }); err != nil {
		return nil, err
	}

	c.Inspection.Run.Webhooks = x.hooks.judge(c)
	noteFailedRead(c, "PersistentVolumes", eachObject(ctx, api, "/api/v1/persistentvolumes", x.volumes.add))

	return x, nil
}

// noteFailedRead records a read without which no migration starts, unless err is nil.
func noteFailedRead(c *observe.Cluster, what string, err error) {
	switch {
	case kube.IsDenied(err):
		c.AddDeniedRead(what, humanize.Line(err.Error())+"; "+access.Advice)
	case err != nil:
		c.AddInspectionGap(what, humanize.Line(err.Error()))
	}
}

func (x *indexes) recordPod(p *corev1.Pod) {
	if health.IsTrial(p) {
		return
	}

	g, onInstance := x.groups[p.Spec.NodeName]
	described := podmove.Describe(p)
	x.counts.recordPod(p, described.Workload)
	x.addons.recordPod(p)
	x.applications.recordPod(p, described, g)
	x.hooks.recordPod(p, g.Role, x.budgets)
	x.room.recordPod(p)
	x.serving.recordPod(p, described, g)
	x.settings.recordPod(p)
	x.volumes.recordPod(p)

	if f, fails := podFailure(p, onInstance); fails {
		x.status.Failures = append(x.status.Failures, f)
	}
	if isDrained(g) && health.IsEvictable(p) {
		x.budgets.recordPod(p, described, g.Role)
	}
}

// isDrained reports whether Muster itself drains the nodes of a group. That of a Node which is no instance of the cluster is zero.
func isDrained(g cluster.Group) bool {
	return g.Name != "" && !g.RollingUpdate.Manual && g.Role != cluster.RoleAPIServer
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
	status := corev1.NodeStatus{Allocatable: summary.Status.Allocatable, Conditions: summary.Status.Conditions}
	n := &corev1.Node{ObjectMeta: meta, Spec: summary.Spec, Status: status}
	for _, key := range []string{n.Name, path.Base(n.Spec.ProviderID)} {
		x[key] = append(x[key], n)
	}
}

// podRanges returns spec.podCIDR of each Node that has one.
func (x nodesByInstance) podRanges() (ranges []netip.Prefix) {
	for _, nodes := range x {
		for _, n := range nodes {
			if own, err := netip.ParsePrefix(n.Spec.PodCIDR); err == nil {
				ranges = append(ranges, own)
			}
		}
	}
	slices.SortFunc(ranges, netip.Prefix.Compare)

	return slices.Compact(ranges)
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
	Status struct {
		Allocatable corev1.ResourceList
		Conditions  []corev1.NodeCondition
	}
}

// eachObject visits the objects of a collection, a page at a time.
func eachObject[T any](ctx context.Context, api pages.Getter, collection string, visit func(T)) error {
	if err := pages.Each(ctx, api, collection, metav1.ListOptions{}, visit); err != nil {
		return fmt.Errorf("list %s: %w", path.Base(collection), err)
	}
	return nil
}
