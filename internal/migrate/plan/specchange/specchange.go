// Package specchange says what a plan changes in the specs of a cluster and its instance groups, for an operator who keeps them
// outside the state store. `kops replace` and terraform-provider-kops write whole objects, so they undo every change that their
// source lacks.
//
// [Of] and [AfterRollback] return the changes. They are written as YAML, as the provider's HCL, or applied to the operator's own
// files. The package is pure.
package specchange

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/kopshook"
)

// Changes are the changes to a cluster's specs.
type Changes struct {
	// Cluster is the cluster's name.
	Cluster string
	// Objects are the specs that change, in the order of their first change.
	Objects []Object
	// Pending describes the changes whose values are not known yet, one line each.
	Pending []string
}

// Object is the change to the spec of the cluster or of one instance group.
type Object struct {
	// Group is the instance group; empty for the cluster.
	Group string
	Set   []Field
	// Add and Remove are the entries of lists that Muster knows by their names, and Append and Delete the others.
	Add, Remove    []kopshook.Entry
	Append, Delete []Item
}

// Field is a field and its new value; nil if it is removed.
type Field struct {
	Path  string `json:"path"`
	Value any    `json:"value"`
}

// The fields that a plan sets.
const (
	dnsType           = "spec.topology.dns.type"
	loadBalancerType  = "spec.api.loadBalancer.type"
	loadBalancerClass = "spec.api.loadBalancer.class"
	accessLog         = "spec.api.loadBalancer.accessLog"
)

// Current is the cluster's spec as it is now. It has the values that the operator or a step chooses during a run.
type Current struct {
	Spec *cluster.Cluster
	// Manifest holds the cluster and its instance groups. Without it the entries of muster-agent are pending.
	Manifest []byte
}

// Of returns the edits that a whole plan makes to the cluster spec and the instance group specs.
func Of(pl plan.Plan, now Current) (Changes, error) { return AfterRollback(pl, len(pl.Steps), now) }

// OfStep returns the edits of one step of a migration or a rollback.
func OfStep(p plan.Problem, id plan.StepID, now Current) (Changes, error) {
	return Of(plan.Plan{Problem: p, Steps: []plan.Planned{{ID: id}}}, now)
}

// AfterRollback returns the spec edits that stand after a rollback: those of the plan's first kept steps, and the
// reverse of the other steps' edits. No rollback takes the API's only load balancer out of the spec.
func AfterRollback(pl plan.Plan, kept int, now Current) (Changes, error) {
	c := collector{Cluster: pl.Problem.Cluster, problem: pl.Problem, now: now}
	for i, s := range pl.Steps {
		id := s.ID
		switch {
		case i < kept:
		case id.CreatesLoadBalancer() && pl.Problem.ReplacesClassic():
			id = plan.StepRestoreClassic // which a stored plan need not name
		case !id.CreatesLoadBalancer() || !c.hasNewBalancer():
			id = s.Undo
		}
		if err := c.collectChangesOfEdit(id.SpecEdit()); err != nil {
			return Changes{}, fmt.Errorf("spec changes of step %s: %w", id, err)
		}
	}
	return c.Changes, nil
}

// IsEmpty reports whether nothing changes.
func (c Changes) IsEmpty() bool { return len(c.Objects) == 0 && len(c.Pending) == 0 }

// Summary names what changes in a few words, such as "the cluster spec and 2 instance groups".
func (c Changes) Summary() string {
	var parts []string
	groups := len(c.Objects)
	if slices.ContainsFunc(c.Objects, func(o Object) bool { return o.Group == "" }) {
		parts, groups = append(parts, "the cluster spec"), groups-1
	}
	if groups > 0 {
		parts = append(parts, humanize.Count(groups, "instance group"))
	}
	if len(c.Pending) > 0 && groups == 0 {
		return "the spec"
	}
	return strings.Join(parts, " and ")
}

// collector gathers the changes of steps.
type collector struct {
	Changes
	problem plan.Problem
	now     Current
}

func (c *collector) collectChangesOfEdit(edit plan.SpecEdit) error {
	switch edit {
	case plan.SpecEdit{Part: plan.SpecDNSMode}:
		c.recordClusterSpecFieldChange(dnsType, string(cluster.DNSNone))
		c.object("").Append = append(c.object("").Append, c.keptSysctls()...)
	case plan.SpecEdit{Part: plan.SpecDNSMode, Reverts: true}:
		c.recordClusterSpecFieldChange(dnsType, string(cluster.DNSPrivate))
		c.object("").Delete = append(c.object("").Delete, c.keptSysctls()...)
	case plan.SpecEdit{Part: plan.SpecLoadBalancer}:
		c.addBalancer()
	case plan.SpecEdit{Part: plan.SpecLoadBalancer, Reverts: true}:
		c.restoreClassic()
	case plan.SpecEdit{Part: plan.SpecClassicAttachment, Reverts: true}:
		c.detachClassic()
	case plan.SpecEdit{Part: plan.SpecBoothook}:
		for _, group := range c.problem.PreserveHosts {
			o := c.object(group)
			o.Add = append(o.Add, kopshook.HostsEntry())
		}
	case plan.SpecEdit{Part: plan.SpecBoothook, Reverts: true}:
		for _, group := range c.problem.PreserveHosts {
			c.recordSpecEntryRemoval(group, kopshook.HostsEntry())
		}
	case plan.SpecEdit{Part: plan.SpecAgent}:
		return c.addAgent()
	case plan.SpecEdit{Part: plan.SpecAgent, Reverts: true}:
		c.removeAgent()
	}
	return nil
}

