package specchange

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/aymanbagabas/go-udiff"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/spec"
)

// File is a file of manifests, byte for byte.
type File struct {
	Path string // relative, with slashes
	Data []byte
}

// Diff returns the changes as a unified diff of files, for git apply or patch -p1; empty if the files have them all. Comments
// and layout are kept. Each spec that changes must be in one of the files.
func (c Changes) Diff(files []File) (string, error) {
	var diff strings.Builder
	missing := slices.Clone(c.Objects)
	for _, f := range files {
		edited, found, err := c.applyToFile(f.Data)
		if err != nil {
			return "", fmt.Errorf("%s: %w", f.Path, err)
		}
		missing = slices.DeleteFunc(missing, func(o Object) bool { return slices.Contains(found, o.Group) })
		diff.WriteString(udiff.Unified(diffLabel("a/", f.Path), diffLabel("b/", f.Path), string(f.Data), string(edited)))
	}
	switch {
	case len(missing) == 0:
		return diff.String(), nil
	case missing[0].Group == "":
		return "", fmt.Errorf("no file has cluster %s as a YAML document of its own", c.Cluster)
	}
	return "", fmt.Errorf("no file has instance group %s of %s as a YAML document of its own", missing[0].Group, c.Cluster)
}

// diffLabel names a file in a diff. patch reads a name with blanks only if a tab ends it.
func diffLabel(prefix, path string) string {
	if strings.Contains(path, " ") {
		path += "\t"
	}
	return prefix + path
}

// applyToFile returns the edited file, and the Group of each change whose spec is in it.
func (c Changes) applyToFile(data []byte) (edited []byte, found []string, err error) {
	if !utf8.Valid(data) {
		return nil, nil, errors.New("is not in UTF-8, so git apply and patch may fail to change it; save it as UTF-8")
	}
	objects, err := splitObjects(data)
	if err != nil {
		return nil, nil, err
	}
	end := 0
	for _, object := range objects {
		i := slices.IndexFunc(c.Objects, func(o Object) bool { return o.Group == object.group })
		if i < 0 || object.cluster != "" && object.cluster != c.Cluster {
			continue
		}
		text, err := c.Objects[i].ApplyTo(object.data)
		if at, ok := errors.AsType[*spec.Error](err); ok && at.Line > 0 {
			at.Line += object.line - 1
		}
		if err != nil {
			return nil, nil, err
		}
		start := offsetOfLine(data, object.line)
		edited = slices.Concat(edited, data[end:start], text)
		end, found = start+len(object.data), append(found, object.group)
	}
	return append(edited, data[end:]...), found, nil
}

func offsetOfLine(data []byte, line int) (offset int) {
	for range line - 1 {
		offset += bytes.IndexByte(data[offset:], '\n') + 1
	}
	return offset
}

// ApplyTo returns the manifest of the cluster or the instance group with the change. It is idempotent.
func (o Object) ApplyTo(manifest []byte) (_ []byte, err error) {
	for _, f := range o.Set {
		if manifest, err = f.applyTo(manifest); err != nil {
			return nil, err
		}
	}
	for _, e := range o.Remove {
		if manifest, err = e.RemoveFrom(manifest); err != nil {
			return nil, err
		}
	}
	for _, e := range o.Add {
		if manifest, err = e.AddTo(manifest); err != nil {
			return nil, err
		}
	}
	for _, it := range o.Delete {
		if manifest, err = it.deleteFrom(manifest); err != nil {
			return nil, err
		}
	}
	for _, it := range o.Append {
		if manifest, err = it.appendTo(manifest); err != nil {
			return nil, err
		}
	}
	return manifest, nil
}

func (f Field) applyTo(manifest []byte) ([]byte, error) {
	path, err := spec.ParsePath(f.Path)
	if err != nil {
		return nil, err
	}
	now, err := valueIn(manifest, path)
	switch {
	case err != nil, reflect.DeepEqual(now, f.Value):
		return manifest, err
	case f.Path == dnsType && f.Value != string(cluster.DNSNone) && now != string(cluster.DNSNone): // every other type means gossip
		return manifest, nil
	case f.Value == nil:
		return spec.Edit(manifest, spec.Remove(path))
	}
	edited, err := spec.Edit(manifest, spec.Set(path, f.Value))
	if err != nil && now != nil { // a value over several lines cannot be replaced where it stands
		if anew, anewErr := spec.Edit(manifest, spec.Remove(path), spec.Set(path, f.Value)); anewErr == nil {
			return anew, nil
		}
	}
	return edited, err
}

// object is a Cluster or an InstanceGroup in a file.
type object struct {
	cluster string // empty if an instance group does not name it
	group   string // empty for a Cluster
	line    int
	data    []byte
}

// splitObjects returns the clusters and instance groups of a file.
func splitObjects(data []byte) (objects []object, err error) {
	for _, d := range spec.Documents(data) {
		var head struct {
			Kind     string `yaml:"kind"`
			Metadata struct {
				Name   string            `yaml:"name"`
				Labels map[string]string `yaml:"labels"`
			} `yaml:"metadata"`
		}
		if err := spec.Decode(d.Data, &head); err != nil {
			return nil, fmt.Errorf("the document at line %d is not a plain YAML manifest", d.Line)
		}
		switch head.Kind {
		case cluster.KindCluster:
			objects = append(objects, object{head.Metadata.Name, "", d.Line, d.Data})
		case cluster.KindGroup:
			objects = append(objects, object{head.Metadata.Labels["kops.k8s.io/cluster"], head.Metadata.Name, d.Line, d.Data})
		}
	}
	return objects, nil
}
