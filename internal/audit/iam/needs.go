package iam

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

// Terms identify the nodes whose permissions are meant: their role, DNS mode, kOps release and cluster.
type Terms struct {
	Role    cluster.Role // ControlPlane, Node or APIServer
	DNSMode cluster.DNSMode
	Release kops.Release // of the kOps that configured the nodes

	// Cluster, Partition, Region and the two paths are filled into ARNs. Empty means any: good for comparing but not
	// for rendering.
	Cluster   string
	Partition string // such as aws
	Region    string
	State     string   // of the cluster in the state store, as BUCKET/PATH
	Backups   string   // of the cluster in the store of etcd's backups, as BUCKET/PATH; empty: State
	Subnets   []string // IDs of the subnets in which the control plane has floating IPs

	// Spec has the features that the cluster's spec enables. With the zero value every feature is possible.
	Spec Spec
}

// ParseRelease reads a kOps version like [kops.ParseRelease], back to [kops.OldestReleaseWithKnownIAM].
func ParseRelease(version string) (kops.Release, error) {
	var minor kops.Release
	if _, err := fmt.Sscanf(strings.TrimPrefix(version, "v"), "1.%d", &minor); err == nil && kops.OldestReleaseWithKnownIAM <= minor && minor.TooOld() {
		return minor, nil
	}
	return kops.ParseRelease(version)
}

// Validate returns an error if no IAM permissions are known for t's node role, DNS mode and kOps release.
func (t Terms) Validate() error {
	switch {
	case t.Role != cluster.RoleControlPlane && t.Role != cluster.RoleNode && t.Role != cluster.RoleAPIServer:
		return fmt.Errorf("no permissions are known for role %q; use %s, %s or %s", t.Role, cluster.RoleControlPlane, cluster.RoleNode, cluster.RoleAPIServer)
	case !slices.Contains([]cluster.DNSMode{cluster.Gossip, cluster.Hybrid, cluster.None, cluster.Public, cluster.Private}, t.DNSMode):
		return fmt.Errorf("no permissions are known for DNS mode %q; use %s, %s, %s, %s or %s", t.DNSMode, cluster.Gossip, cluster.Hybrid, cluster.None, cluster.Public, cluster.Private)
	case t.DNSMode == cluster.Hybrid && !t.Release.Has(kops.Hybrid):
		return fmt.Errorf("kOps %s has no DNS mode hybrid; only kOps %s has it", t.Release, kops.MigrationRelease)
	case t.DNSMode == cluster.Gossip && !t.Release.Has(kops.Gossip):
		return fmt.Errorf("kOps %s does not support gossip; kOps %s is the last release that does", t.Release, kops.MigrationRelease)
	}
	return nil
}

// Need is something that a node must be allowed to do.
type Need struct {
	Name       string             `json:"name"`   // Sid of the statement
	Caller     string             `json:"caller"` // the component that makes the call
	Why        string             `json:"why"`    // what for, and the consequence without it
	Actions    []string           `json:"actions"`
	Resources  []string           `json:"resources"`
	Conditions []policy.Condition `json:"-"`
	// Boot is true if a booting node does not join without it.
	Boot bool `json:"boot,omitempty"`
	// HasWildcard is true if the terms leave a placeholder in it unspecified, so that granting a part of it is enough.
	HasWildcard bool `json:"-"`
	// Older is true if only nodes of an older kOps need it, until they are replaced. It is not reported as missing.
	Older bool `json:"-"`

	featureDisabled bool // the spec was read and lacks the feature that needs it
}

// Needs returns the IAM permissions that nodes of t's role, DNS mode and kOps release need; t must have passed
// [Terms.Validate]. If the spec was not read, it leaves out what only some features need: see [Possible].
func Needs(t Terms) []Need { return t.selectNeeds(yes) }

// Possible returns what nodes may need in addition, each with the condition in Why: what kOps grants for features that
// an unread spec may have, or that the spec no longer has but nodes may still run, and what the next kOps requires.
func Possible(t Terms) []Need { return t.selectNeeds(maybe) }

// selectNeeds returns the known IAM permissions that t's nodes need (yes), may need (maybe) or do not need (no). For
// the last two, Why has the reason.
func (t Terms) selectNeeds(applies truth) (needs []Need) {
	names := t.arnPlaceholderValues()
	for _, r := range rows {
		if slices.Contains(r.roles, t.Role) && r.isNeededBy(t) == applies {
			needs = append(needs, t.expandRow(r, names))
		}
	}
	return needs
}

// expandRow returns the IAM permission in a row of the permission table, with placeholders such as {cluster} filled in.
func (t Terms) expandRow(r row, names placeholders) Need {
	n := r.need
	switch r.isNeededBy(t) {
	case no:
		n.Why = r.unneededReason(t)
	case maybe:
		n.Why, n.featureDisabled = r.uncertainty(t), t.Spec.Read
	}
	n.Resources, n.Conditions = nil, make([]policy.Condition, len(r.need.Conditions))
	for _, text := range r.need.Resources {
		n.Resources = append(n.Resources, names.fill(text)...)
		n.HasWildcard = n.HasWildcard || names.hasUnspecified(text)
	}
	slices.Sort(n.Resources)
	n.Resources = slices.Compact(n.Resources)
	for i, c := range r.need.Conditions {
		var values []string
		for _, v := range c.Values {
			values = append(values, names.fill(v)...)
			n.HasWildcard = n.HasWildcard || names.hasUnspecified(v)
		}
		c.Values = values
		n.Conditions[i] = t.generalizeCondition(c)
	}
	return n
}

