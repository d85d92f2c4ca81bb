package wave

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// Format is the format of wave files that this package writes and reads.
const Format = "muster.dev/waves/v1"

// File is a fleet's waves. Stored, it is a YAML document followed by the plan file of each cluster.
type File struct {
	Format string `yaml:"format"`
	// ID is the SHA-256 of everything else, in hexadecimal. It covers the plans by their IDs.
	ID     string `yaml:"id"`
	Budget Budget `yaml:"budget"`
	Waves  []Wave `yaml:"waves"`
}

// Short returns the abbreviated ID, which names the fleet.
func (f File) Short() string { return f.ID[:min(12, len(f.ID))] }

// Clusters returns all clusters in the order in which they begin.
func (f File) Clusters() (all []Cluster) {
	for _, w := range f.Waves {
		all = append(all, w.Clusters...)
	}
	return all
}

// WaveOf returns the index of a cluster's wave, or -1 if the cluster is not in the fleet.
func (f File) WaveOf(name string) int {
	return slices.IndexFunc(f.Waves, func(w Wave) bool {
		return slices.ContainsFunc(w.Clusters, func(m Cluster) bool { return m.Name == name })
	})
}

func (f File) digest() (sha256Hex string) {
	h := sha256.New()
	fmt.Fprintf(h, "%q %d %d %q\n", f.Format, f.Budget.Clusters, f.Budget.NodesAway, f.Budget.Hours)
	for _, w := range f.Waves {
		fmt.Fprintln(h, w.Tolerate)
		for _, m := range w.Clusters {
			fmt.Fprintf(h, "%q %q %q %q %q\n", m.Name, m.State, m.Lab, m.Hard, m.PlanID)
		}
	}
	return fmt.Sprintf("%x", h.Sum(nil))
}

func (f File) validate() error {
	members := f.Clusters()
	if len(members) == 0 || len(members) > MaxClusters {
		return fmt.Errorf("the fleet has %s; want 1 to %s", humanize.Count(len(members), "cluster"), humanize.Thousands(MaxClusters))
	}
	if f.Budget.Clusters < 1 {
		return errors.New("budget.clusters must be 1 or more")
	}
	stores := make(map[string]string)
	for _, m := range members {
		if other, twice := stores[m.Name]; twice {
			return fmt.Errorf("%s is in %s and in %s; the clusters of a fleet need different names, so plan a fleet for each state store", m.Name, other, m.State)
		}
		stores[m.Name] = m.State
		if most := f.Budget.NodesAway; most != 0 && m.maxNodesAway() > most {
			return fmt.Errorf("the plan of %s replaces up to %d nodes at once, but the fleet allows %d; raise --max-nodes-away, or plan with a lower --max-away", m.Name, m.maxNodesAway(), most)
		}
	}
	return f.Budget.Hours.Check()
}

// YAML returns the file as it is stored.
func (f File) YAML() ([]byte, error) {
	var b bytes.Buffer
	enc := yaml.NewEncoder(&b)
	enc.SetIndent(2)
	if err := enc.Encode(f); err != nil {
		return nil, fmt.Errorf("write waves as YAML: %w", err)
	}
	for _, m := range f.Clusters() {
		data, err := m.Plan.YAML()
		if err != nil {
			return nil, err
		}
		b.WriteString("---\n")
		b.Write(data)
	}
	return b.Bytes(), nil
}

var separator = regexp.MustCompile(`\n---[ \t\r]*\n`)

// maxHead bounds the first document, in bytes: a cluster has about 200 there.
const maxHead = 2 << 20

// Read parses a wave file. An edited or truncated file is a [*plan.FileError] that names it as where. Plans made with
// another Muster release's model are accepted, for inspection only: see [plan.File.Usable].
func Read(ctx context.Context, where string, data []byte) (File, error) {
	invalid := func(format string, args ...any) (File, error) {
		what := strings.Join(strings.Fields(fmt.Sprintf(format, args...)), " ")
		return File{}, &plan.FileError{Where: where, What: what, Next: "make a new one with muster fleet plan"}
	}
	docs := separator.Split(string(data), MaxClusters+2)
	var f File
	dec := yaml.NewDecoder(strings.NewReader(docs[0][:min(len(docs[0]), maxHead)]))
	dec.KnownFields(true)
	switch err := dec.Decode(&f); {
	case f.Format == plan.Format:
		return invalid("this is the plan of one cluster (for muster reconcile), not a wave file")
	case err != nil && (f.Format == Format || f.Format == "" && strings.Contains(docs[0], Format)):
		return invalid("%s", describeYAMLError(err, docs[0]))
	case f.Format != Format:
		return invalid("not a wave file of format %s", Format)
	case f.ID != f.digest():
		return invalid("the waves or the limits were edited, so the checksum no longer matches")
	case len(docs)-1 != len(f.Clusters()):
		return invalid("the file has %d plans for %d clusters", len(docs)-1, len(f.Clusters()))
	}
	for _, w := range f.Waves {
		for i, m := range w.Clusters {
			docs = docs[1:]
			p, err := plan.ReadRecorded(ctx, where, []byte(docs[0]), m.Name)
			if bad, ok := errors.AsType[*plan.FileError](err); ok {
				return invalid("the plan of %s: %s", m.Name, bad.What)
			}
			if err := errors.Join(err, ctx.Err()); err != nil {
				return File{}, err
			}
			if p.ID != m.PlanID {
				return invalid("the plan of %s does not match the checksum in its wave", m.Name)
			}
			w.Clusters[i].Plan = p
		}
	}
	if err := f.validate(); err != nil {
		return invalid("%v", err)
	}
	return f, nil
}
