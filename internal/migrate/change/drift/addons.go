package drift

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/addons"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/shell"
)

// lostEdits returns a change for each edit of an add-on's object that the manifests of the preview would undo.
func (j judge) lostEdits() (all []Change) {
	channel, _ := j.preview.Channel(j.Name).After()
	entries, _ := addons.Parse([]byte(channel)) // without them, an add-on changes if its file does
	for _, a := range j.Addons {
		next := addondiff.Manifest{Addon: a.Addon, Objects: a.Objects} // which stays if the preview does not show the new one
		if entry, ok := lists.Find(entries, func(entry addons.Addon) bool { return entry.Name == a.Name }); ok {
			next.Addon = entry
		}
		file := j.preview.Manifest(j.Name, a.Addon)
		if file == nil && next.Hash == a.Hash && next.ID == a.ID {
			continue
		}
		if objects, ok := objectsAfter(file); ok {
			next.Objects = objects
		}
		all = append(all, lists.Map(a.Lost(next), changeOfAddon)...)
	}
	return all
}

func objectsAfter(manifest *preview.Text) (_ []addondiff.Object, ok bool) {
	text, ok := manifest.After()
	objects, err := addondiff.Parse([]byte(text))
	return objects, ok && err == nil
}

// changeOfAddon returns an edit as the change of a resource. Its field has only checksums, since an object may be a Secret.
func changeOfAddon(e addondiff.Edit) Change {
	checksum := func(value any) string {
		data, _ := json.Marshal(value) // it was decoded from JSON
		return fmt.Sprintf("%x", sha256.Sum256(data))
	}
	field := preview.Field{Name: e.Path.String(), Old: checksum(e.Today), New: checksum(e.Next)}
	resource := preview.Resource{Action: preview.Modify, Type: e.Object.Kind, Name: path.Join(e.Object.Namespace, e.Object.Name), Fields: []preview.Field{field}}
	return Change{Resource: resource, Field: field, Effect: Unclassified, Text: describeLostEdit(e), AddonEdit: &e}
}

// followsTheAddon reports whether the manifest of an add-on is only told what its objects in the cluster have already, and the sizes of
// the groups. That is so once an edit has been put into the spec.
func (j judge) followsTheAddon(r preview.Resource, t *preview.Text) bool {
	i := slices.IndexFunc(j.Addons, func(a addondiff.Addon) bool { return j.preview.Manifest(j.Name, a.Addon) == r.Field("Contents").Text })
	if i < 0 || t.Today == "" {
		return false
	}
	if _, gained := t.Lines(); !slices.ContainsFunc(gained, func(line string) bool { return nodeGroupLine.MatchString(line) && !j.isOfAGroup(r, line) }) {
		t = t.Map(withoutSizes)
	}
	from, err := addondiff.Parse([]byte(t.Today))
	to, ok := objectsAfter(t)
	return err == nil && ok && j.Addons[i].Has(from, to)
}

// SaveCommand returns the command that saves the edited object of an add-on to a file; zero for any other change.
func (c Change) SaveCommand(t shell.Target) shell.Line {
	if c.AddonEdit == nil || len(c.AddonEdit.Path) == 0 && !c.AddonEdit.WithObject {
		return shell.Line{}
	}
	id := c.AddonEdit.Object
	return t.Kubectl("get %s --output yaml > %s", kubectlName(id), strings.ToLower(id.Kind)+"-"+strings.ReplaceAll(id.Name, ":", "-")+".yaml")
}

// UnlabelCommand returns the command that keeps kOps from deleting an object that was made by hand; zero for any other change.
func (c Change) UnlabelCommand(t shell.Target) shell.Line {
	if c.AddonEdit == nil || len(c.AddonEdit.Path) > 0 || !c.AddonEdit.WithObject {
		return shell.Line{}
	}
	return t.Kubectl("label %s %s", kubectlName(c.AddonEdit.Object), addons.NameLabel+"-")
}

func kubectlName(id addondiff.ID) shell.Line {
	return shell.Command("%s", strings.TrimSuffix(strings.ToLower(id.Kind)+"."+id.Group, ".")+"/"+id.Name).Flag("--namespace", id.Namespace)
}