// row is a need, and when it applies.
type row struct {
	roles    []cluster.Role
	dnsModes []cluster.DNSMode // empty: all
	releases kops.Feature      // zero: all
	with     []Feature         // one of these features must be on; empty: none is required
	addOn    bool              // only if add-ons have no roles of their own
	unused   bool              // kOps grants it, and nothing that it installs calls it
	need     Need
}

// isNeededBy reports whether t's nodes need the IAM permission in this row of the table: yes, maybe or no.
func (r row) isNeededBy(t Terms) truth {
	switch {
	case r.unused, len(r.dnsModes) > 0 && !slices.Contains(r.dnsModes, t.DNSMode):
		return no
	case len(r.with) > 0 && t.Spec.hasAny(r.with) != yes:
		return maybe
	case r.releases.EndedBefore(t.Release):
		return no
	case r.uncertainty(t) != "":
		return maybe
	}
	return yes
}

// uncertainty describes the case in which t's nodes may need the row's IAM permission; empty if they certainly do.
// Nodes may still run a feature that the spec no longer has, until they are replaced.
func (r row) uncertainty(t Terms) string {
	on := yes
	if len(r.with) > 0 {
		on = t.Spec.hasAny(r.with)
	}
	names := lists.Strings(r.with)
	switch {
	case on == maybe:
		return "needed if the spec, which was not read, has " + strings.Join(names, " or ")
	case on == no:
		return "kOps grants it for " + strings.Join(names, " or ") + ", which the spec does not have; it is unknown what else uses it"
	case r.addOn && t.Spec.ServiceAccounts:
		return r.need.Caller + " has its own IAM role according to the spec; its older pods may still use the node's role"
	case t.Release < r.releases.First():
		return fmt.Sprintf("%s needs it from kOps %s on", r.need.Caller, r.releases.First())
	}
	return ""
}

// unneededReason explains why t's nodes do not need the IAM permission in this row of the table.
func (r row) unneededReason(t Terms) string {
	switch {
	case r.unused:
		return r.need.Why
	case r.releases.EndedBefore(t.Release):
		return fmt.Sprintf("only %s of kOps up to %s needs it", r.need.Caller, r.releases.Last())
	case slices.Contains(r.dnsModes, cluster.Gossip):
		return "only nodes that use gossip need it: " + r.need.Caller + " " + r.need.Why
	}
	return "only clusters with a hosted zone need it: " + r.need.Caller + " " + r.need.Why
}

// placeholders maps each placeholder in the table to its values; none if the terms do not specify it.
type placeholders map[string][]string

func (t Terms) arnPlaceholderValues() placeholders {
	one := func(s string) []string {
		if s == "" {
			return nil
		}
		return []string{s}
	}
	buckets := func(paths []string) (all []string) {
		for _, p := range paths {
			bucket, _, _ := strings.Cut(p, "/")
			all = append(all, bucket)
		}
		slices.Sort(all)
		return slices.Compact(all)
	}
	stores := one(t.State)
	if t.State != "" {
		stores = append(stores, t.Spec.Stores...)
	}
	etcd := t.backupPaths()
	return placeholders{
		"{partition}": one(t.Partition), "{region}": one(t.Region), "{cluster}": one(t.Cluster), "{zone}": one(t.Spec.Zone),
		"{subnet}": t.Subnets, "{state}": stores, "{state-bucket}": buckets(stores), "{etcd}": etcd, "{etcd-bucket}": buckets(etcd),
	}
}

// backupPaths returns the places of etcd's backups; none if one of them is not known.
func (t Terms) backupPaths() (places []string) {
	clusters := t.Spec.Etcd
	if len(clusters) == 0 {
		clusters = []string{"main", "events"}
	}
	base := cmp.Or(t.Backups, t.State)
	for _, c := range clusters {
		switch {
		case strings.Contains(c, "/"):
			places = append(places, c)
		case base == "":
			return nil
		default:
			places = append(places, base+"/backups/etcd/"+c)
		}
	}
	return places
}

// fill replaces the placeholders in a text of the table, by each of their values.
func (all placeholders) fill(text string) []string {
	texts := []string{text}
	if !strings.Contains(text, "{") {
		return texts
	}
	for name, values := range all {
		if !strings.Contains(text, name) {
			continue
		}
		if len(values) == 0 {
			values = []string{"*"}
		}
		var next []string
		for _, v := range values {
			for _, text := range texts {
				next = append(next, strings.ReplaceAll(text, name, v))
			}
		}
		texts = next
	}
	return texts
}

// hasUnspecified reports whether text has a placeholder without a value.
func (all placeholders) hasUnspecified(text string) bool {
	for name, values := range all {
		if len(values) == 0 && strings.Contains(text, name) {
			return true
		}
	}
	return false
}

// generalizeCondition turns StringEquals with "*" into StringLike, which matches any value, if the cluster is
// unspecified.
func (t Terms) generalizeCondition(c policy.Condition) policy.Condition {
	if c.Operator == "StringEquals" && t.Cluster == "" && slices.Contains(c.Values, "*") {
		c.Operator = "StringLike"
	}
	return c
}
