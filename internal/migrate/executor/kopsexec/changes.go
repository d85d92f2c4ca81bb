package kopsexec

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/executor/dnscontroller"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

var _ reconcile.ChangeLister = (*Executor)(nil)

// Commands returns the kOps command that a step runs for each instance that it replaces, which is none on AWS.
// [Executor.Actions] cannot tell before the instances are outdated.
func (e *Executor) Commands(s plan.Planned) []string {
	if e.Machines != nil || s.ID.Replaces() == "" {
		return nil
	}
	args := append(e.kopsDeleteInstanceArgs(cloud.Instance{ID: "INSTANCE"}), "--yes")
	if s.Reverts {
		return []string{e.oldKopsCommand(args)}
	}
	return []string{e.Kops.Command(args)}
}

func newChange(verb reconcile.Verb, kind, name, detail string) reconcile.Change {
	return reconcile.Change{Verb: verb, Kind: kind, Name: name, Detail: detail}
}

// balancerName returns the name of the API's load balancer or, if there is none yet, kOps's name for it.
func (e *Executor) balancerName(w snapshot) string {
	if lb, ok := w.Cloud.APIBalancer(); ok {
		return lb.Name
	}
	return "api." + e.Problem.Cluster
}

// exposeChanges lists the AWS resources that are created or updated to add the workers' ports to the API's NLB.
func (e *Executor) exposeChanges(w snapshot) (all []reconcile.Change, err error) {
	lb, exists := w.Cloud.APIBalancer()
	want, err := exposureOf(w.Manifest, lb.ID)
	if err != nil || e.Infrastructure == nil {
		return nil, err
	}
	name, ports := e.balancerName(w), exposedPorts(want)
	for _, port := range ports {
		if _, listens := lb.Listener(port); listens {
			continue
		}
		service := "kops-controller"
		if port == kops.CiliumEtcdPort {
			service = "etcd-cilium"
		}
		all = append(all,
			newChange(reconcile.Create, "target group", kops.AWSName(service, e.Problem.Cluster), fmt.Sprintf("TCP %d on the control-plane nodes", port)),
			newChange(reconcile.Create, "listener", fmt.Sprintf("%s:%d", name, port), "TCP"))
	}
	if !exists || len(lb.SecurityGroups) > 0 {
		for _, group := range append([]string{"masters." + e.Problem.Cluster}, want.ControlPlaneGroups...) {
			all = append(all, newChange(reconcile.Update, "security group", group, "allow TCP "+portList(ports)+" from the load balancer"))
		}
		all = append(all, newChange(reconcile.Update, "security group", cmp.Or(want.BalancerGroup, "api-elb."+e.Problem.Cluster), "allow all traffic from the workers"))
	}
	return append(all, newChange(reconcile.Update, "load balancer", name, "enable cross-zone load balancing")), nil
}

// floatingIPChanges lists, for a dry run, what reserving the floating IPs creates, or what a rollback deletes.
func (e *Executor) floatingIPChanges(w snapshot, s plan.Planned) (all []reconcile.Change) {
	if s.Reverts {
		return append(daemonSetChanges(reconcile.Delete), inlinePolicyChangesPerRole(reconcile.Delete, e.floatingIPIAMPolicyName(), e.rolesWithFloatingIPPolicy(w.Cloud))...)
	}
	var roles []string
	for _, g := range w.groups(cluster.RoleControlPlane) {
		all = append(all, newChange(reconcile.Create, "subnet CIDR reservation", "for "+g.Name, "one floating IP"))
		roles = append(roles, g.Template.Permissions)
	}
	return append(all, inlinePolicyChangesPerRole(reconcile.Create, e.floatingIPIAMPolicyName(), roles)...)
}

// daemonSetChanges returns the objects of the temporary DaemonSet that assigns the floating IPs.
func daemonSetChanges(verb reconcile.Verb) []reconcile.Change {
	return []reconcile.Change{
		newChange(verb, "DaemonSet", "kube-system/"+floatingIPDaemonSetName, ""),
		newChange(verb, "Role", "default/"+endpointSliceRoleName, ""),
		newChange(verb, "RoleBinding", "default/"+endpointSliceRoleName, ""),
	}
}

// dnsControllerChanges lists, for a dry run, the same change to each of dns-controller's Kubernetes objects.
func dnsControllerChanges(verb reconcile.Verb, detail string) (all []reconcile.Change) {
	kinds := map[string]string{"deployment": "Deployment", "serviceaccount": "ServiceAccount", "clusterrole": "ClusterRole", "clusterrolebinding": "ClusterRoleBinding"}
	for _, object := range dnscontroller.Objects() {
		kind, name, _ := strings.Cut(object, "/")
		all = append(all, newChange(verb, kinds[kind], name, detail))
	}
	return all
}

