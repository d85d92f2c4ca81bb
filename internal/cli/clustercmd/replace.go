package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/cluster/store"
)

type replaceOptions struct {
	statestore.Flags
	files []string
	force bool
	yes   bool
}

// NewReplace returns the command muster replace, which overwrites a stored spec and instance groups from a manifest.
func NewReplace(s console.Streams) *cobra.Command {
	var o replaceOptions
	cmd := &cobra.Command{
		Use:   "replace -f MANIFEST [MANIFEST...]",
		Short: "Replace a cluster's spec and instance groups from a manifest",
		Long: `Replace overwrites a cluster's spec and instance groups in the state store with
the documents of a manifest, byte for byte. JSON is converted to YAML. SSH keys
and add-on objects, which kops get all also prints, are skipped. Instance groups
that are not in the manifest are kept.

Muster validates the resulting cluster, shows a diff, and writes it if you
confirm or pass --yes. It does not overwrite an object that has changed in the
state store meanwhile.

` + console.ExitCodes,
		Example: "  muster replace -f atlas.yaml --state s3://kops-state --yes",
		RunE: func(cmd *cobra.Command, args []string) error {
			o.files = append(o.files, args...) // a shell turns -f *.yaml into one flag and the rest
			return replaceStoredObjects(cmd.Context(), s, o)
		},
	}
	o.AddTo(cmd)
	cmd.Flags().StringSliceVarP(&o.files, "filename", "f", nil, "kOps `manifest`, or - for standard input; further files may follow as arguments")
	cmd.Flags().BoolVar(&o.force, "force", false, "create objects that do not exist yet")
	cmd.Flags().BoolVar(&o.yes, "yes", false, "write the change without asking")
	return cmd
}

// manifestDoc is one document of a manifest, and its position.
type manifestDoc struct {
	file string
	line int
	key  string // in the store, once the cluster is known
	data []byte

	APIVersion string `yaml:"apiVersion"`
	Kind       string `yaml:"kind"`
	Meta       struct {
		Name   string            `yaml:"name"`
		Labels map[string]string `yaml:"labels"`
	} `yaml:"metadata"`
}

func (d manifestDoc) fileAndLine() string { return fmt.Sprintf("%s:%d", d.file, d.line) }

// clusterName returns the name of the cluster that the document belongs to; empty if it does
// not say.
func (d manifestDoc) clusterName() string {
	if d.Kind == "Cluster" {
		return d.Meta.Name
	}
	return d.Meta.Labels["kops.k8s.io/cluster"]
}

func replaceStoredObjects(ctx context.Context, s console.Streams, o replaceOptions) error {
	docs, err := readClusterAndGroupDocuments(ctx, s, o.files)
	if err != nil {
		return err
	}
	if o.Name, err = clusterOf(docs, o.Name); err != nil {
		return err
	}
	for i := range docs {
		docs[i].key = store.Paths(o.Name).Config()
		if docs[i].Kind == "InstanceGroup" {
			docs[i].key = store.Paths(o.Name).Group(docs[i].Meta.Name)
		}
	}
	reading, cancel := context.WithTimeout(ctx, statestore.Timeout)
	defer cancel()
	st, was, err := o.Read(reading, s)
	var left []store.Object // groups without a spec, of a writer that was killed
	if o.force && errors.Is(err, store.ErrNotFound) && st != nil {
		left, err = store.Groups(reading, st, o.Name)
		was = nil
	}
	if err != nil {
		return err
	}
	p, err := proposeDocuments(st, o.Name, was, left, docs, o.force)
	if err != nil {
		return err
	}
	parsed, err := p.Check()
	if err != nil {
		return relocateError(err, st, docs)
	}
	statestore.Warn(s, p.Now, parsed)
	_, err = p.Apply(ctx, s, o.yes)
	return err
}

// relocateError changes the position in a spec error from the state store, where nothing was written yet, to the
// manifest file.
func relocateError(err error, st store.Store, docs []manifestDoc) error {
	var specErr *cluster.SpecError
	if !errors.As(err, &specErr) {
		return err
	}
	for _, d := range docs {
		if store.Where(st, d.key) == specErr.File {
			return &cluster.SpecError{File: d.file, Line: d.line + max(specErr.Line, 1) - 1, Msg: specErr.Msg}
		}
	}
	return err
}

