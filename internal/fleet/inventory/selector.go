package inventory

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/lists"
)

// Selector selects the clusters that have one of its names, one of its clouds, one of its DNS modes, and all of its
// labels. An empty criterion matches everything, so the zero value selects all.
type Selector struct {
	patterns []string
	labels   []requirement
	clouds   []cluster.Cloud
	dnsModes []cluster.DNSMode
}

// requirement is one of KEY=VALUE, KEY!=VALUE, KEY and !KEY.
type requirement struct {
	key, value      string
	valued, negated bool
}

// ParseSelector parses shell-style name patterns, kubectl-style label selectors, and the names of clouds and DNS modes.
func ParseSelector(patterns, labels, clouds, dnsModes []string) (s Selector, err error) {
	for _, p := range patterns {
		if _, err := path.Match(p, ""); err != nil || p == "" || strings.Contains(p, "/") {
			return s, fmt.Errorf("%q is not a valid name pattern; an example is 'ci-*.k8s.local'", p)
		}
	}
	s.patterns = patterns
	for _, text := range labels {
		r, ok := parseLabelRequirement(text)
		if !ok {
			return s, fmt.Errorf("label selector %q; want KEY=VALUE, KEY!=VALUE, KEY or !KEY", text)
		}
		s.labels = append(s.labels, r)
	}
	s.clouds, err = parseNames("--cloud", clouds, cluster.Clouds())
	if err != nil {
		return s, err
	}
	s.dnsModes, err = parseNames("--topology", dnsModes, []cluster.DNSMode{cluster.Gossip, cluster.Hybrid, cluster.None, cluster.Public, cluster.Private})
	return s, err
}

// Named selects clusters by their names alone.
func Named(names ...string) Selector { return Selector{patterns: names} }

func parseLabelRequirement(text string) (r requirement, ok bool) {
	r.key, r.value, r.valued = strings.Cut(strings.TrimSpace(text), "=")
	if r.valued {
		r.key, r.negated = strings.CutSuffix(r.key, "!")
	} else {
		r.key, r.negated = strings.CutPrefix(r.key, "!")
	}
	r.key, r.value = strings.TrimSpace(r.key), strings.TrimSpace(strings.TrimPrefix(r.value, "="))
	return r, r.key != "" && !strings.ContainsAny(r.key, "!()<>")
}

// parseNames converts the values given for the flag what to known ones, ignoring case; any other is an error.
func parseNames[T ~string](what string, given []string, known []T) (all []T, err error) {
	names := lists.Strings(known)
	for _, name := range given {
		i := slices.Index(names, strings.ToLower(strings.TrimSpace(name)))
		if i < 0 {
			return nil, fmt.Errorf("%s %q; want %s", what, name, strings.Join(names, ", "))
		}
		all = append(all, known[i])
	}
	return all, nil
}

func (s Selector) matchesClusterName(name string) bool {
	return len(s.patterns) == 0 || slices.ContainsFunc(s.patterns, func(pattern string) bool {
		matches, _ := path.Match(pattern, name) // a bad pattern matches nothing
		return matches
	})
}

func (s Selector) matchesLabels(labels map[string]string) bool {
	for _, r := range s.labels {
		value, has := labels[r.key]
		if matches := has && (!r.valued || value == r.value); matches == r.negated {
			return false
		}
	}
	return true
}

func isEmptyOrContains[T comparable](wanted []T, v T) bool {
	return len(wanted) == 0 || slices.Contains(wanted, v)
}

// labelsOf reads the labels of a stored manifest, whose first document is the cluster's.
func labelsOf(manifest []byte) (map[string]string, error) {
	var doc struct {
		Metadata struct {
			Labels map[string]string `yaml:"labels"`
		} `yaml:"metadata"`
		Spec struct {
			CloudLabels map[string]string `yaml:"cloudLabels"`
		} `yaml:"spec"`
	}
	if err := spec.Decode(manifest, &doc); err != nil {
		return nil, fmt.Errorf("labels of the spec: %w", err)
	}
	labels := map[string]string{}
	maps.Copy(labels, doc.Spec.CloudLabels)
	maps.Copy(labels, doc.Metadata.Labels)
	return labels, nil
}