const sysctlParameters = "sysctlParameters"

// keptSysctls returns the settings that the previous kOps has made by itself, and that the spec has to have from now on.
func (c *collector) keptSysctls() []Item {
	if !c.problem.KeepsSysctl {
		return nil
	}
	return []Item{{sysctlParameters, kops.KeptSysctl}}
}

// object finds or adds the change to an instance group, or to the cluster for "". It is valid until the next call.
func (c *collector) object(group string) *Object {
	i := slices.IndexFunc(c.Objects, func(o Object) bool { return o.Group == group })
	if i < 0 {
		i, c.Objects = len(c.Objects), append(c.Objects, Object{Group: group})
	}
	return &c.Objects[i]
}

func (c *collector) recordClusterSpecFieldChange(path string, value any) {
	o := c.object("")
	o.Set = append(o.Set, Field{path, value})
}

func (c *collector) recordSpecEntryRemoval(group string, entries ...kopshook.Entry) {
	o := c.object(group)
	o.Remove = append(o.Remove, entries...)
}

// hasNewBalancer reports whether the spec has the load balancer of the step make-balancer.
func (c *collector) hasNewBalancer() bool {
	lb := c.now.Spec.API.LoadBalancer
	return lb != nil && (c.now.Spec.Cloud != cluster.AWS || lb.Class == cluster.LoadBalancerNetwork)
}

// addBalancer adds the API load balancer fields of the step make-balancer, which the operator sets and may vary.
func (c *collector) addBalancer() {
	if c.problem.ReplacesClassic() {
		c.replaceClassic()
		return
	}
	kind := c.now.Spec.NewBalancerType()
	if lb := c.now.Spec.API.LoadBalancer; lb != nil && lb.Type != "" {
		kind = lb.Type
	}
	if !slices.ContainsFunc(c.problem.Starts, func(s plan.Start) bool { return s.State.ClassicLBExists }) {
		c.recordClusterSpecFieldChange(loadBalancerType, string(kind))
	}
	switch c.now.Spec.Cloud {
	case cluster.AWS:
		c.recordClusterSpecFieldChange(loadBalancerClass, string(cluster.LoadBalancerNetwork))
	case cluster.OpenStack:
		c.Pending = append(c.Pending, "spec.cloudConfig.openstack.loadbalancer, as you set it when you created the load balancer")
	}
}

// addAgent copies the entries of muster-agent from the current spec: they hold its URL, and addresses that a step reserves.
func (c *collector) addAgent() error {
	objects, err := splitObjects(c.now.Manifest)
	if err != nil {
		return err
	}
	found := false
	for _, object := range objects {
		for _, e := range slices.Concat(musterAgentAndBoothookSpecEntries(), kopshook.FloatingIPOwnerEntries()) {
			if e, err = e.Find(object.data); err != nil {
				return err
			}
			if e.Fields != nil {
				o := c.object(object.group)
				o.Add, found = append(o.Add, e), true
			}
		}
	}
	if !found {
		c.Pending = append(c.Pending, "the hooks, file assets and boothook of muster-agent. Step "+string(plan.StepAddAgent)+
			" writes them to the state store, from where muster reconcile spec-changes reads them")
	}
	return nil
}

// removeAgent adds the removal of muster-agent. A run installs it in each instance group, `muster install` in the cluster's spec, too.
func (c *collector) removeAgent() {
	if !c.problem.ManagesFloatingIPs() {
		c.recordSpecEntryRemoval("", kopshook.AgentEntries()...)
	}
	for _, g := range c.now.Spec.Groups {
		switch {
		case g.Role == cluster.RoleNode:
			c.recordSpecEntryRemoval(g.Name, musterAgentAndBoothookSpecEntries()...)
		case g.Role == cluster.RoleControlPlane && c.problem.ManagesFloatingIPs():
			c.recordSpecEntryRemoval(g.Name, kopshook.FloatingIPOwnerEntries()...)
		}
	}
}

func musterAgentAndBoothookSpecEntries() []kopshook.Entry {
	return append(kopshook.AgentEntries(), kopshook.BoothookEntry())
}
