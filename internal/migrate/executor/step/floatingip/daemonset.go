package floatingip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/executor/check/endpointcheck"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/kopshook"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// daemonSetName names the DaemonSet that claims the floating IPs while the plan runs. It needs no new launch
// template, so it works on the existing nodes, on an unplanned replacement, and in a rollback. It is temporary, because
// a new pod may have to pass webhooks on workers, which wait for the floating IP.
const daemonSetName = "muster-address"

const assignedCheck = "a node of each control-plane instance group has the group's floating IP"

func newDaemonSet(image string, list []netip.Addr) *appsv1.DaemonSet {
	labels := map[string]string{"app.kubernetes.io/name": daemonSetName}
	return &appsv1.DaemonSet{
		Name: daemonSetName, Labels: labels,
		Spec: appsv1.DaemonSetSpec{
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: corev1.PodSpec{
				NodeSelector: map[string]string{"node-role.kubernetes.io/control-plane": ""},
				Tolerations:  []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
				HostNetwork:  true, DNSPolicy: corev1.DNSDefault,
				PriorityClassName: "system-node-critical", AutomountServiceAccountToken: new(false),
				Containers: []corev1.Container{{
					Name: "hold", Image: image, Args: kopshook.FloatingIPOwnerArgs(list),
					SecurityContext: &corev1.SecurityContext{
						Capabilities:           &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}, Add: []corev1.Capability{"NET_ADMIN"}},
						ReadOnlyRootFilesystem: new(true), AllowPrivilegeEscalation: new(false),
					},
				}},
			}},
		},
	}
}

// daemonSetChanges returns the objects of the temporary DaemonSet that assigns the floating IPs.
func daemonSetChanges(verb reconcile.Verb) []reconcile.Change {
	return []reconcile.Change{
		step.NewChange(verb, "DaemonSet", "kube-system/"+daemonSetName, ""),
		step.NewChange(verb, "Role", "default/"+endpointSliceRoleName, ""),
		step.NewChange(verb, "RoleBinding", "default/"+endpointSliceRoleName, ""),
	}
}

func (f manager) hasDaemonSet(ctx context.Context) (bool, error) {
	if f.env.Kube == nil {
		return false, step.ErrNoKube
	}
	_, err := f.env.Kube.AppsV1().DaemonSets(metav1.NamespaceSystem).Get(ctx, daemonSetName, metav1.GetOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return false, fmt.Errorf("read DaemonSet %s: %w", daemonSetName, err)
	}
	return err == nil, nil
}

func (f manager) startDaemonSet(ctx context.Context, w step.Snapshot, _ plan.Planned) ([]reconcile.Action, error) {
	there, err := f.hasDaemonSet(ctx)
	if err != nil && !errors.Is(err, step.ErrNoKube) { // a dry run may do without
		return nil, err
	}
	if v, _ := f.checkAssigned(ctx, w); there && v == journal.Pass && !w.IncludeDone {
		return nil, nil
	}
	return []reconcile.Action{{
		ID: "holders", What: "let nodes read the EndpointSlice, and start DaemonSet " + daemonSetName + " on the control plane",
		Writes: sliceRole + "---\n" + sliceBinding,
		Do: func(ctx context.Context, logf func(string)) error {
			list, err := f.endpoints.RequireAddresses(ctx, w)
			if err != nil {
				return err
			}
			if err := f.applyEndpointSliceRBAC(ctx); err != nil {
				return err
			}
			sets, set := f.env.Kube.AppsV1().DaemonSets(metav1.NamespaceSystem), newDaemonSet(f.config.Image, list)
			if _, err = sets.Create(ctx, set, metav1.CreateOptions{}); apierrors.IsAlreadyExists(err) {
				_, err = sets.Update(ctx, set, metav1.UpdateOptions{})
			}
			if err != nil {
				return fmt.Errorf("write DaemonSet %s: %w", daemonSetName, err)
			}
			logf("to read its logs: " + f.env.Shell.Kubectl("-n kube-system logs daemonset/%s", daemonSetName).String())
			return nil
		},
		Gates: []reconcile.Gate{f.env.VerdictGate(assignedCheck, f.env.JoinWithin, f.checkAssigned)},
	}}, nil
}

// checkAssigned checks that the cloud reports each control-plane group's floating IP on one of its nodes.
func (f manager) checkAssigned(ctx context.Context, w step.Snapshot) (journal.Verdict, string) {
	r, err := f.readReservations(ctx)
	if err != nil {
		return reconcile.Undecided(err)
	}
	var descriptions []string
	for _, g := range w.GroupsOf(cluster.RoleControlPlane) {
		addr, living := r[g.Name].Addr, g.Living()
		if !addr.IsValid() {
			return journal.Fail, "no floating IP is reserved for " + g.Name
		}
		at := slices.IndexFunc(living, func(i cloud.Instance) bool { return slices.Contains(i.FloatingIPs, addr) })
		if at < 0 {
			return journal.Fail, fmt.Sprintf("no node of %s has %s", g.Name, addr)
		}
		descriptions = append(descriptions, fmt.Sprintf("%s has %s", living[at].ID, addr))
	}
	return journal.Pass, strings.Join(descriptions, ", ")
}

// validateNodes notes in a roll's snapshot which control-plane nodes lack their group's floating IP.
func (f manager) validateNodes(ctx context.Context, w step.Snapshot, _ plan.Planned, s *roll.Snapshot) error {
	reserved, err := f.readReservations(ctx)
	for _, g := range s.Groups {
		own, ok := reserved[g.Name]
		observed, _ := w.Group(g.Name)
		for _, i := range g.Instances {
			has := slices.ContainsFunc(observed.Instances, func(o cloud.Instance) bool { return o.ID == i.ID && o.Has(own.Addr) })
			if ok && !has && i.Node != nil {
				i.Node.Problem = cmp.Or(i.Node.Problem, "does not have its floating IP "+own.Addr.String())
			}
		}
	}
	return err
}

// handOver returns the action that deletes the DaemonSet once the nodes' own floating IP services respond.
func (f manager) handOver(ctx context.Context, w step.Snapshot, _ plan.Planned) ([]reconcile.Action, error) {
	if there, err := f.hasDaemonSet(ctx); err != nil || !there && !w.IncludeDone {
		return nil, err
	}
	return []reconcile.Action{{
		ID: "holders", What: "hand the floating IPs over to the nodes' systemd service, and delete DaemonSet " + daemonSetName,
		Timeout: endpointcheck.Timeout(w),
		Do: func(ctx context.Context, logf func(string)) error {
			list, err := f.endpoints.RequireAddresses(ctx, w)
			if err != nil {
				return err
			}
			if err := f.endpoints.ProbeFromEachGroup(ctx, list, []int{443, kopshook.FloatingIPStatusPort}, logf); err != nil {
				return fmt.Errorf("the DaemonSet was not deleted: %w; on a control-plane node, run: journalctl -u muster-address", err)
			}
			return f.env.Kube.AppsV1().DaemonSets(metav1.NamespaceSystem).Delete(ctx, daemonSetName, metav1.DeleteOptions{})
		},
		Abort: func(ctx context.Context) (string, error) { return "", f.endpoints.RemoveProbes(ctx) },
		Gates: []reconcile.Gate{f.env.VerdictGate(assignedCheck, time.Minute, f.checkAssigned)},
	}}, nil
}
