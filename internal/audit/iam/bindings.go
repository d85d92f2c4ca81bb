package iam

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
)

// CompareRole compares what a role of any cloud has with what it needs: policy documents on AWS, roles bound on
// resources on GCE and Azure, and secrets in the user-data elsewhere. It fails if a document cannot be parsed.
func CompareRole(provider cluster.Cloud, role cloud.Role, t Terms) (Comparison, error) {
	var c Comparison
	if provider == cluster.AWS {
		kops, others := role, role
		kops.Policies, others.Policies = map[string]string{}, map[string]string{}
		for name, text := range role.Policies {
			if isKopsPolicy(role, name) {
				kops.Policies[name] = text
			} else {
				others.Policies[name] = text
			}
		}
		granted, err := PoliciesOf(kops)
		if err != nil {
			return c, err
		}
		added, err := PoliciesOf(others)
		if err != nil {
			return c, err
		}
		c = compare(granted, added, t)
		for _, name := range role.Managed {
			c.Grants = append(c.Grants, Grant{What: "policy " + name, Necessity: Unclear, Why: "it is unknown what uses an attached policy"})
		}
	}
	for _, b := range role.Bindings {
		if role.Kind == cloud.KindToken {
			name, _, _ := strings.Cut(b, " ") // NAME in user-data
			c.Grants = append(c.Grants, classifySecret(name, t))
		} else {
			c.Grants = append(c.Grants, classifyBinding(provider, b, t))
		}
	}
	slices.SortStableFunc(c.Grants, func(a, b Grant) int { return strings.Compare(a.What, b.What) })
	return c, nil
}

// isKopsPolicy reports whether kOps writes a policy: it has the name of its role, and the role is one that kOps
// created.
func isKopsPolicy(role cloud.Role, policy string) bool {
	return policy == role.Name && slices.ContainsFunc([]string{"nodes.", "masters.", "apiservers."}, func(prefix string) bool { return strings.HasPrefix(policy, prefix) })
}

// PoliciesOf parses the documents of an AWS role, sorted by name.
func PoliciesOf(role cloud.Role) ([]policy.Policy, error) {
	var all []policy.Policy
	for _, name := range slices.Sorted(maps.Keys(role.Policies)) {
		p, err := policy.Parse("role "+role.Name+", policy "+name, []byte(role.Policies[name]))
		if err != nil {
			return nil, err
		}
		all = append(all, p)
	}
	return all, nil
}

// PartitionOf returns the partition of the first ARN among the policies'
// resources, or aws.
func PartitionOf(policies []policy.Policy) string { return cmp.Or(firstARNPartition(policies), "aws") }

// PartitionOfCluster returns the partition that a new policy of the cluster has to name; IAM refuses any other. One role
// does not tell: that of workers without gossip has no ARN.
func PartitionOfCluster(spec *cluster.Cluster, roles []cloud.Role) string {
	for _, r := range roles {
		granted, _ := PoliciesOf(r) // an unreadable policy names none
		if partition := firstARNPartition(granted); partition != "" {
			return partition
		}
	}
	return cmp.Or(spec.AWSPartition(), "aws")
}

func firstARNPartition(policies []policy.Policy) string {
	for _, p := range policies {
		for _, s := range p.Statements {
			for _, r := range s.Resource.Patterns {
				if parts := strings.SplitN(r, ":", 3); len(parts) == 3 && parts[0] == "arn" && !strings.ContainsAny(parts[1], "*?$") {
					return parts[1]
				}
			}
		}
	}
	return ""
}

// cloudRole is a predefined role of GCE or Azure, and which nodes need it.
type cloudRole struct {
	names        []string // lower case; a binding's text contains one of them
	needed       func(Terms) bool
	enough       string // a smaller role that would be enough for the nodes that need it
	caller       string
	why          string
	notNeededWhy string // explanation for nodes that have the role without needing it
}

func isControlPlane(t Terms) bool { return t.Role == cluster.RoleControlPlane }

// usesGossip reports whether nodes look for seeds and read the state store themselves.
func usesGossip(t Terms) bool {
	return isControlPlane(t) && t.DNSMode != cluster.None || t.DNSMode == cluster.Gossip
}

