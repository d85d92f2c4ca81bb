package limit

import (
	"cmp"
	"fmt"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/spec"
)

// Policy is an instance group's spec.rollingUpdate, with the cluster's for the fields that it leaves out.
type Policy struct {
	// Manual is true if drainAndTerminate is false: the operator replaces the nodes.
	Manual bool

	maxSurge, maxUnavailable *Amount
}

// PolicyOf returns the policy of an instance group.
func PolicyOf(g cluster.Group) (p Policy, err error) {
	p.Manual = g.RollingUpdate.Manual
	if p.maxSurge, err = parseOptional(g.RollingUpdate.MaxSurge); err != nil {
		return Policy{}, fmt.Errorf("rollingUpdate.maxSurge of %s: %w", g.Name, err)
	}
	if p.maxUnavailable, err = parseOptional(g.RollingUpdate.MaxUnavailable); err != nil {
		return Policy{}, fmt.Errorf("rollingUpdate.maxUnavailable of %s: %w", g.Name, err)
	}
	return p, nil
}

func parseOptional(text string) (*Amount, error) {
	if text == "" {
		return nil, nil
	}
	a, err := parse(text)
	return &a, err
}

// Budget resolves the policy for a group of the given size, with kOps's defaults. Only Auto Scaling groups can surge.
func (p Policy) Budget(size int, canSurge bool) Budget {
	var b Budget
	if canSurge {
		b.Surge = cmp.Or(p.maxSurge, &Amount{N: 1}).roundUp(size)
	}
	if p.maxUnavailable != nil {
		b.Unavailable = p.maxUnavailable.roundDown(size)
	}
	if b.Surge == 0 {
		b.Unavailable = max(b.Unavailable, 1) // with both 0 nothing could be replaced
	}
	return b
}

// rollingUpdate is the field as a manifest has it.
type rollingUpdate struct {
	DrainAndTerminate *bool  `yaml:"drainAndTerminate"`
	MaxSurge          string `yaml:"maxSurge"`
	MaxUnavailable    string `yaml:"maxUnavailable"`
}

// ReadPolicies returns the policies of the instance groups in a cluster's manifest, by name.
func ReadPolicies(manifest []byte) (map[string]Policy, error) {
	var ofCluster rollingUpdate
	ofGroups := map[string]rollingUpdate{}
	for _, d := range spec.Documents(manifest) {
		var doc struct {
			Kind     string
			Metadata struct{ Name string }
			Spec     struct {
				RollingUpdate rollingUpdate `yaml:"rollingUpdate"`
			}
		}
		if err := spec.Decode(d.Data, &doc); err != nil {
			return nil, fmt.Errorf("read rollingUpdate: %w", err)
		}
		switch doc.Kind {
		case "Cluster":
			ofCluster = doc.Spec.RollingUpdate
		case "InstanceGroup":
			ofGroups[doc.Metadata.Name] = doc.Spec.RollingUpdate
		}
	}
	policies := make(map[string]Policy, len(ofGroups))
	for name, own := range ofGroups {
		drain := cmp.Or(own.DrainAndTerminate, ofCluster.DrainAndTerminate)
		p, err := PolicyOf(cluster.Group{Name: name, RollingUpdate: cluster.RollingUpdate{
			MaxSurge:       cmp.Or(own.MaxSurge, ofCluster.MaxSurge),
			MaxUnavailable: cmp.Or(own.MaxUnavailable, ofCluster.MaxUnavailable),
			Manual:         drain != nil && !*drain,
		}})
		if err != nil {
			return nil, err
		}
		policies[name] = p
	}
	return policies, nil
}
