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
	"slices"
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
		members, _ := value.(map[string]any)
		value = members[key]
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
	if plain, ok := o["stringData"].(map[string]any); ok {
		data := map[string]any{}
		encoded, _ := o["data"].(map[string]any)
		maps.Copy(data, encoded)
		for key := range plain {
			data[key] = base64.StdEncoding.EncodeToString([]byte(o.text("stringData", key)))
		}
		fields["data"] = data
	}
	for _, key := range []string{"apiVersion", "kind", "status", "stringData"} {
		delete(fields, key)
	}
	return map[string]any(fields)
}

// wasCreatedByHand tells a copy that a person has made, such as with kubectl expose, from what kOps or a controller has created.
func (o Object) wasCreatedByHand() bool {
	managers := managersOf(o)
	return o.at("metadata", "ownerReferences") == nil && !managers.includeKops() && slices.ContainsFunc(managers, manager.isPerson)
}

func byID(objects []Object) map[ID]Object {
	all := make(map[ID]Object, len(objects))
	for _, o := range objects {
		all[o.ID()] = o
	}
	return all
}

// Parse returns the objects of a manifest.
func Parse(manifest []byte) (objects []Object, _ error) {
	for decoder := yaml.NewDecoder(bytes.NewReader(manifest)); ; {
		var document any
		if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
			return objects, nil
		} else if err != nil {
			return nil, errors.New("it is not YAML") // the parser's error may quote a secret
		}
		var o Object
		if data, err := json.Marshal(document); err != nil || json.Unmarshal(data, &o) != nil {
			return nil, errors.New("one of its documents is no object of Kubernetes")
		}
		if o.text("kind") != "" {
			objects = append(objects, o)
		}
	}
}

// Manifest is an add-on as an update would leave it.
type Manifest struct {
	addons.Addon
	Objects []Object
}

// prunes reports whether kOps deletes an object that the manifest lacks.
func (m Manifest) prunes(id ID, live Object) bool {
	return live.Addon() == m.Name && slices.ContainsFunc(m.Prune.Kinds, func(k addons.PrunedKind) bool {
		return k.Group == id.Group && k.Kind == id.Kind && (len(k.Namespaces) == 0 || slices.Contains(k.Namespaces, id.Namespace))
	})
}
