package addondiff

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"path"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/cluster/addons"
)

// Object is an object of Kubernetes, as package json decodes it.
type Object map[string]any

// ID names an object. The namespace is empty if its kind has none.
type ID struct{ Group, Kind, Namespace, Name string }

// String returns the ID as KIND/NAMESPACE/NAME, or KIND/NAME.
func (id ID) String() string { return path.Join(id.Kind, id.Namespace, id.Name) }

func (id ID) compare(other ID) int {
	return cmp.Or(cmp.Compare(id.String(), other.String()), cmp.Compare(id.Group, other.Group))
}

// ID returns the object's ID.
func (o Object) ID() ID {
	group, _ := path.Split(o.APIVersion())
	return ID{strings.TrimSuffix(group, "/"), o.text("kind"), o.text("metadata", "namespace"), o.text("metadata", "name")}
}

// APIVersion returns the field of that name.
func (o Object) APIVersion() string { return o.text("apiVersion") }

// Addon returns the name of the add-on by whose labels kOps would prune the object; empty if there is none.
func (o Object) Addon() string {
	if o.text("metadata", "labels", addons.ManagedByLabel) != "kops" {
		return ""
	}
	return o.text("metadata", "labels", addons.NameLabel)
}

func (o Object) at(keys ...string) (value any) {
	value = map[string]any(o)
	for _, key := range keys {
		value = asMap(value)[key]
	}
	return value
}

func (o Object) text(keys ...string) string {
	text, _ := o.at(keys...).(string)
	return text
}

// fields returns what a person can edit of an object, in the form in which the API server stores it. It is nil for a nil object.
func (o Object) fields() any {
	if o == nil {
		return nil
	}

	fields := maps.Clone(o)
	fields["metadata"] = map[string]any{"labels": o.at("metadata", "labels"), "annotations": o.at("metadata", "annotations")}
	for _, key := range []string{"apiVersion", "kind", "status", "stringData"} {
		delete(fields, key)
	}

	plain := asMap(o["stringData"])
	if plain != nil {
		data := map[string]any{}
		maps.Copy(data, asMap(o["data"]))
		for key := range plain {
			data[key] = base64.StdEncoding.EncodeToString([]byte(o.text("stringData", key)))
		}
		fields["data"] = data
	}
	return map[string]any(fields)
}

// withFields returns an object of the same kind that has other [Object.fields].
func (o Object) withFields(fields any) Object {
	other := Object{"apiVersion": o["apiVersion"], "kind": o["kind"]}
	maps.Copy(other, asMap(fields))
	return other
}

func byID(objects []Object) map[ID]Object {
	all := make(map[ID]Object, len(objects))
	for _, o := range objects {
		all[o.ID()] = o
	}
	return all
}

// Object returns the object of today's manifest that has an ID; nil if there is none.
func (a Addon) Object(id ID) Object { return byID(a.Objects)[id] }

// Parse returns the objects of a manifest.
func Parse(manifest []byte) (objects []Object, _ error) {
	decoder := yaml.NewDecoder(bytes.NewReader(manifest))
	for {
		var document any
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return objects, nil
		}
		if err != nil {
			return nil, errors.New("it is not YAML") // the parser's error may quote a secret
		}

		var o Object
		data, err := json.Marshal(document)
		if err != nil || json.Unmarshal(data, &o) != nil {
			return nil, errors.New("one of its documents is no object of Kubernetes")
		}
		if o.text("kind") != "" {
			objects = append(objects, o)
		}
	}
}

// DefinedGroup returns the API group that a CustomResourceDefinition adds a kind to; empty for any other object.
func (o Object) DefinedGroup() string {
	if o.text("kind") != "CustomResourceDefinition" {
		return ""
	}
	return o.text("spec", "group")
}
