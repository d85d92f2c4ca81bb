// Package access has the one list of what Muster asks of the Kubernetes API. [Roles] prints that list as manifests, and [Review] asks
// an API server which of it a user lacks.
//
// kOps adds nothing to the list. Muster runs kops delete instance with --cloudonly and validates the cluster itself, and
// kops update cluster only lists Nodes (v1.36.2:cmd/kops/update_cluster.go, checkControlPlaneRunningVersion).
package access

import (
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/shell"
)

// Advice completes the error of a read that the API server has denied.
const Advice = "muster iam operator-roles prints the Kubernetes permissions that Muster needs"

// A Job is what the permissions are for. Its zero value is an audit or a dry run on AWS.
type Job struct {
	// Changes means a migration and its rollback.
	Changes bool
	Cloud   cluster.Cloud
	// Karpenter means that Karpenter manages an instance group, and FloatingIPs that the plan has them.
	Karpenter, FloatingIPs bool
	// LeavesDNSController means that no step protects dns-controller from kOps's pruning, or ends that protection.
	LeavesDNSController bool
}

// Command returns the command that prints the roles for the job, and binds them to a user unless that is empty.
func (j Job) Command(user string) shell.Line {
	line := shell.Command("muster iam operator-roles")
	if j.Changes {
		line = line.Add("--changes")
	}
	if j.Cloud != cluster.AWS {
		line = line.Flag("--cloud", string(j.Cloud))
	}
	if j.Karpenter {
		line = line.Add("--karpenter")
	}
	if j.FloatingIPs {
		line = line.Add("--addresses")
	}
	return line.Flag("--user", user)
}

// A Need says which runs are refused without a permission.
type Need int

// The needs. A new permission must be optional, so that the roles which operators have applied keep working.
const (
	// Optional permissions refuse no run. Without one, Muster says what it cannot check, and goes on.
	Optional Need = iota
	// ToStart refuses a migration before its first step. A run that has begun must be able to end.
	ToStart
	// ToReplaceNodes refuses every run that has nodes to replace.
	ToReplaceNodes
)

// A Use is one thing that Muster does, with the permissions for it.
type Use struct {
	// Purpose completes the sentence "Muster needs these permissions to".
	Purpose string
	Need    Need
	Rules   []Rule

	// heldFor is set if Muster makes none of the requests of Rules. Kubernetes lets only those write a role or its binding who have the
	// role's permissions themselves, or may escalate and bind that role.
	heldFor Rule
}

// A Rule allows each of its verbs on each of its resources, as in a Role.
type Rule struct {
	Verbs []string
	Group string
	// Resources may have subresources, as in pods/log. One that begins with a slash is a URL.
	Resources []string
	// Namespace and Names are empty for all namespaces, and for all objects.
	Namespace string
	Names     []string
}

// allow returns a rule for all namespaces. Spaces separate the verbs, and the resources.
func allow(verbs, group, resources string) Rule {
	return Rule{Verbs: strings.Fields(verbs), Group: group, Resources: strings.Fields(resources)}
}

func (r Rule) in(namespace string) Rule {
	r.Namespace = namespace
	return r
}

func (r Rule) named(names ...string) Rule {
	r.Names = names
	return r
}

func isURL(resource string) bool { return strings.HasPrefix(resource, "/") }

// Requests returns each kind of request that the rule allows.
func (r Rule) Requests() (all []kube.Access) {
	names := r.Names
	if len(names) == 0 {
		names = []string{""}
	}

	for _, resource := range r.Resources {
		for _, name := range names {
			for _, verb := range r.Verbs {
				all = append(all, r.request(verb, resource, name))
			}
		}
	}
	return all
}

func (r Rule) request(verb, resource, name string) kube.Access {
	if isURL(resource) {
		return kube.Access{Verb: verb, Path: resource}
	}

	resource, subresource, _ := strings.Cut(resource, "/")
	return kube.Access{Verb: verb, Group: r.Group, Resource: resource, Subresource: subresource, Namespace: r.Namespace, Name: name}
}
