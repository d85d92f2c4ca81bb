package console

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/shell"
)

// Manifest is a cluster's manifest as it was read. It is read once: what comes through
// a pipe is not there a second time.
type Manifest struct {
	Name string // of the file or files, as messages have it
	Data []byte // of several files: their documents, one after another
	Spec *cluster.Cluster
}

// ReadManifests reads manifests of kOps and parses them. Files with one cluster among
// them are one manifest, however its documents are spread. Of several clusters each has
// the groups of its own file, and those of files whose groups name it.
func (s Streams) ReadManifests(ctx context.Context, files ...string) ([]Manifest, error) {
	var sources []cluster.Source
	for _, name := range files {
		data, err := s.ReadText(ctx, name)
		if err != nil {
			return nil, Usagef("cannot read the cluster's manifest: %w", err)
		}
		if isPlan(data) {
			return nil, Usagef("%s is a plan, not a manifest; try: %s", InputName(name), shell.Command("muster rehearse -f MANIFEST --plan %s", name))
		}
		sources = append(sources, cluster.Source{Name: InputName(name), Data: data})
	}
	sets, err := groupFilesByCluster(sources)
	if err != nil {
		return nil, err
	}
	var all []Manifest
	for _, set := range sets {
		m := Manifest{Data: set[0].Data}
		if m.Spec, err = cluster.ParseAll(set...); err != nil {
			return nil, err
		}
		if len(set) > 1 {
			m.Data = cluster.Join(set...)
		}
		for _, source := range set {
			m.Name = strings.TrimPrefix(m.Name+", "+source.Name, ", ")
		}
		s.WarnUnknown(m.Spec)
		all = append(all, m)
	}
	return all, nil
}

// ReadManifest is [Streams.ReadManifests] for one cluster.
func (s Streams) ReadManifest(ctx context.Context, files ...string) (Manifest, error) {
	all, err := s.ReadManifests(ctx, files...)
	if err != nil {
		return Manifest{}, err
	}
	if len(all) > 1 {
		return Manifest{}, Usagef("%s and %s describe different clusters; pass the files of one cluster only", all[0].Name, all[1].Name)
	}
	return all[0], nil
}

func groupFilesByCluster(sources []cluster.Source) (sets [][]cluster.Source, err error) {
	var names []string // the cluster of each set
	var groups []cluster.Source
	for _, source := range sources {
		described, _ := cluster.Owners(source.Data)
		if len(described) == 0 {
			groups = append(groups, source)
			continue
		}
		names, sets = append(names, described[0]), append(sets, []cluster.Source{source})
	}
	if len(sets) < 2 {
		return [][]cluster.Source{sources}, nil
	}
	for _, source := range groups {
		_, joined := cluster.Owners(source.Data)
		i := -1
		if len(joined) == 1 {
			i = slices.Index(names, joined[0])
		}
		if i < 0 {
			return nil, Usagef("cannot tell which of the %[2]d clusters %[1]s belongs to; add the label kops.k8s.io/cluster to its instance groups, or pass one cluster at a time", source.Name, len(sets))
		}
		sets[i] = append(sets[i], source)
	}
	return sets, nil
}

// isPlan reports whether a file says that it is a plan, whole or not.
func isPlan(data []byte) bool { return bytes.Contains(data[:min(len(data), 100)], []byte(plan.Format)) }

// maxWarnings is how many unknown fields are named before the others are only counted.
const maxWarnings = 5

// WarnUnknown names the fields of a manifest that kOps does not have: it ignores them,
// and so do verdicts.
func (s Streams) WarnUnknown(spec *cluster.Cluster) {
	if s.Err == nil {
		return
	}
	for i, u := range spec.Unknown {
		if i == maxWarnings {
			fmt.Fprintf(s.Err, "warning: %s that kOps does not have\n", Count(len(spec.Unknown)-i, "more field", "more fields"))
			return
		}
		fmt.Fprintf(s.Err, "warning: %s\n", u)
	}
}
