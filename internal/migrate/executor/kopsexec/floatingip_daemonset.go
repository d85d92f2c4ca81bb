package kopsexec

import (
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
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/kopshook"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// floatingIPDaemonSetName names the DaemonSet that claims the floating IPs while the plan runs. It needs no new launch
// template, so it works on the existing nodes, on an unplanned replacement, and in a rollback. It is temporary, because
// a new pod may have to pass webhooks on workers, which wait for the floating IP.
const floatingIPDaemonSetName = "muster-address"

const floatingIPCheck = "a node of each control-plane instance group has the group's floating IP"

func floatingIPDaemonSet(image string, list []netip.Addr) *appsv1.DaemonSet {
	labels := map[string]string{"app.kubernetes.io/name": floatingIPDaemonSetName}
	return &appsv1.DaemonSet{
		ObjectMeta: metav1.ObjectMeta{Name: floatingIPDaemonSetName, Labels: labels},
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

func (e *Executor) hasFloatingIPDaemonSet(ctx context.Context) (bool, error) {
	if e.Kube == nil {
		return false, errNoKube
	}
	_, err := e.Kube.AppsV1().DaemonSets(metav1.NamespaceSystem).Get(ctx, floatingIPDaemonSetName, metav1.GetOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return false, fmt.Errorf("read DaemonSet %s: %w", floatingIPDaemonSetName, err)
	}
	return err == nil, nil
}

func (e *Executor) startFloatingIPDaemonSet(ctx context.Context, w snapshot, _ plan.Planned) ([]reconcile.Action, error) {
	there, err := e.hasFloatingIPDaemonSet(ctx)
	if err != nil && !errors.Is(err, errNoKube) { // a dry run may do without
		return nil, err
	}
	if v, _ := e.checkFloatingIPsAssigned(ctx, w); there && v == journal.Pass && !w.includeDone {
		return nil, nil
	}
	return []reconcile.Action{{
		ID: "holders", What: "let nodes read the EndpointSlice, and start DaemonSet " + floatingIPDaemonSetName + " on the control plane",
		Writes: sliceRole + "---\n" + sliceBinding,
		Do: func(ctx context.Context, logf func(string)) error {
			list, err := e.requireEndpoints(ctx, w)
			if err != nil {
				return err
			}
			if err := e.applyEndpointSliceRBAC(ctx); err != nil {
				return err
			}
			sets, set := e.Kube.AppsV1().DaemonSets(metav1.NamespaceSystem), floatingIPDaemonSet(e.FloatingIPs.Image, list)
			if _, err = sets.Create(ctx, set, metav1.CreateOptions{}); apierrors.IsAlreadyExists(err) {
				_, err = sets.Update(ctx, set, metav1.UpdateOptions{})
			}
			if err != nil {
				return fmt.Errorf("write DaemonSet %s: %w", floatingIPDaemonSetName, err)
			}
			logf("to read its logs: " + e.Kubectl + " -n kube-system logs daemonset/" + floatingIPDaemonSetName)
			return nil
		},
		Gates: []reconcile.Gate{e.verdictGate(floatingIPCheck, e.JoinWithin, e.checkFloatingIPsAssigned)},
	}}, nil
}

// checkFloatingIPsAssigned checks that the cloud reports each control-plane group's floating IP on one of its nodes.
func (e *Executor) checkFloatingIPsAssigned(ctx context.Context, w snapshot) (journal.Verdict, string) {
	r, err := e.readReservations(ctx)
	if err != nil {
		return journal.Unknown, err.Error()
	}
	var descriptions []string
	for _, g := range w.groups(cluster.RoleControlPlane) {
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

// problem describes a control-plane node that lacks its group's floating IP. It returns "" if the node has it or none
// is reserved.
func (r reservations) problem(group string, i cloud.Instance) string {
	if own, ok := r[group]; ok && !i.Has(own.Addr) {
		return "does not have its floating IP " + own.Addr.String()
	}
	return ""
}

// handOverFloatingIPs returns the action that deletes the DaemonSet once the nodes' own floating IP services respond.
func (e *Executor) handOverFloatingIPs(ctx context.Context, w snapshot, _ plan.Planned) ([]reconcile.Action, error) {
	if there, err := e.hasFloatingIPDaemonSet(ctx); err != nil || !there && !w.includeDone {
		return nil, err
	}
	return []reconcile.Action{{
		ID: "holders", What: "hand the floating IPs over to the nodes' systemd service, and delete DaemonSet " + floatingIPDaemonSetName,
		Do: func(ctx context.Context, logf func(string)) error {
			list, err := e.requireEndpoints(ctx, w)
			if err != nil {
				return err
			}
			if err := e.probeFromEachGroup(ctx, list, []int{443, kopshook.FloatingIPStatusPort}, logf); err != nil {
				return fmt.Errorf("the DaemonSet was not deleted: %w; on a control-plane node, run: journalctl -u muster-address", err)
			}
			return e.Kube.AppsV1().DaemonSets(metav1.NamespaceSystem).Delete(ctx, floatingIPDaemonSetName, metav1.DeleteOptions{})
		},
		Abort: func(ctx context.Context) (string, error) { return "", e.removeProbes(ctx) },
		Gates: []reconcile.Gate{e.verdictGate(floatingIPCheck, time.Minute, e.checkFloatingIPsAssigned)},
	}}, nil
}