func (e *Executor) temporaryIAMPolicyChanges(w snapshot, verb reconcile.Verb) ([]reconcile.Change, error) {
	if verb == reconcile.Delete && w.hasTemporaryPolicy {
		return inlinePolicyChangesPerRole(reconcile.Delete, e.temporaryIAMPolicyName(), e.roleNamesWithTemporaryPolicy(w.Cloud)), nil
	}
	roles, err := e.rolesNeedingPolicy(w)
	return inlinePolicyChangesPerRole(verb, e.temporaryIAMPolicyName(), slices.Collect(maps.Keys(roles))), err
}

func inlinePolicyChangesPerRole(verb reconcile.Verb, policy string, roles []string) (all []reconcile.Change) {
	for _, role := range slices.Compact(slices.Sorted(slices.Values(roles))) {
		all = append(all, newChange(verb, "IAM policy", policy, "in role "+role))
	}
	return all
}

// updateChanges returns the changes of a step that updates or restores launch templates. Outside AWS, kOps updates all groups at once.
func (e *Executor) updateChanges(w snapshot, s plan.Planned) (all []reconcile.Change) {
	if e.Machines == nil {
		for _, g := range w.Spec.Groups {
			all = append(all, newChange(reconcile.Update, "instance group", g.Name, "boot configuration"))
		}
		return all
	}
	var roles []cluster.Role
	if s.ID.ChangesTemplates() == cluster.RoleControlPlane || s.Reverts && e.Terraform == nil && !e.areRestored(w, cluster.RoleControlPlane) {
		roles = []cluster.Role{cluster.RoleControlPlane, cluster.RoleAPIServer}
	}
	if e.updatesWorkers(s) {
		roles = append(roles, cluster.RoleNode)
	}
	for _, role := range roles {
		for _, g := range w.groups(role) {
			if !g.Karpenter { // its action lists the EC2NodeClasses
				all = append(all, newChange(reconcile.Update, "launch template", g.ID, ""))
			}
		}
	}
	return append(all, e.rewrittenRoles(w, s, roles)...)
}

// rewrittenRoles returns the IAM roles whose policy changes with an update. kOps rewrites all of them, whichever instance groups an
// update is limited to. Terraform changes the workers' role in a step of its own.
func (e *Executor) rewrittenRoles(w snapshot, s plan.Planned, updated []cluster.Role) []reconcile.Change {
	every := []cluster.Role{cluster.RoleControlPlane, cluster.RoleAPIServer, cluster.RoleNode}
	if s.Reverts {
		return w.roleChanges("restore its policy, if that differs", every...)
	}
	const detail = "policy of kOps 1.36"
	hasOldPolicy := func(s plan.Start) bool { return s.State.ControlPlaneOldNodeup || s.State.WorkersCanListInstances }
	switch {
	case !slices.ContainsFunc(e.Problem.Starts, hasOldPolicy), s.ID.SkipsIAM():
	case e.Terraform != nil && s.ID.Updates() == cluster.RoleControlPlane:
		return w.roleChanges(detail, updated...)
	case e.Terraform == nil && !e.comesAfter(s, func(id plan.StepID) bool { return id.Updates() != "" && !id.SkipsIAM() }):
		return w.roleChanges(detail, every...)
	}
	return nil
}

// roleChanges returns updates of the kOps-managed IAM roles of the instance groups with the given roles.
func (w snapshot) roleChanges(detail string, roles ...cluster.Role) (all []reconcile.Change) {
	for _, role := range roles {
		for _, g := range w.groups(role) {
			ownProfile := slices.ContainsFunc(w.Spec.Groups, func(s cluster.Group) bool { return s.Name == g.Name && s.Profile != "" })
			r, observed := w.Cloud.RoleOf(g)
			if c := newChange(reconcile.Update, "IAM role", r.Name, detail); observed && !ownProfile && !slices.Contains(all, c) {
				all = append(all, c)
			}
		}
	}
	return all
}

func (w snapshot) classicLoadBalancerDeletions() (all []reconcile.Change) {
	for _, lb := range w.Cloud.LoadBalancers {
		if isManagedClassicLoadBalancer(lb) {
			all = append(all, newChange(reconcile.Delete, "Classic Load Balancer", lb.Name, ""))
		}
	}
	return all
}

// scrubChanges lists, for a dry run, the old launch template versions and the temporary DaemonSet to be deleted.
func (e *Executor) scrubChanges(w snapshot, s plan.Planned) (all []reconcile.Change) {
	if e.Problem.ManagesFloatingIPs() {
		all = append(all, newChange(reconcile.Delete, "DaemonSet", "kube-system/"+floatingIPDaemonSetName, ""))
	}
	for _, g := range slices.Concat(w.groups(cluster.RoleControlPlane), w.groups(cluster.RoleNode)) {
		if g.Template.ID != "" && !g.Karpenter && (g.Template.Older > 0 || e.comesAfter(s, func(id plan.StepID) bool { return id.Updates() != "" })) {
			all = append(all, newChange(reconcile.Delete, "launch template version", g.ID, "all but the latest"))
		}
	}
	return all
}