func readClusterAndGroupDocuments(ctx context.Context, s console.Streams, files []string) ([]manifestDoc, error) {
	if len(files) == 0 {
		return nil, console.Usagef("no manifest; pass one with -f")
	}
	var docs []manifestDoc
	for _, name := range files {
		data, err := s.ReadText(ctx, name)
		name = console.InputName(name)
		switch {
		case err != nil:
			return nil, console.Usagef("cannot read the manifest: %w", err)
		case len(data) > spec.MaxSize:
			return nil, console.Usagef("%s: larger than %d bytes; keep only the Cluster and InstanceGroup documents", name, spec.MaxSize)
		}
		objects, err := spec.Objects(data)
		if err != nil {
			return nil, console.Usagef("%s: %w", name, err)
		}
		for _, d := range objects {
			doc := manifestDoc{file: name, line: d.Line, data: d.Data}
			if err := decodeAndValidateDocument(&doc); err != nil {
				return nil, err
			}
			if doc.Kind != cluster.KindCluster && doc.Kind != cluster.KindGroup {
				fmt.Fprintf(s.Err, "%s: skipping %s %q; the state store's copy is not changed\n", doc.fileAndLine(), doc.Kind, doc.Meta.Name)
				continue
			}
			docs = append(docs, doc)
		}
	}
	if len(docs) == 0 {
		return nil, console.Usagef("%s: no Cluster or InstanceGroup document to replace", console.InputName(files[0]))
	}
	return docs, nil
}

func decodeAndValidateDocument(doc *manifestDoc) error {
	if err := spec.Decode(doc.data, doc); err != nil {
		var specErr *cluster.SpecError // says which line of the file it is
		if _, parseErr := cluster.Parse(doc.file, doc.data); errors.As(parseErr, &specErr) && (strings.HasPrefix(specErr.Msg, "not YAML") || strings.HasPrefix(specErr.Msg, "another document")) {
			return &cluster.SpecError{File: doc.file, Line: doc.line + specErr.Line - 1, Msg: specErr.Msg}
		}
		return console.Usagef("%s: not YAML: %w; check the indentation and quotes near this line", doc.fileAndLine(), err)
	}
	switch {
	case doc.Kind != cluster.KindCluster && doc.Kind != cluster.KindGroup && doc.Kind != "" && cluster.IsIgnoredKind(doc.APIVersion, doc.Kind):
		return nil
	case doc.Kind != cluster.KindCluster && doc.Kind != cluster.KindGroup:
		return console.Usagef("%s: kind is %q; keep only Cluster and InstanceGroup documents, with --- between them", doc.fileAndLine(), doc.Kind)
	case doc.Meta.Name == "":
		return console.Usagef("%s: %s has no metadata.name; add one", doc.fileAndLine(), doc.Kind)
	case store.CheckKey(doc.Meta.Name) != nil || path.Base(doc.Meta.Name) != doc.Meta.Name:
		return console.Usagef("%s: metadata.name %q is invalid; use lower-case letters, digits, hyphens and dots", doc.fileAndLine(), doc.Meta.Name)
	}
	return nil
}

// clusterOf returns the cluster that all documents belong to.
func clusterOf(docs []manifestDoc, nameFlag string) (string, error) {
	name, from := "", ""
	for _, d := range docs {
		c := d.clusterName()
		if c == "" || c == name {
			continue
		}
		if name != "" {
			return "", console.Usagef("%s: belongs to cluster %q, but %s to %q; replace one cluster at a time", d.fileAndLine(), c, from, name)
		}
		name, from = c, d.fileAndLine()
	}
	name = cmp.Or(name, nameFlag)
	if name == "" {
		return "", console.Usagef("%s: no document names its cluster; pass --name, or add the label kops.k8s.io/cluster", docs[0].fileAndLine())
	}
	return name, nil
}

// proposeDocuments returns the writes that replace stored objects with docs, groups first; force allows new objects.
// was is the stored cluster. If it is nil, left are the instance groups that the store has without a spec.
func proposeDocuments(st store.Store, name string, was *store.Cluster, left []store.Object, docs []manifestDoc, force bool) (statestore.Proposal, error) {
	p := statestore.Proposal{Store: st, Was: was, Now: was}
	if was == nil {
		p.Now = store.Draft(st, name, store.Object{Key: store.Paths(name).Config()}, left...)
	}
	there := p.Now
	var last []store.Write
	seen := map[string]string{}
	for _, d := range docs {
		old := store.Object{Key: d.key}
		if first, ok := seen[old.Key]; ok {
			return p, console.Usagef("%s: %s %q is defined twice, first at %s; keep one", d.fileAndLine(), d.Kind, d.Meta.Name, first)
		}
		seen[old.Key] = d.fileAndLine()
		if d.Kind == "Cluster" {
			old = there.Spec
		} else if g, ok := there.Group(d.Meta.Name); ok {
			old = g
		}
		if old.Version == store.Absent && !force {
			return p, console.Usagef("%s: %s %q is not in the state store; to create it, add --force", d.fileAndLine(), d.Kind, d.Meta.Name)
		}
		p.Now = p.Now.With(store.Object{Key: old.Key, Data: d.data})
		if d.Kind == "Cluster" {
			last = append(last, store.Write{Old: old, Data: d.data})
		} else {
			p.Writes = append(p.Writes, store.Write{Old: old, Data: d.data})
		}
	}
	p.Writes = append(p.Writes, last...)
	return p, nil
}
