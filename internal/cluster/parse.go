package cluster

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
)

// MaxSpecSize is the largest file that [Parse] reads, in bytes. A kOps spec of
// a hundred groups has a tenth of that.
const MaxSpecSize = 4 << 20

const (
	// maxNodes bounds the YAML nodes of a file with every alias expanded. A
	// file of MaxSpecSize without aliases cannot have as many.
	maxNodes = MaxSpecSize

	// maxErrors limits how many errors Parse lists.
	maxErrors = 20
)

const (
	apiGroup       = "kops.k8s.io/v1alpha2"
	apiGroupLegacy = "kops/v1alpha2" // what old kOps wrote and every kOps still reads
	clusterLabel   = "kops.k8s.io/cluster"
)

// SpecError is one error in a spec: the problem, its location and the fix, in one line.
type SpecError struct {
	// File is the name that the caller gave to Parse.
	File string
	// Line counts from 1; 0 means the file as a whole.
	Line int
	Msg  string
}

// Error returns "file:line: message".
func (e *SpecError) Error() string {
	if e.Line == 0 {
		return e.File + ": " + e.Msg
	}
	return e.File + ":" + strconv.Itoa(e.Line) + ": " + e.Msg
}

// Parse reads a kOps v1alpha2 manifest: one Cluster and its InstanceGroups, as YAML documents in any order, as items of
// a List or as JSON, with or without the SSH keys and add-on objects that "kops get all" prints. Fields that this
// package uses are validated; those that kOps does not have are listed in [Cluster.Unknown].
//
// The error joins a [*SpecError] for each problem, in file order, so its first line can be shown alone. Problems across
// documents (an unknown subnet, no worker at all) are checked once each document is valid. file is used only in
// messages.
func Parse(file string, data []byte) (*Cluster, error) {
	return ParseAll(Source{Name: file, Data: data})
}

// ParseAll parses and validates a kOps Cluster and its InstanceGroups from several sources. Errors name their source.
func ParseAll(sources ...Source) (*Cluster, error) {
	r := &reader{sources: placeSources(sources), indexed: map[*yaml.Node]map[string]*yaml.Node{}}
	c := r.parse()
	if len(r.errs) > 0 {
		r.explainNonManifest()
	}
	if err := r.joinErrors(); err != nil {
		return nil, err
	}
	return c, nil
}

// Objects returns the objects of a manifest, with arrays and Lists flattened, for callers that read other fields. Their
// aliases have no cycles. Their content is not validated.
func Objects(data []byte) ([]*yaml.Node, error) {
	if len(data) > MaxSpecSize {
		return nil, fmt.Errorf("manifest has %d bytes, over the limit of %d", len(data), MaxSpecSize)
	}
	r := &reader{sources: placeSources([]Source{{Name: "manifest", Data: data}}), indexed: map[*yaml.Node]map[string]*yaml.Node{}}
	roots := r.documents()
	if err := r.joinErrors(); err != nil {
		return nil, err
	}
	var all []*yaml.Node
	for _, root := range roots {
		doc := field{r: r, node: resolve(root)}
		items := []field{doc}
		switch {
		case root.Kind == yaml.SequenceNode:
			items = doc.list()
		case doc.at("kind").text() == "List":
			items = doc.at("items").list()
		}
		for _, item := range items {
			if item.present() && isMapping(item.node) {
				all = append(all, item.node)
			}
		}
	}
	return all, nil
}

// ParseKopsSpec returns every field of the Cluster and InstanceGroup objects in a manifest, without validating them.
func ParseKopsSpec(manifest []byte) (kops.Spec, error) {
	objects, err := Objects(manifest)
	return kops.NewSpec(objects), err
}

func (r *reader) parse() *Cluster {
	size := 0
	for _, p := range r.sources {
		size += len(p.Data)
	}
	if size > MaxSpecSize {
		r.errorf(0, "file has %d bytes, over the limit of %d; keep only the Cluster and InstanceGroup documents", size, MaxSpecSize)
		return nil
	}
	roots := r.documents()
	if len(r.errs) > 0 {
		return nil
	}
	if len(roots) == 0 {
		r.errorf(0, `file is empty; put a kOps Cluster and its InstanceGroups there, as "kops get --name NAME -o yaml" prints them`)
		return nil
	}
	if slices.ContainsFunc(roots, r.refusePlaceholders) {
		return nil
	}
	var m manifest
	for _, root := range roots {
		r.addDocument(field{r: r, node: resolve(root)}, &m, false)
	}
	return r.readManifest(&m)
}

// decodeAll reads the documents of all sources.
func (r *reader) decodeAll() (roots []*yaml.Node) {
	for _, p := range r.sources {
		dec := yaml.NewDecoder(bytes.NewReader(p.Data))
		for {
			node, err := decode(dec)
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				line, msg := describeYAML(err, p.Data)
				r.errorf(p.lineOffset+line, "not YAML: %s", msg)
				return nil
			}
			shiftLines(node, p.lineOffset)
			roots = append(roots, node)
		}
	}
	return roots
}

// documents returns the documents, and checks that their aliases, expanded, stay within maxNodes.
func (r *reader) documents() []*yaml.Node {
	roots := r.decodeAll()
	w := expansion{sizes: map[*yaml.Node]int{}}
	total := 0
	for _, root := range roots {
		size, bad := w.size(root)
		if bad != nil {
			r.errorf(bad.Line, "alias %q refers to itself; write the values out", humanize.Short("*"+bad.Value))
			return nil
		}
		if total += size; total > maxNodes {
			r.errorf(root.Line, "aliases expand to more than %d values; write the values out", maxNodes)
			return nil
		}
	}
	return slices.DeleteFunc(roots, isNull)
}

// errorf records an error. Line 0 means the input as a whole.
func (r *reader) errorf(line int, format string, args ...any) {
	if len(r.errs) == maxErrors {
		r.dropped++
		return
	}
	r.errs = append(r.errs, lineError{line, fmt.Sprintf(format, args...)})
}

// lineError is an error with its line, counted across all sources.
type lineError struct {
	line int
	msg  string
}

func (r *reader) joinErrors() error {
	slices.SortStableFunc(r.errs, func(a, b lineError) int { return cmp.Compare(a.line, b.line) })
	if r.dropped > 0 {
		r.errs = append(r.errs, lineError{0, fmt.Sprintf("%d more errors; fix the ones above first", r.dropped)})
	}
	var errs []error
	for _, f := range r.errs {
		e := &SpecError{File: r.joinSourceNames(), Msg: f.msg}
		if f.line > 0 {
			p, line := r.locateLine(f.line)
			e.File, e.Line = p.Name, line
		}
		errs = append(errs, e)
	}
	return errors.Join(errs...)
}
