package plan

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
)

// Format is the format of plan files that this package writes, and the only one
// that it reads.
const Format = "muster.dev/plan/v1"

// File is a stored plan, with the facts that it was made from and a checksum.
type File struct {
	Format string `json:"format"`
	// ID is the SHA-256 of everything else in the file but Impact, in hexadecimal.
	ID string `json:"id"`
	// Model identifies the model that the plan was made with; see [Model].
	// A stored file may lack it.
	Model    string `json:"model,omitempty"`
	Observed []Fact `json:"observed"`
	Plan
	// Impact tells the file's readers what the plan would do to the workloads that ran when it was made. Those keep changing, so it is no
	// part of the plan: [Read] drops it, and a run looks at them again.
	Impact any `json:"impact,omitempty"`
}

// FileError means that a plan file must not be used.
type FileError struct {
	Where string // the file
	What  string // what is wrong
	Next  string // what to do
}

func (e *FileError) Error() string { return fmt.Sprintf("%s: %s; %s", e.Where, e.What, e.Next) }

// NewFile returns the file of a plan, with its checksum as ID.
func NewFile(pl Plan, facts []Fact) File {
	facts = slices.Clone(facts)
	for i := range facts {
		facts[i].Content = ""
	}
	f := File{Format: Format, Model: Model, Observed: facts, Plan: pl}
	f.ID = f.digest()
	return f
}

// ShortID returns the abbreviated ID, for display.
func (f File) ShortID() string { return f.ID[:min(4, len(f.ID))] }

// KopsVersion returns the kOps version that had last updated the cluster when the plan was made, which a rollback
// needs; empty if unknown.
func (f File) KopsVersion() string {
	version, _ := lists.Find(f.Observed, func(fact Fact) bool { return fact.What == versionFact })
	return version.Value
}

// digest returns the hexadecimal SHA-256 of the plan file as JSON, without its ID and its Impact.
func (f File) digest() string {
	f.ID, f.Impact = "", nil
	data, err := json.Marshal(f)
	if err != nil {
		return "" // unreachable: every field can be encoded
	}
	return digest(data)
}

// JSON returns the file as JSON.
func (f File) JSON() ([]byte, error) {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	if err := enc.Encode(f); err != nil {
		return nil, fmt.Errorf("write plan as JSON: %w", err)
	}
	return b.Bytes(), nil
}

// YAML returns the file as YAML, its fields in the order of JSON.
func (f File) YAML() ([]byte, error) {
	data, err := f.JSON()
	if err != nil {
		return nil, err
	}
	var doc yaml.Node // JSON is YAML
	if err := yaml.Unmarshal(data, &doc); err != nil {
		return nil, fmt.Errorf("write plan as YAML: %w", err)
	}
	plainStyle(&doc)
	var b bytes.Buffer
	enc := yaml.NewEncoder(&b)
	enc.SetIndent(2)
	if err := enc.Encode(&doc); err != nil {
		return nil, fmt.Errorf("write plan as YAML: %w", err)
	}
	return b.Bytes(), nil
}

// plainStyle clears the flow style that nodes parsed from JSON have.
func plainStyle(n *yaml.Node) {
	n.Style = 0
	for _, c := range n.Content {
		plainStyle(c)
	}
}

// maxFile is the largest file that is read, in bytes; a plan has some tens of
// thousands.
const maxFile = 8 << 20

// Read parses a plan file, YAML or JSON. A file of another version, one made with
// another model of clusters, one that was edited, or one for another cluster is a
// [*FileError] that says what differs. where names the file in errors; an empty
// cluster accepts any.
func Read(ctx context.Context, where string, data []byte, cluster string) (File, error) {
	return parseAndValidatePlanFile(ctx, where, data, cluster, false)
}

// ReadRecorded is [Read] for inspecting a run's plan. It accepts a plan made with another cluster model, whose starts
// then have no State. See [File.Usable].
func ReadRecorded(ctx context.Context, where string, data []byte, cluster string) (File, error) {
	return parseAndValidatePlanFile(ctx, where, data, cluster, true)
}

