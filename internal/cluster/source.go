package cluster

import (
	"bytes"
	"fmt"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/lists"
)

// Source is one of the texts that make up a manifest: a file, or an object of a state store.
type Source struct {
	// Name is what messages call it.
	Name string
	Data []byte

	// Stored is true for an object of a state store. There kOps assigns a group to a cluster by its folder and ignores
	// its label, which in a copied store names the old cluster.
	Stored bool
}

// Join returns the texts as one file of several documents.
func Join(sources ...Source) []byte {
	var b bytes.Buffer
	for _, s := range sources {
		if b.Len() > 0 {
			b.WriteString("---\n")
		}
		b.Write(s.Data)
		if b.Len() > 0 && b.Bytes()[b.Len()-1] != '\n' {
			b.WriteByte('\n')
		}
	}
	return b.Bytes()
}

// placedSource is a source with its offset. Lines are numbered across all sources, so a line number identifies its
// source.
type placedSource struct {
	Source
	lineOffset int // lines of the sources before this one
}

// placeSources assigns each source its line offset, leaving one unused line after each.
func placeSources(sources []Source) []placedSource {
	places := make([]placedSource, len(sources))
	before := 0
	for i, s := range sources {
		places[i] = placedSource{s, before}
		before += bytes.Count(s.Data, []byte("\n")) + 2
	}
	return places
}

// locateLine returns the source that a line is in, and the line there.
func (r *reader) locateLine(line int) (placedSource, int) {
	i := slices.IndexFunc(r.sources, func(p placedSource) bool { return p.lineOffset >= line })
	if i < 0 {
		i = len(r.sources)
	}
	p := r.sources[max(i-1, 0)]
	return p, line - p.lineOffset
}

// describeOtherLine formats line for a message about the line from: "on line 3", or "at FILE:3".
func (r *reader) describeOtherLine(line, from int) string {
	p, n := r.locateLine(line)
	if here, _ := r.locateLine(from); here.lineOffset == p.lineOffset {
		return fmt.Sprintf("on line %d", n)
	}
	return fmt.Sprintf("at %s:%d", p.Name, n)
}

func (r *reader) joinSourceNames() string {
	return lists.Join(r.sources, func(p placedSource) string { return p.Name })
}

// shiftLines adds lines to the line number of every node below n. Aliases refer to nodes of the same document, so they
// need not be followed.
func shiftLines(n *yaml.Node, lines int) {
	n.Line += lines
	for _, c := range n.Content {
		shiftLines(c, lines)
	}
}

// Owners returns the names of the Cluster documents in data, and the cluster names in the labels of its instance
// groups. It reports no errors: [ParseAll] does.
func Owners(data []byte) (described, joined []string) {
	r := &reader{sources: placeSources([]Source{{Data: data}}), indexed: map[*yaml.Node]map[string]*yaml.Node{}}
	if len(data) > MaxSpecSize {
		return nil, nil
	}
	var m manifest
	for _, root := range r.documents() {
		r.addDocument(field{r: r, node: resolve(root)}, &m, false)
	}
	for _, root := range m.clusters {
		described = append(described, root.at("metadata").at("name").text())
	}
	for _, root := range m.groups {
		if name := root.at("metadata").at("labels").at(clusterLabel).text(); name != "" && !slices.Contains(joined, name) {
			joined = append(joined, name)
		}
	}
	return described, joined
}
