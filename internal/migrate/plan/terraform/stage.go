package terraform

import (
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
)

// A stage is a part of the resources that has to be applied together. A migration applies the stages in this order.
type stage int

const (
	network      stage = iota + 1 // the load balancer, firewall rules, and what they depend on
	workers                       // launch templates, groups and node configurations
	controlPlane                  // the same, the other objects of the state store, and all that is unknown
	addOns                        // the bootstrap channel and the manifests whose hashes it has
	permissions                   // the workers' IAM policy
)

// stages has the stage of each resource of a directory.
type stages struct {
	of map[*resource]stage
	// machines are the resources with a node's user-data, and those that are made from them.
	machines map[*resource]bool
}

// assignStages assigns each resource to the stage in which it is applied: network, workers, control plane, add-ons or
// permissions. Only the files decide: the role in a user-data, the path of a state store object, and references.
func (d *Dir) assignStages() (stages, error) {
	groups, err := d.groups()
	if err != nil {
		return stages{}, err
	}
	byScript := map[string]stage{}
	for _, g := range groups {
		byScript[g.script] = controlPlane
		if g.Role == cluster.RoleNode {
			byScript[g.script] = workers
		}
	}
	s := stages{of: map[*resource]stage{}, machines: map[*resource]bool{}}
	for _, r := range d.resources {
		s.classify(r, byScript)
	}
	for _, r := range d.resources {
		s.inheritStage(r)
	}
	s.findWorkerPolicies(d.resources)
	// Terraform applies a dependency with the first resource that needs it.
	for _, st := range []stage{network, workers} {
		for r := range withDependencies(s.resourcesInStage(d.resources, st)) {
			if s.of[r] == 0 {
				s.of[r] = st
			}
		}
	}
	for _, r := range d.resources {
		if s.of[r] == 0 {
			s.of[r] = controlPlane
		}
	}
	return s, nil
}

// classify sets the stage in which r is applied, if its state store path, type or user-data (byScript) determines it.
func (s stages) classify(r *resource, byScript map[string]stage) {
	switch {
	case r.key != "":
		s.of[r] = objectStage(r.key)
	case balancerType.MatchString(r.typ), firewallType.MatchString(r.typ):
		s.of[r] = network
	default:
		for _, file := range r.files {
			if st, ok := byScript[file]; ok {
				s.of[r], s.machines[r] = st, true
			}
		}
	}
}

// addOnKey matches keys below addons/ of the cluster. A bucket may have a folder of that name, too, but only a cluster has a dot in its own.
var addOnKey = regexp.MustCompile(`\.[^/]+/addons/`)

// objectStage returns whether the state store object at key is applied with the workers, add-ons or control plane.
func objectStage(key string) stage {
	switch {
	case strings.Contains(key, "/igconfig/node/"):
		return workers
	case addOnKey.MatchString(key):
		return addOns
	}
	return controlPlane
}

// inheritStage gives a resource the stage of the launch template or object that it is made for: a group, its lifecycle hook, an ACL.
func (s stages) inheritStage(r *resource) {
	if s.of[r] != 0 {
		return
	}
	for needed := range withDependencies(r.deps) {
		if s.machines[needed] || needed.key != "" {
			s.of[r], s.machines[r] = max(s.of[r], s.of[needed]), s.machines[r] || s.machines[needed]
		}
	}
}

// findWorkerPolicies finds the policies of the identities that workers have and control-plane nodes do not.
func (s stages) findWorkerPolicies(all []*resource) {
	ofWorkers, ofControlPlane := withDependencies(s.resourcesInStage(all, workers)), withDependencies(s.resourcesInStage(all, controlPlane))
	for _, r := range all {
		if policyType.MatchString(r.typ) && slices.ContainsFunc(r.deps, func(n *resource) bool { return ofWorkers[n] && !ofControlPlane[n] }) {
			s.of[r] = permissions
		}
	}
}

func (s stages) resourcesInStage(all []*resource, st stage) []*resource {
	return slices.DeleteFunc(slices.Clone(all), func(r *resource) bool { return s.of[r] != st })
}