// parseAndValidatePlanFile implements [Read]. With anyModel it accepts a plan made with another cluster model.
func parseAndValidatePlanFile(ctx context.Context, where string, data []byte, cluster string, anyModel bool) (File, error) {
	next := "make a new plan with muster plan"
	fail := func(format string, args ...any) (File, error) {
		return File{}, &FileError{where, fmt.Sprintf(format, args...), next}
	}
	if len(data) > maxFile {
		return fail("too large for a plan: %s, and the limit is %d MiB", humanize.Count(len(data), "byte"), maxFile>>20)
	}
	var head struct {
		Format        string `yaml:"format"`
		Model         string `yaml:"model"`
		BinaryVersion string `yaml:"program"`
	}
	if err := yaml.Unmarshal(data, &head); err != nil {
		return fail("not a plan: %s", humanize.FirstLine(err))
	}
	switch {
	case head.Format == "":
		return fail("not a plan: it has no field \"format\"")
	case head.Format != Format:
		return fail("written in format %q, and this muster reads %q", humanize.Short(head.Format), Format)
	}
	if what, do := checkModel(head.Model, head.BinaryVersion); what != "" && !anyModel {
		return File{}, &FileError{where, what, do}
	}
	f, err := decode(data)
	if err != nil {
		return fail("not a plan of this format: %s", humanize.FirstLine(err))
	}
	if cluster != "" && f.Problem.Cluster != cluster {
		return fail("a plan for %s, not for %s", humanize.Short(f.Problem.Cluster), cluster)
	}
	if is := f.digest(); is != f.ID {
		return fail("edited since it was written (checksum %s in the file, %s of its contents): %s", humanize.Short(f.ID[:min(8, len(f.ID))]), is[:8], f.describeEdit(ctx))
	}
	return f, nil
}

// decode parses a plan file strictly: an unknown field is an error.
func decode(data []byte) (File, error) {
	var f File
	var tree any
	if err := yaml.Unmarshal(data, &tree); err != nil {
		return f, err
	}
	plain, err := json.Marshal(tree)
	if err != nil {
		return f, err
	}
	dec := json.NewDecoder(bytes.NewReader(plain))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&f); err != nil {
		return f, err
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return f, errors.New("unexpected data after the plan")
	}
	if e := f.Problem.Endpoints; e != Balancer && e != Addresses {
		return f, fmt.Errorf("endpoints %q; want %s or %s", humanize.Short(string(e)), Balancer, Addresses)
	}
	if err := f.Problem.checkSoak(); err != nil {
		return f, err
	}
	f.Problem.PreviousKops, f.Impact = f.KopsVersion(), nil
	if !isKnownModel(f.Model) {
		return f, nil // its states are packed in another way
	}
	for i := range f.Problem.Starts {
		s := &f.Problem.Starts[i]
		if s.State = stateOf(s.Key); s.State.key() != s.Key {
			return f, fmt.Errorf("start %d has an invalid state", i+1)
		}
	}
	if f.Model != Model {
		f.completeReleasedProblem()
	}
	return f, nil
}

// describeEdit describes what was edited. A plan follows from its problem, so it is
// made once more and compared.
func (f File) describeEdit(ctx context.Context) string {
	if f.Model != Model {
		return "only the Muster release that made it can tell what was edited"
	}
	p := f.Problem
	p.visitLimit = 1_000_000 // an edited problem may be arbitrarily large
	made, err := Find(ctx, p)
	if err != nil {
		return "its field \"problem\" was edited: " + humanize.FirstLine(err)
	}
	for i := range max(len(made.Steps), len(f.Steps)) {
		switch {
		case i >= len(made.Steps):
			return fmt.Sprintf("step %d (%s) was added", i+1, humanize.Short(f.Steps[i].ID))
		case i >= len(f.Steps):
			return fmt.Sprintf("step %d (%s) was removed", i+1, made.Steps[i].ID)
		case made.Steps[i].ID != f.Steps[i].ID:
			return fmt.Sprintf("step %d is %s, but should be %s", i+1, humanize.Short(f.Steps[i].ID), made.Steps[i].ID)
		case fmt.Sprint(made.Steps[i]) != fmt.Sprint(f.Steps[i]):
			return fmt.Sprintf("step %d (%s) was changed", i+1, made.Steps[i].ID)
		}
	}
	return "a field outside its steps was changed"
}