var cloudRoles = map[cluster.Cloud][]cloudRole{
	cluster.GCE: {
		{names: []string{"roles/compute.viewer"}, needed: func(t Terms) bool { return !isControlPlane(t) && usesGossip(t) }, caller: "protokube",
			why: "lists zones and instances as gossip seeds", notNeededWhy: "kOps up to 1.35 binds it for every worker and kOps 1.36 does not revoke it; it allows listing the whole project"},
		{names: []string{"roles/container.serviceagent"}, needed: isControlPlane, caller: "cloud-controller-manager, CSI driver",
			why: "runs load balancers, routes and volumes", notNeededWhy: "only the control plane needs it"},
		{names: []string{"roles/storage.objectadmin"}, needed: isControlPlane, caller: "etcd-manager",
			why: "writes and expires etcd's backups", notNeededWhy: "only the control plane needs it; it allows overwriting backups"},
		{names: []string{"roles/storage.objectviewer"}, needed: func(t Terms) bool { return isControlPlane(t) || usesGossip(t) }, caller: "nodeup",
			why: "reads configuration from the state store", notNeededWhy: "nodes that use kops-controller do not read the state store"},
	},
	cluster.Azure: {
		{names: []string{"8e3af657-a8ff-443c-a75c-2fe8c4bcb635", "owner"}, needed: usesGossip, enough: "Reader on the resource group, or Contributor for the control plane", caller: "protokube",
			why:          "lists scale sets and their network interfaces as gossip seeds",
			notNeededWhy: "kOps up to 1.35 assigns it to every scale set and kOps 1.36 does not revoke it; remove it with az role assignment delete"},
		{names: []string{"b24988ac-6180-42a0-ab88-20f7382dd24c", "contributor"}, needed: isControlPlane, caller: "cloud-controller-manager",
			why: "runs load balancers and disks", notNeededWhy: "only the control plane needs it"},
		{names: []string{"ba92f5b4-2d11-453d-a403-e96b0029c9fe", "storage blob data contributor"}, needed: func(t Terms) bool { return isControlPlane(t) || usesGossip(t) }, caller: "nodeup, etcd-manager",
			why:          "reads the state store, and on the control plane writes backups",
			notNeededWhy: "kOps up to 1.35 assigns it to every scale set and kOps 1.36 does not revoke it; it allows overwriting the state store"},
	},
}

// classifyBinding tells whether the nodes that t describes need a GCE or Azure role binding, "ROLE on RESOURCE".
func classifyBinding(provider cluster.Cloud, text string, t Terms) Grant {
	h := Grant{What: text, Necessity: Excess, Why: "no kOps component needs it"}
	name, _, _ := strings.Cut(policy.Fold(text), " on ")
	// "storage blob data contributor" contains "contributor": the longest name wins.
	best := 0
	for _, g := range cloudRoles[provider] {
		for _, n := range g.names {
			if !strings.Contains(name, n) || len(n) <= best {
				continue
			}
			best = len(n)
			h.Necessity, h.Caller, h.Why = Excess, "", g.notNeededWhy
			if g.needed(t) {
				h.Necessity, h.Caller, h.Why = Needed, g.caller, g.why
				if g.enough != "" {
					h.Necessity, h.Why = Wider, g.enough+" is enough: "+g.why
				}
			}
		}
	}
	return h
}

// classifySecret compares a secret in a node's user-data with what the node needs.
func classifySecret(name string, t Terms) Grant {
	h := Grant{What: "secret " + name, Necessity: Excess}
	switch {
	case strings.HasPrefix(name, "S3_") || strings.HasPrefix(name, "AWS_"):
		h.Why = "anyone who can read the node's metadata can access the state store"
		if isControlPlane(t) {
			h.Necessity, h.Caller, h.Why = Needed, "nodeup, etcd-manager", "reads the state store and writes backups"
		}
	case isControlPlane(t) && strings.HasPrefix(name, "OS_"), isControlPlane(t) && t.Release.Has(kops.ExportsCloudCredentials):
		h.Necessity, h.Caller, h.Why = Needed, "cloud-controller-manager, etcd-manager", "looks up volumes, load balancers and servers"
	case isControlPlane(t):
		h.Why = fmt.Sprintf("kOps %s no longer exports it to control-plane nodes; add-ons have it as a Secret", kops.ExportsCloudCredentials.Last()+1)
	case t.DNSMode == cluster.Gossip:
		h.Necessity, h.Caller, h.Why = Wider, "protokube", "lists servers as gossip seeds, but the token has full access to the project"
	default:
		h.Why = "nodes that use kops-controller need no cloud credentials; rotate it, since old launch templates and metadata keep a copy"
	}
	return h
}
